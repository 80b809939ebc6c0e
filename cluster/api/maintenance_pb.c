/* etcdserverpb.Maintenance. LevelDB gives room back by itself, so there is nothing to
 * defragment. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/api/membership_call.h"
#include "cluster/api/services.h"
#include "proto/base/wire.h"

enum { ALARM_NO_SPACE = 1 };
enum { ALARM_LIST, ALARM_RAISE, ALARM_END };

/* ---- alarms ---- */

/* Calls visit for each member whose disk is nearly full while the alarm is raised; for this one
 * where none is known. */
static void alarms_visit(const struct kv_status *status, struct buf *ret,
                         void (*visit)(uint64_t member_id, struct buf *ret))
{
    bool found = false;
    for (size_t i = 0; i < status->member_count && status->is_alarmed; i++)
        if (status->members[i].is_low) {
            visit(status->members[i].id, ret);
            found = true;
        }
    if (!found && status->no_space)
        visit(status->member_id, ret);
}

static void alarm_put(uint64_t member_id, struct buf *ret)
{
    wire_put_head(ret, 2, wire_u64_size(1, member_id) + wire_u64_size(2, ALARM_NO_SPACE));
    wire_put_u64(ret, 1, member_id);
    wire_put_u64(ret, 2, ALARM_NO_SPACE);
}

static void alarm_error_put(uint64_t member_id, struct buf *ret)
{
    char text[64];
    snprintf(text, sizeof text, "memberID:%" PRIu64 " alarm:NOSPACE ", member_id);
    wire_put_bytes(ret, 8, bytes_of_text(text));
}

/* The members raise and end the alarm by themselves, so nothing is ended for whoever asks for
 * that. */
static void alarm(struct rpc_call *call, struct bytes message)
{
    struct api *api = rpc_context(call);
    struct cursor cursor = cursor_of(message);
    struct wire_field field;
    uint64_t action = ALARM_LIST, kind = 0;
    while (wire_next(&cursor, &field))
        if (field.number == 1)
            action = wire_u64(&cursor, &field);
        else if (field.number == 3)
            kind = wire_u64(&cursor, &field);
    if (cursor.failed) {
        reply_malformed(call, "alarm");
        return;
    }
    struct arena arena = {0};
    struct guard guard;
    enum auth_refusal refusal =
        action == ALARM_LIST ? AUTH_FINE : guard_authenticate(call, &arena, &guard);
    if (action != ALARM_LIST && !refusal)
        refusal = guard_check_root(api, &guard);
    arena_release(&arena);
    if (refusal) {
        guard_refuse(call, refusal);
        return;
    }
    if (action == ALARM_RAISE) {
        rpc_finish(call, GRPC_UNIMPLEMENTED, "the members alone raise alarms");
        return;
    }
    struct kv_status status;
    struct buf answer = {0};
    kv_status_get(api->kv, &status);
    reply_begin(api, 0, &answer);
    if (action == ALARM_LIST && kind <= ALARM_NO_SPACE)
        alarms_visit(&status, &answer, alarm_put);
    reply_send(call, &answer);
    buf_release(&answer);
}

/* ---- status ---- */

static void status(struct rpc_call *call, struct bytes message)
{
    struct api *api = rpc_context(call);
    struct kv_status status;
    struct buf answer = {0};
    (void)message;
    kv_status_get(api->kv, &status);
    reply_begin(api, status.revision, &answer);
    wire_put_bytes(&answer, 2, BYTES_LITERAL(API_VERSION));
    wire_put_u64(&answer, 3, status.quota_used ? status.quota_used : 1); /* etcdctl divides by it */
    wire_put_some_u64(&answer, 4, status.leader_id);
    wire_put_some_u64(&answer, 5, status.raft_index);
    wire_put_some_u64(&answer, 6, status.raft_term);
    wire_put_some_u64(&answer, 7, status.applied_index);
    if (!status.leader_id)
        wire_put_bytes(&answer, 8, BYTES_LITERAL("etcdserver: no leader"));
    alarms_visit(&status, &answer, alarm_error_put);
    wire_put_some_u64(&answer, 9, status.quota_used ? status.quota_live : 1);
    wire_put_some_u64(&answer, 10, reply_is_learner(&status));
    wire_put_bytes(&answer, 11, BYTES_LITERAL(API_VERSION));
    wire_put_some_u64(&answer, 12, status.quota_limit);
    wire_put_bytes(&answer, 13, BYTES_EMPTY); /* no downgrade */
    reply_send(call, &answer);
    buf_release(&answer);
}

