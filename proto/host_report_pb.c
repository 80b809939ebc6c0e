/* Encodes and decodes what a host reports about its files and hooks, and puts failures into words
 * (host_report.h). */
#include "proto/host_report.h"

#include <stdio.h>

#include "proto/flat_pb.h"
#include "proto/hook_output.h"
#include "proto/schema/report.pb-c.h"

#define EXIT_STATUS_MAX 255
#define LABEL_SIZE 16

const struct hook_status *host_report_result(const struct host_report *report)
{
    return report->rejection.outcome == HOOK_FAILED ? &report->rejection : &report->hook;
}

const char *hook_command_name(enum hook_command command)
{
    static const char *const names[] = {[HOOK_ON_CHANGE] = "--on-change",
                                        [HOOK_PROBE] = "--probe",
                                        [HOOK_CHECK] = "--check",
                                        [HOOK_RENDER] = "--render",
                                        [HOOK_VET] = "sync"};
    return names[command];
}

const char *hook_command_word(enum hook_command command)
{
    const char *name = hook_command_name(command);
    return name + strspn(name, "-");
}

void hook_failure_format(const struct hook_status *failure, struct buf *ret)
{
    static const char *const beginnings[] = {[HOOK_ON_CHANGE] = "",
                                             [HOOK_PROBE] = "--probe failed: ",
                                             [HOOK_CHECK] = "rejected by --check: ",
                                             [HOOK_RENDER] = "rejected by --render: ",
                                             [HOOK_VET] = "cannot be installed: "};
    buf_append_format(ret, "%s" HOOK_EXIT_STATUS "%d%s%s", beginnings[failure->command],
                      failure->exit_status, failure->message[0] ? ": " : "", failure->message);
}

/* The label begins the message on the wire. */
static const char *label_of(enum hook_command command)
{
    static const char *const labels[] = {[HOOK_ON_CHANGE] = "",
                                         [HOOK_PROBE] = "--probe: ",
                                         [HOOK_CHECK] = "--check: ",
                                         [HOOK_RENDER] = "--render: ",
                                         [HOOK_VET] = "sync: "};
    return labels[command];
}

/* Encodes one state. shown is empty, or the encoded report of the state that the host still
 * shows. */
static void encode_state(const struct host_report *report, struct bytes shown, struct buf *ret)
{
    Report__Report message = REPORT__REPORT__INIT;
    char text[LABEL_SIZE + HOST_REPORT_TEXT_SIZE];
    snprintf(text, sizeof text, "%s%s", label_of(report->hook.command), report->hook.message);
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
    message.hook_message = flat_text(text);
    message.hook_is_probe = report->hook.command == HOOK_PROBE;
    message.hook_is_check = hook_command_rejects(report->hook.command) && !shown.size;
    message.hook_check_kind = report->hook.command > HOOK_CHECK ? report->hook.command : 0;
    message.hook_passes = report->hook.passes;
    message.retried = report->retried;
    message.oldest_stored = (uint64_t)report->oldest_stored;
    message.next_erasure = (uint64_t)report->next_erasure;
    message.has_probe = report->has_probe;
    message.is_cloned = report->is_cloned;
    message.takes_tests = report->takes_tests;
    message.tested = report->tested;
    message.has_stopped = report->has_stopped;
    message.returned_to = (uint64_t)report->returned_to;
    message.output_changed = (uint64_t)report->output_changed;
    message.is_one_shot = report->is_one_shot;
    message.warnings = message_field(host_warnings_bytes(&report->warnings));
    message.shown = (ProtobufCBinaryData){shown.size, (uint8_t *)shown.data};
    flat_encode(&message.base, ret);
}

/* A rejection is encoded as a failed run on the rejected revisions.
 * The state that the host really shows is nested in the field "shown". */
void host_report_encode(const struct host_report *report, struct buf *ret)
{
    struct host_report outer = *report;
    struct buf shown = {0};
    if (report->rejection.outcome == HOOK_FAILED) {
        struct host_report inner = *report;
        inner.problem[0] = '\0';
        encode_state(&inner, BYTES_EMPTY, &shown);
        outer.cluster_id = report->rejected_cluster_id;
        outer.revision = report->rejection.first;
        outer.through = report->rejection.last;
        outer.hook = report->rejection;
        outer.warnings.size = 0;
        if (!hook_command_rejects(outer.hook.command))
            outer.hook.command = HOOK_CHECK;
    }
    encode_state(&outer, buf_bytes(&shown), ret);
    buf_release(&shown);
}

