/* etcdserverpb.Maintenance. LevelDB gives room back by itself, so there is nothing to
 * defragment. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/api/membership_call.h"
#include "cluster/api/services.h"
#include "proto/schema/api.pb-c.h"

/* ---- alarms ---- */

struct alarm_list {
    Api__AlarmMember items[KV_MEMBERS_MAX + KV_ALARMS_MAX];
    Api__AlarmMember *pointers[KV_MEMBERS_MAX + KV_ALARMS_MAX];
    size_t count;
    uint32_t wanted; /* only this kind is listed; 0: all */
};

static void alarm_add(struct alarm_list *list, uint64_t member_id, enum kv_alarm_kind kind)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->items[i].memberid == member_id && list->items[i].alarm == (Api__AlarmType)kind)
            return;
    if (list->wanted && list->wanted != kind)
        return;
    Api__AlarmMember *item = list->pointers[list->count] = &list->items[list->count];
    list->count++;
    api__alarm_member__init(item);
    item->memberid = member_id;
    item->alarm = (Api__AlarmType)kind;
}

/* NOSPACE names the members whose disk is nearly full, or else this one. */
static void alarms_gather(const struct kv_status *status, struct alarm_list *list)
{
    bool is_explained = kv_alarms_have(&status->alarms, KV_ALARM_NO_SPACE);
    for (size_t i = 0; i < status->member_count && status->is_alarmed; i++)
        if (status->members[i].is_low) {
            alarm_add(list, status->members[i].id, KV_ALARM_NO_SPACE);
            is_explained = true;
        }
    if (status->no_space && !is_explained)
        alarm_add(list, status->member_id, KV_ALARM_NO_SPACE);
    if (status->damage.is_damaged)
        alarm_add(list, status->member_id, KV_ALARM_CORRUPT);
    for (size_t i = 0; i < status->alarms.count; i++)
        alarm_add(list, status->alarms.items[i].member_id, status->alarms.items[i].kind);
}

static void alarms_send(struct rpc_call *call, struct alarm_list *list)
{
    Api__AlarmResponse response = API__ALARM_RESPONSE__INIT;
    response.alarms = list->pointers;
    response.n_alarms = list->count;
    reply_message(call, 0, &response.base);
}

static void alarm_changed(struct unary *unary)
{
    struct alarm_list list = {0};
    alarm_add(&list, unary->request.alarm.member_id, unary->request.alarm.kind);
    alarms_send(unary->call, &list);
}

/* Lists, raises or ends alarms. An entry is proposed only to raise a known kind, or to end an alarm
 * that a client has raised. Members raise and end their own alarms, so a request to end one of
 * those has no effect. */
static void alarm_decide(struct unary *unary)
{
    const Api__AlarmRequest *request = unary->user;
    struct alarm_list list = {.wanted = request->alarm};
    struct kv_status status;
    kv_status_get(unary->api->kv, &status);
    if (request->action == API__ALARM_REQUEST__ACTION__GET)
        alarms_gather(&status, &list);
    bool raises = request->action == API__ALARM_REQUEST__ACTION__ACTIVATE;
    bool ends = request->action == API__ALARM_REQUEST__ACTION__DEACTIVATE;
    struct kv_alarm alarm = {request->memberid, (enum kv_alarm_kind)request->alarm, raises};
    bool was_raised = kv_alarms_find(&status.alarms, &alarm) < status.alarms.count;
    bool is_known = alarm.kind == KV_ALARM_NO_SPACE || alarm.kind == KV_ALARM_CORRUPT;
    if (!(raises ? is_known : ends && was_raised)) {
        alarms_send(unary->call, &list);
        return;
    }
    unary_again(unary, KV_ALARM, alarm_changed);
    unary->request.alarm = alarm;
    unary_submit(unary);
}

/* The list includes every change that was confirmed before. Without a leader it is the local one,
 * because that is when monitoring needs it. */
static void alarm(struct rpc_call *call, struct bytes message)
{
    struct unary *unary = unary_new(call, message, KV_CURRENT, alarm_decide);
    Api__AlarmRequest *request = unary_unpack(unary, &api__alarm_request__descriptor, message);
    if (!request)
        return;
    unary->user = request;
    enum auth_refusal refusal = AUTH_FINE;
    if (request->action != API__ALARM_REQUEST__ACTION__GET)
        refusal = guard_authenticate(call, &unary->arena, &unary->guard);
    if (request->action != API__ALARM_REQUEST__ACTION__GET && !refusal)
        refusal = guard_check_root(unary->api, &unary->guard);
    struct kv_status status;
    kv_status_get(unary->api->kv, &status);
    if (refusal) {
        guard_refuse(call, refusal);
        unary_drop(unary);
    } else if (request->action == API__ALARM_REQUEST__ACTION__GET && !status.has_quorum) {
        alarm_decide(unary);
        unary_drop(unary);
    } else {
        unary_submit(unary);
    }
}

