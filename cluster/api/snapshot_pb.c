/* Snapshot of etcdserverpb.Maintenance: a stream of the bytes of a backup
 * (cluster/member/backup/archive.h).
 *
 * The member becomes current first, so the backup has every write that was answered before. Without
 * a quorum it sends what it has: that is when a backup is needed most.
 *
 * Only the receiver knows whether the backup was stored. It reports that with a second call. */
#include <stdlib.h>

#include "cluster/api/audit_call.h"
#include "cluster/api/services.h"
#include "cluster/api/unary.h"
#include "cluster/member/backup/backups.h"
#include "cluster/member/node.h"
#include "proto/base/mem.h"
#include "proto/message_pb.h"
#include "proto/schema/api.pb-c.h"

struct sending {
    struct api *api;
    struct rpc_call *call; /* NULL: it has ended */
    struct kv_request current;
    struct backup_receiver receiver;
    struct backup *backup; /* NULL: not open */
};

static void on_chunk(struct backup_receiver *receiver, struct bytes bytes, uint64_t left)
{
    struct sending *sending = container_of(receiver, struct sending, receiver);
    Api__SnapshotResponse response = API__SNAPSHOT_RESPONSE__INIT;
    response.remaining_bytes = left;
    response.blob = message_field(bytes);
    response.version = (char *)API_VERSION;
    struct blob *body = blob_new(protobuf_c_message_get_packed_size(&response.base));
    protobuf_c_message_pack(&response.base, body->data);
    rpc_send(sending->call, BYTES_EMPTY, body);
    blob_unref(body);
    if (left == 0) {
        backup_close(sending->backup);
        sending->backup = NULL;
        rpc_finish(sending->call, GRPC_OK, NULL);
    } else if (rpc_unsent(sending->call) <= 2 * bytes.size + REPLY_UNSENT_MAX) {
        backup_next(sending->backup);
    }
    reply_flush(sending->api);
}

static void on_failed(struct backup_receiver *receiver, const struct err *err)
{
    struct sending *sending = container_of(receiver, struct sending, receiver);
    sending->backup = NULL;
    rpc_fail(sending->call, err_kind(err->code) == ERR_KIND_FAULT ? GRPC_DATA_LOSS : GRPC_ABORTED,
             err->cause, err->text);
    reply_flush(sending->api);
}

static void start(struct sending *sending)
{
    struct err err = {0};
    struct buf command = {0};
    if (backup_open(node_backups(sending->api->node), &sending->receiver, rpc_peer(sending->call),
                    &sending->backup, &err) != ERR_OK) {
        on_failed(&sending->receiver, &err);
        return;
    }
    /* A backup changes nothing, but it has every secret. */
    audit_add_text(&command, "snapshot");
    audit_add_text(&command, "save");
    audit_finish(&sending->api->audit, audit_call_format(sending->call, &command), ERR_OK);
    backup_next(sending->backup);
}

static void on_current(struct kv_request *request, enum err_code code)
{
    struct sending *sending = container_of(request, struct sending, current);
    (void)code;
    kv_request_release(request);
    if (sending->call)
        start(sending);
    else
        free(sending);
}

static void snapshot(struct rpc_call *call, struct bytes message)
{
    struct api *api = rpc_context(call);
    struct kv_status status;
    (void)message;
    if (!api->node) {
        rpc_finish(call, GRPC_UNIMPLEMENTED, "this server has no store of its own");
        return;
    }
    struct sending *sending = *rpc_user(call) = mem_xzalloc(sizeof *sending);
    *sending = (struct sending){.api = api,
                                .call = call,
                                .current = {.kind = KV_CURRENT, .done = on_current},
                                .receiver = {on_chunk, on_failed}};
    kv_status_get(api->kv, &status);
    /* The read barrier is skipped if the quorum has been missing for longer than a request would
     * wait. If the barrier fails, the backup starts too. */
    if (status.quorum_lost_ns < TIMEO_DEFAULT_MS * NS_PER_MS)
        kv_submit(api->kv, &sending->current);
    else
        start(sending);
}

static void on_drained(struct rpc_call *call)
{
    const struct sending *sending = *rpc_user(call);
    if (sending && sending->backup)
        backup_next(sending->backup);
}

static void on_ended(struct rpc_call *call)
{
    struct sending *sending = *rpc_user(call);
    if (!sending)
        return;
    sending->call = NULL;
    backup_close(sending->backup);
    if (sending->current.owner)
        kv_cancel(sending->api->kv, &sending->current);
    else
        free(sending);
}

static void on_recorded(struct unary *unary)
{
    reply_message(unary->call, REPLY_NO_REVISION, NULL);
}

static void record_saved(struct rpc_call *call, struct bytes message)
{
    (void)message;
    unary_submit(unary_new(call, BYTES_EMPTY, KV_BACKUP_SAVED, on_recorded));
}

static const struct rpc_method methods[] = {
    UNARY_METHOD(BACKUP_SAVED_PATH, record_saved, GUARD_ROOT),
    {.path = "/etcdserverpb.Maintenance/Snapshot",
     .access = GUARD_ROOT,
     .is_unary = true,
     .begin = unary_begin,
     .message = snapshot,
     .drained = on_drained,
     .ended = on_ended},
};

const struct service snapshot_service = SERVICE(methods);
