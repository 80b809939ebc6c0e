#include "proto/host_report.h"

#include <stdio.h>

#include "proto/base/wire.h"

#define EXIT_STATUS_MAX 255

enum field {
    FIELD_CLUSTER_ID = 1,
    FIELD_REVISION,
    FIELD_THROUGH,
    FIELD_VERSION,
    FIELD_PROBLEM,
    FIELD_OUTCOME,
    FIELD_FIRST,
    FIELD_LAST,
    FIELD_RUNNING,
    FIELD_EXIT_STATUS,
    FIELD_MESSAGE,
};

void host_report_encode(const struct host_report *report, struct buf *ret)
{
    const struct hook_status *hook = &report->hook;
    wire_put_some_u64(ret, FIELD_CLUSTER_ID, report->cluster_id);
    wire_put_some_u64(ret, FIELD_REVISION, (uint64_t)report->revision);
    wire_put_some_u64(ret, FIELD_THROUGH, (uint64_t)report->through);
    wire_put_some_bytes(ret, FIELD_VERSION, bytes_of_text(report->version));
    wire_put_some_bytes(ret, FIELD_PROBLEM, bytes_of_text(report->problem));
    wire_put_some_u64(ret, FIELD_OUTCOME, hook->outcome);
    wire_put_some_u64(ret, FIELD_FIRST, (uint64_t)hook->first);
    wire_put_some_u64(ret, FIELD_LAST, (uint64_t)hook->last);
    wire_put_some_u64(ret, FIELD_RUNNING, hook->is_running);
    wire_put_some_u64(ret, FIELD_EXIT_STATUS, (uint64_t)hook->exit_status);
    wire_put_some_bytes(ret, FIELD_MESSAGE, bytes_of_text(hook->message));
}

static void read_text(struct cursor *cursor, const struct wire_field *field, char *to, size_t size)
{
    struct bytes text = wire_bytes(cursor, field);
    snprintf(to, size, "%.*s", (int)(text.size < size ? text.size : size),
             text.size ? (const char *)text.data : "");
}

static kv_rev read_revision(struct cursor *cursor, const struct wire_field *field)
{
    uint64_t revision = wire_u64(cursor, field);
    cursor->failed |= revision >= KV_PIN_BASE;
    return (kv_rev)revision;
}

bool host_report_decode(struct bytes from, struct host_report *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    struct hook_status *hook = &ret->hook;
    *ret = (struct host_report){0};
    while (wire_next(&cursor, &field)) {
        switch (field.number) {
        case FIELD_CLUSTER_ID:
            ret->cluster_id = wire_u64(&cursor, &field);
            break;
        case FIELD_REVISION:
            ret->revision = read_revision(&cursor, &field);
            break;
        case FIELD_THROUGH:
            ret->through = read_revision(&cursor, &field);
            break;
        case FIELD_VERSION:
            read_text(&cursor, &field, ret->version, sizeof ret->version);
            break;
        case FIELD_PROBLEM:
            read_text(&cursor, &field, ret->problem, sizeof ret->problem);
            break;
        case FIELD_OUTCOME:
            hook->outcome = wire_below(&cursor, &field, HOOK_FAILED);
            break;
        case FIELD_FIRST:
            hook->first = read_revision(&cursor, &field);
            break;
        case FIELD_LAST:
            hook->last = read_revision(&cursor, &field);
            break;
        case FIELD_RUNNING:
            hook->is_running = wire_bool(&cursor, &field);
            break;
        case FIELD_EXIT_STATUS:
            hook->exit_status = (int)wire_below(&cursor, &field, EXIT_STATUS_MAX);
            break;
        case FIELD_MESSAGE:
            read_text(&cursor, &field, hook->message, sizeof hook->message);
            break;
        default:
            break;
        }
    }
    return !cursor.failed;
}
