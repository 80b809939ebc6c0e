#include "cluster/command/report.h"

#include <jansson.h>
#include <stdlib.h>

#include "proto/base/check.h"
#include "proto/base/units.h"

/* Returns text as a string. If it is not UTF-8, '?' replaces its bytes above ASCII. */
static json_t *string_of(char *text)
{
    json_t *string = json_string(text);
    for (char *at = text; !string && *at; at++)
        if (*at & 0x80)
            *at = '?';
    return string ? string : json_string(text);
}

/* Sets the field name to the number behind before in text, if that is there. */
static void set_number(json_t *object, const char *name, const char *text, const char *before)
{
    const char *at = strstr(text, before);
    if (at)
        json_object_set_new(object, name, json_integer(strtoll(at + strlen(before), NULL, 10)));
}

/* ---- members ---- */

/* Reads "ID NAME ADDRESS ROLE WORD..". The name of a member that began alone may have spaces. */
static json_t *member_of(char *line)
{
    char *role = NULL, *name = strchr(line, ' ');
    for (char *at = name; at; at = strchr(at + 1, ' '))
        if (strncmp(at, " voter", 6) == 0 || strncmp(at, " learner", 8) == 0)
            role = at;
    if (!role || role == name)
        return json_null();
    *name++ = '\0';
    *role++ = '\0';
    name[units_trim(bytes_of_text(name)).size] = '\0';
    char *address = strrchr(name, ' ');
    if (!address)
        return json_null();
    *address++ = '\0';
    name[units_trim(bytes_of_text(name)).size] = '\0';
    json_t *member = json_pack(
        "{so so so ss sb sb sb sb}", "id", string_of(line), "name",
        strcmp(name, "-") != 0 ? string_of(name) : json_null(), "address",
        strcmp(address, "-") != 0 ? string_of(address) : json_null(), "role",
        *role == 'v' ? "voter" : "learner", "leader", strstr(role, " leader") != NULL, "self",
        strstr(role, " self") != NULL, "joined", strstr(role, " not-joined") == NULL, "encrypted",
        strstr(role, " encrypted") != NULL);
    set_number(member, "match", role, " match=");
    set_number(member, "heard_ms", role, " heard=");
    return member;
}

static json_t *members_of(struct bytes members)
{
    json_t *array = json_array();
    char *text = bytes_to_text(members), *rest = NULL;
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest))
        json_array_append_new(array, member_of(line));
    free(text);
    return array;
}

/* ---- status ---- */

/* Numbers within lines. */
static const struct {
    const char *line, *field, *before;
} numbers[] = {
    {"quota", "quota_used", ""},
    {"quota", "quota_limit", " of "},
    {"disk", "disk_free", ""},
    {"disk", "disk_total", " of "},
    {"quorum", "quorum_lost_s", "lost "},
    {"clock_behind", "clock_behind_s", ""},
    {"conflicts", "conflicts", ""},
};

static json_t *value_of(const char *name, char *value)
{
    uint64_t number;
    if (strcmp(value, "none") == 0 || strcmp(value, "unknown") == 0)
        return json_null();
    if (strcmp(name, "cluster") == 0 || strcmp(name, "member") == 0 || strcmp(name, "leader") == 0)
        return json_stringn(value, strcspn(value, " "));
    return units_count(bytes_of_text(value), &number) ? json_integer((json_int_t)number)
                                                      : string_of(value);
}

static void add_line(json_t *object, char *name, char *value)
{
    bool has_numbers = false;
    for (char *space; (space = strchr(name, ' ')) != NULL;)
        *space = '_';
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        if (strcmp(numbers[i].line, name) == 0) {
            set_number(object, numbers[i].field, value, numbers[i].before);
            has_numbers = true;
        }
    }
    if (strcmp(name, "quorum") == 0)
        json_object_set_new(object, name, json_boolean(*value == 'y'));
    else if (!has_numbers && strncmp(name, "member_", 7) != 0)
        json_object_set_new(object, name, value_of(name, value));
}

static void print(json_t *json, FILE *to)
{
    json_dumpf(json, to, JSON_COMPACT);
    fputc('\n', to);
    json_decref(json);
}

void report_status(struct bytes status, struct bytes members, FILE *to)
{
    json_t *object = json_object();
    char *text = bytes_to_text(status), *rest = NULL;
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
        char *colon = strstr(line, ": ");
        if (colon) {
            *colon = '\0';
            add_line(object, line, colon + 2);
        }
    }
    free(text);
    json_object_set_new(object, "members", members_of(members));
    print(object, to);
}

void report_members(struct bytes members, FILE *to)
{
    print(members_of(members), to);
}
