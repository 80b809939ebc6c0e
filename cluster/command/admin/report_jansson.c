/* Prints "status --json" and "member list --json" (report.h), with the helpers of pack.h. */
#include "cluster/command/admin/report.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>

#include "cluster/command/keys/cmd_print.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

/* Returns from as a string. If it is not UTF-8, '?' replaces its bytes above ASCII. */
static json_t *string_of(struct bytes from)
{
    char *text = bytes_to_text(from);
    json_t *string = json_string(text);
    for (char *at = text; !string && *at; at++)
        if (*at & 0x80)
            *at = '?';
    string = string ? string : json_string(text);
    free(text);
    return string;
}

static json_t *member_of(const struct status_member *member)
{
    json_t *object =
        json_pack("{so so so ss sb sb sb sb}", "id", json_sprintf("%016" PRIx64, member->id),
                  "name", member->name.size ? string_of(member->name) : json_null(), "address",
                  member->address.size ? string_of(member->address) : json_null(), "role",
                  member->is_voter ? "voter" : "learner", "leader", member->is_leader, "self",
                  member->is_self, "joined", member->has_joined, "encrypted", member->is_encrypted);
    if (member->has_match)
        json_object_set_new(object, "match", json_integer((json_int_t)member->match_index));
    if (member->was_heard)
        json_object_set_new(object, "heard_ms", json_integer((json_int_t)member->heard_ms));
    return object;
}

static json_t *members_of(const struct status_report *list)
{
    json_t *array = json_array();
    for (const struct status_member *member = list->members; member; member = member->next)
        json_array_append_new(array, member_of(member));
    return array;
}

json_t *report_value_of(const struct status_field *field, json_t *(*to_string)(struct bytes))
{
    switch (field ? field->type : STATUS_NONE) {
    case STATUS_TEXT:
        return to_string(bytes_of_text(field->text));
    case STATUS_NUMBER:
        return json_integer((json_int_t)field->number);
    case STATUS_FLAG:
        return json_boolean(field->number);
    case STATUS_NONE:
    case STATUS_LINE:
        break;
    }
    return json_null();
}

static void append_to_array(json_t *object, const char *name, json_t *value)
{
    if (!json_object_get(object, name))
        json_object_set_new(object, name, json_array());
    json_array_append_new(json_object_get(object, name), value);
}

/* A field that repeats has all values in its array. Its own name has the first error, which is the
 * most urgent one, or else the last value. An array of the same name takes that place. */
static void set_field(json_t *object, const struct status_field *field)
{
    const struct status_row *row = &status_table[field->key];
    char *name = mem_xstrdup(field->name);
    for (char *space = name; (space = strchr(space, ' ')) != NULL;)
        *space = '_';
    bool is_taken = (row->array && strcmp(name, row->array) == 0) ||
                    (row->severity == SEVERITY_ERROR && json_object_get(object, name));
    if (!is_taken)
        json_object_set_new(object, name, report_value_of(field, string_of));
    if (row->array && field->type != STATUS_NONE)
        append_to_array(object, row->array, report_value_of(field, string_of));
    free(name);
}

static void print(json_t *json)
{
    char *text = json_dumps(json, JSON_COMPACT);
    CHECK(text);
    print_json_text(bytes_of_text(text));
    putchar('\n');
    free(text);
    json_decref(json);
}

void report_print_status(const struct status_report *status, const struct status_report *list)
{
    json_t *object = json_object();
    for (const struct status_field *field = status->fields; field; field = field->next)
        set_field(object, field);
    if (list)
        json_object_set_new(object, "members", members_of(list));
    print(object);
}

void report_print_members(const struct status_report *list)
{
    print(members_of(list));
}
