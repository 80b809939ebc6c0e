#include "fs/staging/upload.h"

#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/base/rand.h"
#include "proto/pieces.h"

#define AGAIN_MS 10
#define PACE_MS 20

/* One transaction in flight, which puts chunks or deletes abandoned ones. */
struct shipment {
    struct fs_task task;
    struct uploads *uploads;
    struct list pieces;
    struct kv_op ops[TXN_OPS_MAX];
    size_t count;
};

static void send_all(struct uploads *uploads);

static struct piece *piece_at(struct list *link)
{
    return container_of(link, struct piece, link);
}

static void on_abandoned(struct pieces *pieces, uint64_t id)
{
    struct uploads *uploads = container_of(pieces, struct uploads, pieces);
    if (!uploads->abandoned.size)
        fs_timer_set(uploads->fs, &uploads->again, 0);
    buf_append_le64(&uploads->abandoned, id);
}

/* ---- the end of a txn ---- */

/* Marks pieces as sent, or after an error as unsent, and notifies all who wait. */
static void finish(struct uploads *uploads, struct list *pieces, enum err_code code)
{
    LIST_HEAD(waits);
    for (struct list *link; (link = list_pop_front(pieces)) != NULL;) {
        struct piece *piece = piece_at(link);
        uploads->queued_bytes -= piece_bytes(piece).size;
        if (code == ERR_OK)
            piece_on_sent(piece, &uploads->pieces);
        else
            piece->state = PIECE_SEALED;
        piece_unref(piece);
    }
    uploads->refused_ms = 0;
    list_splice_back(&waits, &uploads->waits);
    for (struct list *link; (link = list_pop_front(&waits)) != NULL;) {
        struct upload_wait *wait = container_of(link, struct upload_wait, link);
        wait->done(wait, code);
    }
}

/* Returns true if the member is busy, or the lease has expired, and that has not gone on for
 * timeo. */
static bool is_worth_repeating(struct uploads *uploads, enum err_code code)
{
    if (code == ERR_NOT_FOUND)
        mount_lease_check(&uploads->lease);
    if (!uploads->refused_ms)
        uploads->refused_ms = fs_now_ms();
    return (code == ERR_BUSY || code == ERR_NOT_FOUND) &&
           fs_now_ms() - uploads->refused_ms < uploads->fs->options.timeo_ms;
}

static void on_refused(struct shipment *shipment, enum err_code code)
{
    struct uploads *uploads = shipment->uploads;
    /* The store may have these chunks. They get new ids, so the old ones are deleted. */
    if (err_kind(code) == ERR_KIND_UNKNOWN)
        LIST_FOR_EACH(link, &shipment->pieces)
            on_abandoned(&uploads->pieces, piece_at(link)->id);
    list_splice_back(&uploads->queue, &shipment->pieces);
    if (is_worth_repeating(uploads, code))
        fs_timer_set(uploads->fs, &uploads->again, AGAIN_MS);
    else
        finish(uploads, &uploads->queue, code);
}

/* A failed delete is not repeated: those chunks are deleted with the lease. */
static void on_shipped(struct fs_task *task, enum err_code code)
{
    struct shipment *shipment = container_of(task, struct shipment, task);
    struct uploads *uploads = shipment->uploads;
    uploads->txn_count--;
    if (code != ERR_OK && !list_is_empty(&shipment->pieces)) {
        on_refused(shipment, code);
    } else {
        finish(uploads, &shipment->pieces, ERR_OK);
        send_all(uploads);
    }
    task_release(task);
    free(shipment);
}

/* ---- sending ---- */

static void load_deletes(struct shipment *shipment)
{
    struct buf *ids = &shipment->uploads->abandoned;
    while (ids->size && shipment->count < TXN_OPS_MAX) {
        ids->size -= 8;
        struct bytes key = piece_key(get_le64(ids->data + ids->size), &shipment->task.arena);
        shipment->ops[shipment->count++] = (struct kv_op){.kind = KV_OP_DELETE, .del.key = key};
    }
}

/* Returns the size of the next txn. On a slow link, a small save waits for the txns before it. */
static uint64_t txn_bytes(struct fs *fs)
{
    if (fs->status.bulk_bytes)
        fs->status_ms = 0; /* it changes with each txn */
    uint64_t limit = fs_status(fs)->bulk_bytes / 2;
    return limit && limit < UPLOAD_TXN_BYTES ? limit : UPLOAD_TXN_BYTES;
}

static void load_puts(struct shipment *shipment)
{
    struct uploads *uploads = shipment->uploads;
    uint64_t size_max = txn_bytes(uploads->fs);
    for (uint64_t size = 0; !list_is_empty(&uploads->queue) && shipment->count < TXN_OPS_MAX;) {
        struct piece *piece = piece_at(uploads->queue.next);
        size += piece_bytes(piece).size;
        if (size > size_max && shipment->count)
            break;
        list_remove(&piece->link);
        list_push_back(&shipment->pieces, &piece->link);
        piece->id = ++uploads->next_id;
        shipment->ops[shipment->count++] =
            (struct kv_op){.kind = KV_OP_PUT,
                           .put = {.key = piece_key(piece->id, &shipment->task.arena),
                                   .value = piece_bytes(piece),
                                   .lease = uploads->lease.id}};
    }
}

