/* Parses the status and the member list of versions 0.1 and 0.2. Their text no longer changes. */
#include "cluster/command/report.h"

#include <stdlib.h>

#include "proto/base/check.h"
#include "proto/base/units.h"

/* Reads the number behind before. Returns false if text does not contain before. */
static bool find_number(const char *text, const char *before, uint64_t *ret)
{
    const char *at = strstr(text, before);
    if (at)
        *ret = strtoull(at + strlen(before), NULL, 10);
    return at != NULL;
}

static struct status_report *parse(struct bytes from, struct arena *arena,
                                   void (*add)(struct status_report *report, char *line))
{
    struct status_report *report = status_report_new(arena);
    char *text = bytes_to_text(from), *rest = NULL;
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest))
        add(report, line);
    free(text);
    return report;
}

/* ---- members ---- */

static struct bytes column_of(const char *text)
{
    struct bytes value = units_trim(bytes_of_text(text));
    return bytes_equal(value, BYTES_LITERAL("-")) ? BYTES_EMPTY : value;
}

/* Reads "ID NAME ADDRESS ROLE WORD..". The name of a member that began alone may have spaces. */
static void add_member(struct status_report *report, char *line)
{
    char *role = NULL, *name = strchr(line, ' ');
    for (char *at = name; at; at = strchr(at + 1, ' '))
        if (strncmp(at, " voter", 6) == 0 || strncmp(at, " learner", 8) == 0)
            role = at;
    if (!role || role == name)
        return;
    *name++ = '\0';
    *role++ = '\0';
    name[units_trim(bytes_of_text(name)).size] = '\0';
    char *address = strrchr(name, ' ');
    if (!address)
        return;
    *address++ = '\0';
    struct status_member member = {.id = strtoull(line, NULL, 16),
                                   .name = column_of(name),
                                   .address = column_of(address),
                                   .is_voter = *role == 'v',
                                   .has_joined = strstr(role, " not-joined") == NULL,
                                   .is_leader = strstr(role, " leader") != NULL,
                                   .is_self = strstr(role, " self") != NULL,
                                   .is_encrypted = strstr(role, " encrypted") != NULL};
    member.has_match = find_number(role, " match=", &member.match_index);
    member.was_heard = find_number(role, " heard=", &member.heard_ms);
    status_report_add_member(report, &member);
}

struct status_report *report_parse_members(struct bytes text, struct arena *arena)
{
    return parse(text, arena, add_member);
}

/* ---- status ---- */

/* Adds the numbers within a line. Returns false if a line of that name has none. */
static bool add_numbers(struct status_report *report, const char *name, const char *value)
{
    static const struct {
        const char *line, *field, *before;
    } numbers[] = {
        {"quota", "quota_used", ""},
        {"quota", "quota_limit", " of "},
        {"disk", "disk_free", ""},
        {"disk", "disk_total", " of "},
        {"quorum", "quorum_lost_s", "lost "},
        {"clock behind", "clock_behind_s", ""},
    };
    bool has_numbers = false;
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        uint64_t number;
        if (strcmp(numbers[i].line, name) != 0)
            continue;
        has_numbers = true;
        if (find_number(value, numbers[i].before, &number))
            status_report_add_number(report, numbers[i].field, number);
    }
    return has_numbers;
}

static void add_line(struct status_report *report, char *name)
{
    char *colon = strstr(name, ": ");
    if (!colon)
        return;
    *colon = '\0';
    const char *value = colon + 2;
    struct status_field field = {
        .name = bytes_of_text(name), .type = STATUS_TEXT, .text = bytes_of_text(value)};
    bool has_numbers = add_numbers(report, name, value);
    if (strcmp(name, "quorum") == 0)
        field =
            (struct status_field){.name = field.name, .type = STATUS_FLAG, .number = *value == 'y'};
    else if (has_numbers || strncmp(name, "member ", 7) == 0)
        return;
    else if (strcmp(value, "none") == 0 || strcmp(value, "unknown") == 0)
        field.type = STATUS_NONE;
    else if (strcmp(name, "cluster") == 0 || strcmp(name, "member") == 0 ||
             strcmp(name, "leader") == 0)
        field.text.size = strcspn(value, " ");
    else if (units_count(field.text, &field.number))
        field.type = STATUS_NUMBER;
    status_report_add(report, &field);
}

struct status_report *report_parse_status(struct bytes text, struct arena *arena)
{
    return parse(text, arena, add_line);
}
