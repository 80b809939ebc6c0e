/* Parses the status and the member list of versions 0.1 and 0.2, and the problems of etcd and of
 * versions up to 0.4. Their text no longer changes. */
#include "cluster/command/report.h"

#include <stdlib.h>

#include "proto/base/check.h"
#include "proto/base/units.h"
#include "proto/status.h"

/* Reads the number behind before. Returns false if text does not contain before. */
static bool find_number(const char *text, const char *before, uint64_t *ret)
{
    const char *at = strstr(text, before);
    if (at)
        *ret = strtoull(at + strlen(before), NULL, 10);
    return at != NULL;
}

/* Makes a report by calling add for each line of from. add may change the line. */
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

/* Returns the value of a column, in which "-" means empty. */
static struct bytes column_of(const char *text)
{
    struct bytes value = units_trim(bytes_of_text(text));
    return bytes_equal(value, BYTES_LITERAL("-")) ? BYTES_EMPTY : value;
}

/* Reads "ID NAME ADDRESS ROLE WORD..". The name of a member that began alone may have spaces. */
static void add_member(struct status_report *report, char *line)
{
    char *role = NULL, *name = strchr(line, ' ');
    /* The line is split from the right: the role is the last "voter" or "learner", the address is
     * the word before it, and the name is the rest. */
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

/* Adds the line "NAME: VALUE" as a typed field. A line with several numbers becomes only these,
 * except "quorum", which is also a flag. The lines "member NAME" are skipped. An id is cut at its
 * first space, and stays text even if it has only digits. */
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

/* ---- problems ---- */

/* Recognizes the problem that field reports by the words of its line. text is the whole status. */
static enum status_problem parse_problem(const struct status_field *field, struct bytes text)
{
    static const struct {
        const char *name, *words;
        enum status_problem problem;
    } problems[] = {
        {"alarm", "disk nearly full", STATUS_PROBLEM_DISK_FULL},
        {"alarm", "quota full", STATUS_PROBLEM_QUOTA_FULL},
        {"alarm", "raised by a client", STATUS_PROBLEM_CLIENT_ALARM},
        {"last error", "alarm:NOSPACE", STATUS_PROBLEM_NO_SPACE},
        {"last error", "the store is damaged", STATUS_PROBLEM_STORE_DAMAGED},
        {"history", "quota nearly full", STATUS_PROBLEM_HISTORY_QUOTA},
        {"history", "disk nearly full", STATUS_PROBLEM_HISTORY_DISK},
        {"restart", "the keeper has ended", STATUS_PROBLEM_KEEPER_LOST},
    };
    for (size_t i = 0; i < ARRAY_COUNT(problems); i++) {
        if (!bytes_equal(field->name, bytes_of_text(problems[i].name)))
            continue;
        struct bytes line =
            field->type == STATUS_TEXT ? field->text : status_find(text, problems[i].name);
        if (line.size && memmem(line.data, line.size, problems[i].words, strlen(problems[i].words)))
            return problems[i].problem;
    }
    return STATUS_PROBLEM_NONE;
}

/* Reads "b, heard 12 s ago; c, never heard". */
static void add_missing(struct status_report *report, struct bytes line)
{
    char *text = bytes_to_text(line), *rest = NULL;
    for (char *part = strtok_r(text, ";", &rest); part; part = strtok_r(NULL, ";", &rest)) {
        struct bytes name = units_trim(bytes_of(part, strcspn(part, ",")));
        status_report_add_member(report, &(struct status_member){.name = name, .is_missing = true});
    }
    free(text);
}

struct status_report *report_with_codes(const struct status_report *report, struct bytes text,
                                        struct arena *arena)
{
    struct status_report *copy = status_report_new(arena);
    report = report ? report : report_parse_status(text, arena);
    copy->has_codes = true;
    for (const struct status_field *field = report->fields; field; field = field->next) {
        status_report_add(copy, field);
        if (!report->has_codes)
            status_report_mark(copy, parse_problem(field, text));
    }
    for (const struct status_member *member = report->members; member; member = member->next)
        status_report_add_member(copy, member);
    if (!report->has_codes)
        add_missing(copy, status_find(text, "missing"));
    return copy;
}