static_assert(PIECE_SIZE_MAX <= UPLOAD_TXN_BYTES, "a txn has room for any piece");

static void ship(struct uploads *uploads, void (*load)(struct shipment *shipment))
{
    struct shipment *shipment = mem_xzalloc(sizeof(*shipment));
    shipment->uploads = uploads;
    list_init(&shipment->pieces);
    task_init(&shipment->task, uploads->fs);
    load(shipment);
    struct kv_request *request = task_prepare(&shipment->task, KV_TXN);
    request->privileged = true;
    request->txn = (struct kv_txn){.success = shipment->ops, .success_count = shipment->count};
    uploads->txn_count++;
    task_submit(&shipment->task, on_shipped);
}

/* Returns true if chunks may be sent now. A tight disk gets one txn every PACE_MS, so that the
 * deletion of history keeps up. On a low disk, accepted saves must finish before the alarm. */
static bool takes_turn(struct uploads *uploads)
{
    const struct kv_status *status = fs_status(uploads->fs);
    bool is_tight = status->disk_total && status->disk_free < 2 * SPACE_LOW && !status->is_disk_low;
    bool waits = is_tight && !list_is_empty(&uploads->again.link);
    if (is_tight && !waits)
        fs_timer_set(uploads->fs, &uploads->again, PACE_MS);
    return !waits;
}

static void send_all(struct uploads *uploads)
{
    uint32_t txns_max = UPLOAD_TXNS_MAX * (fs_status(uploads->fs)->alone ? 2 : 1);
    while (uploads->txn_count < txns_max && uploads->abandoned.size && !uploads->fs->stopping)
        ship(uploads, load_deletes);
    while (uploads->txn_count < txns_max && !list_is_empty(&uploads->queue) &&
           mount_lease_want(&uploads->lease) && takes_turn(uploads))
        ship(uploads, load_puts);
}

bool upload_range(struct uploads *uploads, const struct rope *rope, uint64_t start, uint64_t end)
{
    bool lacks = false;
    for (size_t i = rope_index(rope, start); i < rope->count && rope->extents[i].start < end; i++) {
        struct piece *piece = rope->extents[i].piece;
        lacks |= piece && !piece_is_stored(piece);
        if (!piece || piece->state >= PIECE_QUEUED)
            continue;
        piece->state = PIECE_QUEUED;
        uploads->queued_bytes += piece_bytes(piece).size;
        list_push_back(&uploads->queue, &piece_ref(piece)->link);
    }
    send_all(uploads);
    return lacks;
}

void upload_await(struct uploads *uploads, struct upload_wait *wait)
{
    list_push_back(&uploads->waits, &wait->link);
}

/* ---- life ---- */

static bool needs_lease(struct mount_lease *lease)
{
    const struct uploads *uploads = container_of(lease, struct uploads, lease);
    return uploads->queued_bytes ||
           (uploads->pieces.sent_count &&
            (!uploads->fs->stopping || uploads->fs->hooks.is_saving(uploads->fs)));
}

static void on_lease(struct mount_lease *lease, enum err_code code)
{
    struct uploads *uploads = container_of(lease, struct uploads, lease);
    if (code == ERR_OK)
        send_all(uploads);
    else
        finish(uploads, &uploads->queue, code);
}

static void on_again(struct fs_timer *timer)
{
    send_all(container_of(timer, struct uploads, again));
}

void uploads_init(struct uploads *uploads, struct fs *fs)
{
    *uploads = (struct uploads){.fs = fs,
                                .pieces.abandoned = on_abandoned,
                                .lease = {.purpose = MOUNT_LEASE_PIECES,
                                          .ttl_s = UPLOAD_LEASE_S,
                                          .is_needed = needs_lease,
                                          .changed = on_lease},
                                .next_id = rand_system_seed() >> 1};
    list_init(&uploads->pieces.cached);
    list_init(&uploads->queue);
    list_init(&uploads->waits);
    list_init(&uploads->large);
    mount_lease_init(&uploads->lease, fs);
    fs_timer_init(&uploads->again, on_again);
}

void uploads_release(struct uploads *uploads)
{
    CHECK(uploads->pieces.by_id.count == 0);
    fs_timer_cancel(&uploads->again);
    mount_lease_release(&uploads->lease);
    hash_table_release(&uploads->pieces.by_id);
    buf_release(&uploads->abandoned);
}

bool uploads_are_idle(const struct uploads *uploads)
{
    return !uploads->txn_count && !uploads->queued_bytes && !uploads->pieces.load_count &&
           mount_lease_is_idle(&uploads->lease);
}
