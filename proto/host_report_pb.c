#include "proto/host_report.h"

#include <stdio.h>

#include "proto/flat_pb.h"
#include "proto/schema/report.pb-c.h"

#define EXIT_STATUS_MAX 255

void host_report_encode(const struct host_report *report, struct buf *ret)
{
    Report__Report message = REPORT__REPORT__INIT;
    message.cluster_id = report->cluster_id;
    message.revision = (uint64_t)report->revision;
    message.through = (uint64_t)report->through;
    message.version = flat_text(report->version);
    message.problem = flat_text(report->problem);
    message.hook_outcome = report->hook.outcome;
    message.hook_first = (uint64_t)report->hook.first;
    message.hook_last = (uint64_t)report->hook.last;
    message.hook_is_running = report->hook.is_running;
    message.hook_exit_status = (uint64_t)report->hook.exit_status;
    message.hook_message = flat_text(report->hook.message);
    flat_encode(&message.base, ret);
}

static void copy_truncated(ProtobufCBinaryData text, char *to, size_t size)
{
    snprintf(to, size, "%.*s", (int)(text.len < size ? text.len : size),
             text.len ? (const char *)text.data : "");
}

bool host_report_decode(struct bytes from, struct host_report *ret)
{
    Report__Report message = REPORT__REPORT__INIT;
    if (!flat_decode(from, &message.base) || message.revision >= KV_PIN_BASE ||
        message.through >= KV_PIN_BASE || message.hook_first >= KV_PIN_BASE ||
        message.hook_last >= KV_PIN_BASE || message.hook_outcome > HOOK_FAILED ||
        message.hook_exit_status > EXIT_STATUS_MAX)
        return false;
    *ret = (struct host_report){.cluster_id = message.cluster_id,
                                .revision = (kv_rev)message.revision,
                                .through = (kv_rev)message.through,
                                .hook = {.outcome = (enum hook_outcome)message.hook_outcome,
                                         .first = (kv_rev)message.hook_first,
                                         .last = (kv_rev)message.hook_last,
                                         .is_running = message.hook_is_running,
                                         .exit_status = (int)message.hook_exit_status}};
    copy_truncated(message.version, ret->version, sizeof ret->version);
    copy_truncated(message.problem, ret->problem, sizeof ret->problem);
    copy_truncated(message.hook_message, ret->hook.message, sizeof ret->hook.message);
    return true;
}