/* ---- the rest ---- */

static void defragment(struct rpc_call *call, struct bytes message)
{
    struct buf answer = {0};
    (void)message;
    reply_begin(rpc_context(call), REPLY_NO_REVISION, &answer);
    reply_send(call, &answer);
    buf_release(&answer);
}

static void moved_answer(struct membership_call *change)
{
    rpc_send(change->call, BYTES_EMPTY, NULL);
    rpc_finish(change->call, GRPC_OK, NULL);
}

static void move_leader(struct rpc_call *call, struct bytes message)
{
    struct api *api = rpc_context(call);
    struct cursor cursor = cursor_of(message);
    struct wire_field field;
    struct membership_member member = {0};
    struct kv_status status;
    while (wire_next(&cursor, &field))
        if (field.number == 1)
            member.id = wire_u64(&cursor, &field);
    kv_status_get(api->kv, &status);
    if (cursor.failed)
        reply_malformed(call, "member");
    else if (status.leader_id != status.member_id)
        rpc_finish(call, GRPC_FAILED_PRECONDITION, "etcdserver: not leader");
    else
        membership_call_begin(call, NODE_ASK_TRANSFER, &member, moved_answer);
}

/* Returns true for "MAJOR.MINOR" and "MAJOR.MINOR.PATCH". */
static bool is_version(struct bytes text)
{
    size_t dots = 0;
    bool has_digit = false;
    for (size_t i = 0; i < text.size; i++) {
        bool is_dot = text.data[i] == '.';
        if (is_dot ? !has_digit : text.data[i] < '0' || text.data[i] > '9')
            return false;
        dots += is_dot;
        has_digit = !is_dot;
    }
    return has_digit && (dots == 1 || dots == 2);
}

static void version_send(struct rpc_call *call)
{
    struct buf answer = {0};
    reply_begin(rpc_context(call), 0, &answer);
    wire_put_bytes(&answer, 2, BYTES_LITERAL("3.6"));
    reply_send(call, &answer);
    buf_release(&answer);
}

/* There is nothing to go back to: the API has one version. */
static void downgrade(struct rpc_call *call, struct bytes message)
{
    enum { VALIDATE, ENABLE, CANCEL };
    struct cursor cursor = cursor_of(message);
    struct wire_field field;
    uint64_t action = VALIDATE;
    struct bytes version = BYTES_EMPTY;
    while (wire_next(&cursor, &field))
        if (field.number == 1)
            action = wire_u64(&cursor, &field);
        else if (field.number == 2)
            version = wire_bytes(&cursor, &field);
    if (cursor.failed)
        reply_malformed(call, "downgrade");
    else if (action == CANCEL) /* etcd, too, does not mind that there is none */
        version_send(call);
    else if (!is_version(version))
        rpc_finish(call, GRPC_INVALID_ARGUMENT,
                   "etcdserver: wrong downgrade target version format");
    else
        rpc_finish(call, GRPC_INVALID_ARGUMENT, "etcdserver: invalid downgrade target version");
}

static const struct rpc_method methods[] = {
    UNARY_METHOD("/etcdserverpb.Maintenance/Status", status, GUARD_USER),
    UNARY_METHOD("/etcdserverpb.Maintenance/Alarm", alarm, GUARD_USER),
    UNARY_METHOD("/etcdserverpb.Maintenance/Defragment", defragment, GUARD_ROOT),
    MEMBERSHIP_METHOD("/etcdserverpb.Maintenance/MoveLeader", move_leader),
    UNARY_METHOD("/etcdserverpb.Maintenance/Downgrade", downgrade, GUARD_ROOT),
};

const struct service maintenance_service = SERVICE(methods);
