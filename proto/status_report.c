#include "proto/status_report.h"

#include <inttypes.h>
#include <stdio.h>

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
    copy->name = arena_copy(report->arena, field->name);
    copy->text = arena_copy(report->arena, field->text);
    *(report->last_field ? &report->last_field->next : &report->fields) = copy;
    report->last_field = copy;
}

static void add(struct status_report *report, const char *name, struct status_field field)
{
    field.name = bytes_of_text(name);
    status_report_add(report, &field);
}

void status_report_add_number(struct status_report *report, const char *name, uint64_t number)
{
    add(report, name, (struct status_field){.type = STATUS_NUMBER, .number = number});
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

void status_report_mark(struct status_report *report, enum status_problem problem)
{
    if (report)
        report->last_field->problem = problem;
}

const struct status_field *status_report_find(const struct status_report *report, const char *name)
{
    const struct status_field *field = report->fields;
    while (field && !bytes_equal(field->name, bytes_of_text(name)))
        field = field->next;
    return field;
}

/* ---- the writer ---- */

void status_write_text(const struct status_writer *to, const char *name, const char *value)
{
    buf_append_format(to->text, "%s: ", name);
    size_t start = to->text->size;
    for (; *value; value++)
        buf_append_u8(to->text, (unsigned char)*value < ' ' ? '?' : (uint8_t)*value);
    struct bytes written = bytes_skip(buf_bytes(to->text), start);
    add(to->report, name, (struct status_field){.type = STATUS_TEXT, .text = written});
    buf_append_u8(to->text, '\n');
}

void status_write_number(const struct status_writer *to, const char *name, uint64_t value)
{
    buf_append_format(to->text, "%s: %" PRIu64 "\n", name, value);
    status_report_add_number(to->report, name, value);
}

void status_write_none(const struct status_writer *to, const char *name, const char *word)
{
    buf_append_format(to->text, "%s: %s\n", name, word);
    add(to->report, name, (struct status_field){.type = STATUS_NONE});
}

void status_write_flag(const struct status_writer *to, const char *name, bool value,
                       const char *words)
{
    buf_append_format(to->text, "%s: %s\n", name, words);
    add(to->report, name, (struct status_field){.type = STATUS_FLAG, .number = value});
}

static void write_id(const struct status_writer *to, const char *name, uint64_t id,
                     const char *remark)
{
    char text[17];
    snprintf(text, sizeof(text), "%016" PRIx64, id);
    buf_append_format(to->text, "%s: %s%s\n", name, text, remark);
    add(to->report, name, (struct status_field){.type = STATUS_TEXT, .text = bytes_of_text(text)});
}

void status_write_ids(const struct status_writer *to, uint64_t cluster_id, uint64_t member_id,
                      uint64_t leader_id)
{
    write_id(to, "cluster", cluster_id, "");
    write_id(to, "member", member_id, "");
    if (leader_id)
        write_id(to, "leader", leader_id, leader_id == member_id ? " (this member)" : "");
    else
        status_write_none(to, "leader", "none");
}

void status_write_quota(const struct status_writer *to, uint64_t used, uint64_t limit)
{
    buf_append_format(to->text, "quota: %" PRIu64 " of %" PRIu64 " bytes\n", used, limit);
    status_report_add_number(to->report, "quota_used", used);
    status_report_add_number(to->report, "quota_limit", limit);
}

void status_write_log(const struct status_writer *to, uint64_t term, uint64_t index,
                      uint64_t applied, uint64_t newest)
{
    status_write_number(to, "term", term);
    status_write_number(to, "index", index);
    status_write_number(to, "applied", applied);
    status_write_number(to, "lag", newest > applied ? newest - applied : 0);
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