static void copy_truncated(struct bytes text, char *to, size_t size)
{
    snprintf(to, size, "%.*s", (int)(text.size < size ? text.size : size),
             text.size ? (const char *)text.data : "");
}

static struct bytes bytes_of_field(ProtobufCBinaryData field)
{
    return bytes_of(field.data, field.len);
}

/* A nested report or hook_is_check marks a command that rejects files. hook_check_kind tells which,
 * unless it is --check. */
static enum hook_command command_of(const Report__Report *message)
{
    if (!message->shown.len && !message->hook_is_check)
        return message->hook_is_probe ? HOOK_PROBE : HOOK_ON_CHANGE;
    uint64_t kind = message->hook_check_kind;
    return kind == HOOK_RENDER || kind == HOOK_VET ? (enum hook_command)kind : HOOK_CHECK;
}

static bool decode_state(struct bytes from, struct host_report *ret, struct bytes *ret_shown)
{
    Report__Report message = REPORT__REPORT__INIT;
    /* Numbers from KV_PIN_BASE on are pins or negative, and so no revisions of the history. */
    if (!flat_decode(from, &message.base) || message.revision >= KV_PIN_BASE ||
        message.through >= KV_PIN_BASE || message.hook_first >= KV_PIN_BASE ||
        message.hook_last >= KV_PIN_BASE || message.hook_outcome > HOOK_FAILED ||
        message.oldest_stored >= KV_PIN_BASE || message.output_changed >= KV_PIN_BASE ||
        message.next_erasure >= KV_PIN_BASE || message.hook_exit_status > EXIT_STATUS_MAX)
        return false;
    enum hook_command command = command_of(&message);
    *ret = (struct host_report){.cluster_id = message.cluster_id,
                                .revision = (kv_rev)message.revision,
                                .through = (kv_rev)message.through,
                                .retried = message.retried,
                                .oldest_stored = (kv_rev)message.oldest_stored,
                                .next_erasure = (kv_rev)message.next_erasure,
                                .has_probe = message.has_probe,
                                .is_cloned = message.is_cloned,
                                .tested = message.tested,
                                .has_stopped = message.has_stopped,
                                .returned_to = (kv_rev)message.returned_to,
                                .output_changed = (kv_rev)message.output_changed,
                                .is_one_shot = message.is_one_shot,
                                .hook = {.outcome = (enum hook_outcome)message.hook_outcome,
                                         .first = (kv_rev)message.hook_first,
                                         .last = (kv_rev)message.hook_last,
                                         .is_running = message.hook_is_running,
                                         .exit_status = (int)message.hook_exit_status,
                                         .command = command,
                                         .passes = message.hook_passes}};
    struct bytes text = bytes_of_field(message.hook_message);
    struct bytes label = bytes_of_text(label_of(command));
    copy_truncated(bytes_skip(text, bytes_starts_with(text, label) ? label.size : 0),
                   ret->hook.message, sizeof ret->hook.message);
    copy_truncated(bytes_of_field(message.version), ret->version, sizeof ret->version);
    copy_truncated(bytes_of_field(message.problem), ret->problem, sizeof ret->problem);
    host_warnings_assign(&ret->warnings, bytes_of_field(message.warnings));
    *ret_shown = bytes_of_field(message.shown);
    return true;
}

bool host_report_decode(struct bytes from, struct host_report *ret)
{
    struct host_report outer;
    struct bytes shown, nested;
    if (!decode_state(from, &outer, &shown))
        return false;
    if (!shown.size) {
        *ret = outer;
        return true;
    }
    if (outer.hook.outcome != HOOK_FAILED || !decode_state(shown, ret, &nested) || nested.size)
        return false;
    ret->rejection = outer.hook;
    ret->rejected_cluster_id = outer.cluster_id;
    memcpy(ret->problem, outer.problem, sizeof ret->problem);
    return true;
}
