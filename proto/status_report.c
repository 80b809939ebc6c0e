#include "proto/status_report.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>

#include "proto/base/check.h"
#include "proto/base/mem.h"

#define ROW(key, text, kind, ...)                                                                  \
    [STATUS_##key] = {.name = text, .type = STATUS_##kind, .severity = SEVERITY_##__VA_ARGS__},
const struct status_row status_table[STATUS_UNKNOWN + 1] = {STATUS_TABLE(ROW)};

struct bytes status_find(struct bytes text, const char *name)
{
    struct bytes wanted = bytes_of_text(name);
    while (text.size) {
        const uint8_t *end = memchr(text.data, '\n', text.size);
        size_t size = end ? (size_t)(end - text.data) : text.size;
        struct bytes line = bytes_of(text.data, size);
        if (bytes_starts_with(line, wanted) && line.size >= wanted.size + 2 &&
            line.data[wanted.size] == ':' && line.data[wanted.size + 1] == ' ')
            return bytes_skip(line, wanted.size + 2);
        text = bytes_skip(text, size + (end ? 1 : 0));
    }
    return BYTES_EMPTY;
}

enum status_key status_key_of(const char *name)
{
    const char *peer = status_table[STATUS_PEER].name;
    enum status_key key = 0;
    while (key < STATUS_UNKNOWN && strcmp(name, status_table[key].name) != 0)
        key++;
    return strncmp(name, peer, strlen(peer)) == 0 ? STATUS_PEER : key;
}

/* ---- the report ---- */

struct status_report *status_report_new(struct arena *arena)
{
    struct status_report *report = ARENA_NEW(arena, struct status_report);
    report->arena = arena;
    return report;
}

void status_report_add(struct status_report *report, const struct status_field *field)
{
    if (!report)
        return;
    struct status_field *copy = ARENA_NEW(report->arena, struct status_field);
    *copy = *field;
    copy->next = NULL;
    copy->name = arena_text(report->arena, bytes_of_text(field->name));
    copy->text = arena_text(report->arena, bytes_of_text(field->text));
    *(report->last_field ? &report->last_field->next : &report->fields) = copy;
    report->last_field = copy;
}

void status_report_add_member(struct status_report *report, const struct status_member *member)
{
    if (!report)
        return;
    struct status_member *copy = ARENA_NEW(report->arena, struct status_member);
    *copy = *member;
    copy->next = NULL;
    copy->name = arena_copy(report->arena, member->name);
    copy->address = arena_copy(report->arena, member->address);
    *(report->last_member ? &report->last_member->next : &report->members) = copy;
    report->last_member = copy;
}

struct status_report *status_report_copy(const struct status_report *report, struct arena *arena)
{
    struct status_report *copy = status_report_new(arena);
    for (const struct status_field *field = report->fields; field; field = field->next)
        status_report_add(copy, field);
    for (const struct status_member *member = report->members; member; member = member->next)
        status_report_add_member(copy, member);
    return copy;
}

void status_report_mark(struct status_report *report, enum status_problem problem)
{
    if (report)
        report->last_field->problem = problem;
}

/* ---- reading ---- */

const struct status_field *status_report_find(const struct status_report *report,
                                              enum status_key key)
{
    const struct status_field *field = report->fields;
    while (field && field->key != key)
        field = field->next;
    return field;
}

const char *status_report_text(const struct status_report *report, enum status_key key)
{
    const struct status_field *field = status_report_find(report, key);
    return field && field->type != STATUS_NONE && field->text[0] ? field->text : NULL;
}

uint64_t status_report_number(const struct status_report *report, enum status_key key)
{
    const struct status_field *field = status_report_find(report, key);
    return field ? field->number : 0;
}

bool status_report_has_problem(const struct status_report *report, enum status_problem problem)
{
    const struct status_field *field = report->fields;
    while (field && field->problem != problem)
        field = field->next;
    return field != NULL;
}

enum severity status_report_severity(const struct status_report *report, enum status_key key)
{
    bool is_tolerated = key == STATUS_LAST_ERROR && status_is_of_client(report);
    return is_tolerated ? SEVERITY_WARNING : status_table[key].severity;
}

bool status_report_has_text(const struct status_report *report, enum status_key key,
                            const char *text)
{
    const char *own = status_report_text(report, key);
    return own && strcmp(own, text) == 0;
}

bool status_is_of_member(const struct status_report *report)
{
    return !status_report_find(report, STATUS_ROLE);
}

bool status_is_of_client(const struct status_report *report)
{
    return status_report_has_text(report, STATUS_ROLE, STATUS_ROLE_CLIENT);
}

bool status_is_of_backup(const struct status_report *report)
{
    return status_report_has_text(report, STATUS_ROLE, STATUS_ROLE_BACKUP);
}

/* ---- writing ---- */

void status_write_field(const struct status_writer *to, struct status_field field)
{
    const struct status_row *row = &status_table[field.key];
    char *text = mem_xstrdup(field.text);
    for (char *at = text; *at; at++)
        if ((unsigned char)*at < ' ')
            *at = '?';
    field.name = field.name ? field.name : row->name;
    field.type = row->type;
    field.text = text;
    if (to->text && !row->has_no_line)
        buf_append_format(to->text, "%s: %s\n", field.name, text);
    if (row->type != STATUS_LINE)
        status_report_add(to->report, &field);
    free(text);
}

void status_write_text(const struct status_writer *to, enum status_key key, const char *value)
{
    CHECK(status_table[key].type == STATUS_TEXT || status_table[key].type == STATUS_LINE);
    status_write_field(to, (struct status_field){.key = key, .text = value});
}

void status_write_format(const struct status_writer *to, enum status_key key, const char *format,
                         ...)
{
    va_list arguments;
    va_start(arguments, format);
    char *value = mem_xvformat(format, arguments);
    va_end(arguments);
    status_write_text(to, key, value);
    free(value);
}

void status_write_number(const struct status_writer *to, enum status_key key, uint64_t value)
{
    CHECK(status_table[key].type == STATUS_NUMBER);
    char *text = mem_xformat("%" PRIu64, value);
    status_write_field(to, (struct status_field){.key = key, .text = text, .number = value});
    free(text);
}

void status_write_none(const struct status_writer *to, enum status_key key, const char *word)
{
    CHECK(status_table[key].type != STATUS_LINE);
    status_write_field(to, (struct status_field){.key = key, .text = word});
    if (to->report)
        to->report->last_field->type = STATUS_NONE;
}

void status_write_flag(const struct status_writer *to, enum status_key key, bool value,
                       const char *words)
{
    CHECK(status_table[key].type == STATUS_FLAG);
    status_write_field(to, (struct status_field){.key = key, .text = words, .number = value});
}

void status_write_ids(const struct status_writer *to, uint64_t cluster_id, uint64_t member_id,
                      uint64_t leader_id)
{
    status_write_format(to, STATUS_CLUSTER, "%016" PRIx64, cluster_id);
    status_write_format(to, STATUS_MEMBER, "%016" PRIx64, member_id);
    if (!leader_id) {
        status_write_none(to, STATUS_LEADER, "none");
        return;
    }
    /* Only the line has the remark. */
    status_write_format(&(struct status_writer){.text = to->text}, STATUS_LEADER,
                        "%016" PRIx64 "%s", leader_id,
                        leader_id == member_id ? " (this member)" : "");
    status_write_format(&(struct status_writer){.report = to->report}, STATUS_LEADER, "%016" PRIx64,
                        leader_id);
}

void status_write_quota(const struct status_writer *to, uint64_t used, uint64_t files,
                        uint64_t limit)
{
    status_write_format(to, STATUS_QUOTA, "%" PRIu64 " of %" PRIu64 " bytes", files, limit);
    status_write_number(to, STATUS_QUOTA_USED, used);
    status_write_number(to, STATUS_QUOTA_LIMIT, limit);
    status_write_number(to, STATUS_HISTORY_BYTES, used > files ? used - files : 0);
}

void status_write_log(const struct status_writer *to, uint64_t term, uint64_t index,
                      uint64_t applied, uint64_t newest)
{
    status_write_number(to, STATUS_TERM, term);
    status_write_number(to, STATUS_INDEX, index);
    status_write_number(to, STATUS_APPLIED, applied);
    status_write_number(to, STATUS_LAG, newest > applied ? newest - applied : 0);
}

static void append_column(struct buf *text, struct bytes value, int width)
{
    if (!value.size)
        value = BYTES_LITERAL("-");
    buf_append_format(text, " %-*.*s", width, (int)value.size, (const char *)value.data);
}

void status_write_member(const struct status_writer *to, const struct status_member *member)
{
    enum { NAME_WIDTH = 16, ADDRESS_WIDTH = 24 };
    struct buf *text = to->text;
    buf_append_format(text, "%016" PRIx64, member->id);
    append_column(text, member->name, NAME_WIDTH);
    append_column(text, member->address, ADDRESS_WIDTH);
    buf_append_format(text, " %s%s%s%s", member->is_voter ? "voter" : "learner",
                      member->has_joined ? "" : " not-joined", member->is_leader ? " leader" : "",
                      member->is_self ? " self" : "");
    if (member->has_match)
        buf_append_format(text, " match=%" PRIu64, member->match_index);
    if (member->was_heard)
        buf_append_format(text, " heard=%" PRIu64 "ms", member->heard_ms);
    buf_append_format(text, "%s\n", member->is_encrypted ? " encrypted" : "");
    status_report_add_member(to->report, member);
}