/* ---- status ---- */

/* Returns the texts of the member's problems, in arena. */
static char **errors_of(const struct kv_status *status, struct arena *arena, size_t *ret_count)
{
    enum { TEXT_SIZE = 64 };
    struct alarm_list list = {0};
    alarms_gather(status, &list);
    char **errors = ARENA_NEW_ARRAY(arena, char *, list.count + 1), **next = errors;
    if (!status->leader_id)
        *next++ = (char *)"etcdserver: no leader";
    for (size_t i = 0; i < list.count; i++, next++) {
        *next = arena_alloc(arena, TEXT_SIZE);
        snprintf(*next, TEXT_SIZE, "memberID:%" PRIu64 " alarm:%s ", list.items[i].memberid,
                 kv_alarm_name((enum kv_alarm_kind)list.items[i].alarm));
    }
    *ret_count = (size_t)(next - errors);
    return errors;
}

static void status(struct rpc_call *call, struct bytes message)
{
    struct api *api = rpc_context(call);
    struct kv_status status;
    struct arena arena = {0};
    Api__DowngradeInfo no_downgrade = API__DOWNGRADE_INFO__INIT;
    Api__StatusResponse response = API__STATUS_RESPONSE__INIT;
    (void)message;
    kv_status_get(api->kv, &status);
    response.version = response.storageversion = (char *)API_VERSION;
    /* etcdctl divides by the size */
    response.dbsize = status.quota_used ? (int64_t)status.quota_used : 1;
    response.dbsizeinuse = status.quota_used ? (int64_t)status.quota_files : 1;
    response.dbsizequota = (int64_t)status.quota_limit;
    response.leader = status.leader_id;
    response.raftindex = status.raft_index;
    response.raftterm = status.raft_term;
    response.raftappliedindex = status.applied_index;
    response.errors = errors_of(&status, &arena, &response.n_errors);
    response.islearner = reply_is_learner(&status);
    response.downgradeinfo = &no_downgrade;
    reply_message(call, status.revision, &response.base);
    arena_release(&arena);
}

/* ---- the rest ---- */

static void defragment(struct rpc_call *call, struct bytes message)
{
    (void)message;
    reply_message(call, REPLY_NO_REVISION, NULL);
}

static void moved_answer(struct membership_call *change)
{
    rpc_send(change->call, BYTES_EMPTY, NULL);
    rpc_finish(change->call, GRPC_OK, NULL);
}

static void move_leader(struct rpc_call *call, struct bytes message)
{
    struct api *api = rpc_context(call);
    struct arena arena = {0};
    struct kv_status status;
    const Api__MoveLeaderRequest *request =
        reply_unpack(call, &api__move_leader_request__descriptor, message, &arena);
    kv_status_get(api->kv, &status);
    if (request && status.leader_id != status.member_id)
        rpc_finish(call, GRPC_FAILED_PRECONDITION, "etcdserver: not leader");
    else if (request)
        membership_call_begin(
            call, &(struct node_ask){.kind = NODE_ASK_TRANSFER, .member.id = request->targetid},
            moved_answer);
    arena_release(&arena);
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

/* There is nothing to go back to: the API has one version. */
static void downgrade_respond(struct rpc_call *call, const Api__DowngradeRequest *request)
{
    Api__DowngradeResponse response = API__DOWNGRADE_RESPONSE__INIT;
    response.version = (char *)"3.6";
    /* etcd, too, accepts a cancellation without a downgrade. */
    if (request->action == API__DOWNGRADE_REQUEST__ACTION__CANCEL)
        reply_message(call, 0, &response.base);
    else if (!is_version(bytes_of_text(request->version)))
        rpc_finish(call, GRPC_INVALID_ARGUMENT,
                   "etcdserver: wrong downgrade target version format");
    else
        rpc_finish(call, GRPC_INVALID_ARGUMENT, "etcdserver: invalid downgrade target version");
}

static void downgrade(struct rpc_call *call, struct bytes message)
{
    struct arena arena = {0};
    const Api__DowngradeRequest *request =
        reply_unpack(call, &api__downgrade_request__descriptor, message, &arena);
    if (request)
        downgrade_respond(call, request);
    arena_release(&arena);
}

static const struct rpc_method methods[] = {
    UNARY_METHOD("/etcdserverpb.Maintenance/Status", status, GUARD_USER),
    UNARY_METHOD("/etcdserverpb.Maintenance/Alarm", alarm, GUARD_USER),
    UNARY_METHOD("/etcdserverpb.Maintenance/Defragment", defragment, GUARD_ROOT),
    MEMBERSHIP_METHOD("/etcdserverpb.Maintenance/MoveLeader", move_leader),
    UNARY_METHOD("/etcdserverpb.Maintenance/Downgrade", downgrade, GUARD_ROOT),
};

const struct service maintenance_service = SERVICE(methods);
