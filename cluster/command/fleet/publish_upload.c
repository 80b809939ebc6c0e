#include "cluster/command/fleet/publish_upload.h"

#include <stdlib.h>
#include <time.h>

#include "mvcc/history/plan.h"
#include "proto/base/mem.h"
#include "proto/base/rand.h"
#include "proto/history_edit.h"
#include "proto/pieces.h"
#include "mvcc/history/publisher.h"

#define RENEWAL_S (PUBLISH_LEASE_S / 5)
#define INLINE_EDITS_SIZE ((size_t)PIECE_SIZE) /* up to it, edits contain files of any size */

static_assert(PUBLISH_LEASE_S <= PUBLISHER_LEASE_MAX_S, "a publishing credential gets the lease");

struct upload {
    const struct publish_plan *plan;
    struct err *err;
    struct buf edits, content, record, list;
    struct buf outline; /* of the changes, once all are staged; see append_outline */

    int64_t lease; /* 0: not granted yet */
    time_t renewed_s;
    uint64_t last_piece;
    /* Pieces that are sent together. */
    struct kv_op puts[TXN_OPS_MAX];
    size_t put_count, put_bytes;
    struct arena put_arena;
};

/* ---- staging ---- */

/* Returns a random id for a lease, or for the first of many pieces. It has 63 bits and is odd, so
 * it is positive as an int64_t. The ids of a credential must begin with bits of its own id. */
static uint64_t draw_id(const struct client *client)
{
    uint64_t random = rand_system_seed();
    return client->publisher ? publisher_number(client->publisher, random) : random >> 1 | 1;
}

static enum err_code call_lease(struct upload *upload, enum socket_lease_use use, int64_t ttl_s,
                                struct err *err)
{
    struct socket_response response;
    struct socket_request request = {
        .kind = SOCKET_LEASE, .lease = {.id = upload->lease, .ttl_s = ttl_s}, .lease_use = use};
    return client_call(upload->plan->client, &request, &response, err);
}

static enum err_code hold_lease(struct upload *upload)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    if (upload->lease && now.tv_sec - upload->renewed_s < RENEWAL_S)
        return ERR_OK;
    enum socket_lease_use use = upload->lease ? SOCKET_LEASE_RENEW : SOCKET_LEASE_STAGE;
    if (!upload->lease)
        upload->lease = (int64_t)draw_id(upload->plan->client);
    upload->renewed_s = now.tv_sec;
    return call_lease(upload, use, PUBLISH_LEASE_S, upload->err);
}

static enum err_code flush_pieces(struct upload *upload)
{
    if (upload->put_count == 0)
        return ERR_OK;
    struct socket_response response;
    struct socket_request request = {
        .kind = SOCKET_TXN, .txn = {.success = upload->puts, .success_count = upload->put_count}};
    enum err_code code = hold_lease(upload);
    for (size_t i = 0; i < upload->put_count; i++)
        upload->puts[i].put.lease = upload->lease;
    if (!code)
        code = client_call(upload->plan->client, &request, &response, upload->err);
    upload->put_count = upload->put_bytes = 0;
    arena_clear(&upload->put_arena);
    if (code == ERR_EXISTS)
        return err_set(upload->err, ERR_CONFLICT, "the id of an uploaded chunk is already in use");
    return code == ERR_NOT_FOUND
               ? err_set(upload->err, ERR_CONFLICT, "the uploaded data has expired")
               : code;
}

/* Stages data as the piece upload->last_piece. */
static enum err_code stage(struct upload *upload, struct bytes data)
{
    bool is_full =
        upload->put_count == TXN_OPS_MAX || upload->put_bytes + data.size > PIECE_SIZE_MAX;
    enum err_code code = is_full ? flush_pieces(upload) : ERR_OK;
    upload->put_bytes += data.size;
    upload->puts[upload->put_count++] =
        (struct kv_op){.kind = KV_OP_PUT,
                       .put = {.key = piece_key(++upload->last_piece, &upload->put_arena),
                               .value = arena_copy(&upload->put_arena, data)}};
    return code;
}

/* Stages data, and appends it to upload->list. */
static enum err_code stage_extent(struct upload *upload, struct bytes data, uint64_t *last_id)
{
    enum err_code code = stage(upload, data);
    piece_list_append(&upload->list, last_id,
                      &(struct piece_extent){.id = upload->last_piece, .size = data.size});
    return code;
}

static size_t extent_size(uint64_t size, uint64_t offset)
{
    return size - offset < PIECE_SIZE ? size - offset : PIECE_SIZE;
}

/* ---- sizes ---- */

#define EDIT_BYTES 24   /* of an edit, without key, record and data */
#define CHUNK_BYTES 128 /* for the key of a chunk, its place in a list, and a part of a note */

static bool sends_content(const struct history_difference *difference)
{
    return difference->after.exists && !difference->is_directory &&
           (difference->aspects & (HISTORY_EXISTENCE | HISTORY_TYPE | HISTORY_CONTENT));
}

struct publish_size publish_upload_measure(const struct publish_plan *plan)
{
    struct publish_size size = {0};
    struct buf record = {0};
    uint64_t staged = 0, edits = 0, added = 0, removed = 0;
    bool creates = false;
    for (size_t i = 0; i < plan->changes.count; i++) {
        const struct history_difference *difference = &plan->changes.items[i].difference;
        uint64_t content = sends_content(difference) ? difference->after.size : 0;
        uint64_t inlined = content <= VALUE_INLINE_MAX ? content : 0;
        buf_clear(&record);
        if (difference->after.exists)
            meta_encode(&difference->after.meta, &record);
        creates |= difference->after.exists;
        added += difference->after.exists ? difference->key.size + difference->after.size : 0;
        removed += difference->before.exists ? difference->key.size + difference->before.size : 0;
        removed += difference->after.exists ? 0 : plan_path_bytes(difference->key, true);
        size.change_bytes +=
            plan_path_bytes(difference->key, difference->after.exists) + record.size + inlined;
        edits += EDIT_BYTES + difference->key.size + record.size + inlined;
        staged += content > inlined ? content + (content / PIECE_SIZE + 1) * CHUNK_BYTES : 0;
        if (content > (size.largest ? size.largest->after.size : 0))
            size.largest = difference;
    }
    buf_release(&record);
    edits += staged < INLINE_EDITS_SIZE ? staged : INLINE_EDITS_SIZE;
    size.growth = added > removed ? added - removed : 0;
    size.stored_bytes =
        staged + (creates ? size.change_bytes : 0) + (edits > HISTORY_EDITS_SIZE_MAX ? edits : 0);
    return size;
}

/* ---- edits ---- */

static enum err_code stage_large(struct upload *upload, const struct source_entry *entry,
                                 struct history_edit *edit)
{
    uint64_t size = (uint64_t)entry->status.st_size, last_id = 0;
    enum err_code code = ERR_OK;
    buf_clear(&upload->list);
    for (uint64_t offset = 0; offset < size && !code; offset += PIECE_SIZE) {
        code = source_tree_read(upload->plan->source, entry, offset, extent_size(size, offset),
                                &upload->content, upload->err);
        if (!code)
            code = stage_extent(upload, buf_bytes(&upload->content), &last_id);
    }
    edit->kind = HISTORY_EDIT_LIST;
    edit->data = buf_bytes(&upload->list);
    return code;
}

/* Content is sent in one of three ways. A file above FILE_SIZE_WHOLE is staged as a list of pieces.
 * A tiny one, or one that still fits into INLINE_EDITS_SIZE, is part of the edit. Any other is
 * staged as one piece. */
static enum err_code add_content(struct upload *upload, struct history_edit *edit)
{
    const struct source_entry *entry = publish_plan_source(upload->plan, edit->key);
    if (entry->status.st_size > (off_t)FILE_SIZE_WHOLE)
        return stage_large(upload, entry, edit);
    size_t size = (size_t)entry->status.st_size;
    enum err_code code =
        source_tree_read(upload->plan->source, entry, 0, size, &upload->content, upload->err);
    if (code || size <= VALUE_INLINE_MAX || upload->edits.size + size <= INLINE_EDITS_SIZE) {
        edit->kind = HISTORY_EDIT_BYTES;
        edit->data = buf_bytes(&upload->content);
        return code;
    }
    code = stage(upload, buf_bytes(&upload->content));
    edit->kind = HISTORY_EDIT_PIECE;
    edit->piece = upload->last_piece;
    return code;
}

/* The result borrows upload->record. */
static struct history_edit edit_without_content(struct upload *upload,
                                                const struct history_difference *difference)
{
    struct history_edit edit = {.key = difference->key, .is_directory = difference->is_directory};
    if (difference->after.exists) {
        buf_clear(&upload->record);
        meta_encode(&difference->after.meta, &upload->record);
        edit.kind = HISTORY_EDIT_ATTRIBUTES;
        edit.record = buf_bytes(&upload->record);
    }
    return edit;
}

static enum err_code add_edit(struct upload *upload, const struct history_difference *difference)
{
    struct history_edit edit = edit_without_content(upload, difference);
    enum err_code code = sends_content(difference) ? add_content(upload, &edit) : ERR_OK;
    history_edit_append(&edit, &upload->edits);
    return code;
}

static bool are_edits_staged(const struct upload *upload)
{
    return upload->edits.size > HISTORY_EDITS_SIZE_MAX;
}

static enum err_code stage_edits(struct upload *upload)
{
    const struct buf *edits = &upload->edits;
    uint64_t last_id = 0;
    enum err_code code = ERR_OK;
    buf_clear(&upload->list);
    for (size_t offset = 0; offset < edits->size && !code; offset += PIECE_SIZE)
        code = stage_extent(
            upload, bytes_of(edits->data + offset, extent_size(edits->size, offset)), &last_id);
    return code;
}

/* Appends the outline of the plan: all that the edits depend on, apart from the source. Two plans
 * with the same outline can use the same upload. */
static void append_outline(struct upload *upload, struct buf *ret)
{
    const struct change_list *changes = &upload->plan->changes;
    for (size_t i = 0; i < changes->count; i++) {
        struct history_edit edit = edit_without_content(upload, &changes->items[i].difference);
        history_edit_append(&edit, ret);
        buf_append_u8(ret, sends_content(&changes->items[i].difference));
    }
}

static enum err_code prepare(struct upload *upload)
{
    const struct change_list *changes = &upload->plan->changes;
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < changes->count && !code; i++)
        code = add_edit(upload, &changes->items[i].difference);
    if (!code && are_edits_staged(upload))
        code = stage_edits(upload);
    if (!code)
        code = flush_pieces(upload);
    if (!code)
        append_outline(upload, &upload->outline);
    return code;
}

/* ---- life ---- */

struct upload *publish_upload_new(const struct publish_plan *plan)
{
    struct upload *upload = mem_xzalloc(sizeof *upload);
    upload->plan = plan;
    upload->last_piece = draw_id(plan->client);
    return upload;
}

bool publish_upload_is_current(struct upload *upload)
{
    struct buf outline = {0};
    append_outline(upload, &outline);
    bool is_same = bytes_equal(buf_bytes(&outline), buf_bytes(&upload->outline));
    buf_release(&outline);
    return is_same && upload->lease &&
           call_lease(upload, SOCKET_LEASE_RENEW, PUBLISH_LEASE_S, &(struct err){0}) == ERR_OK;
}

enum err_code publish_upload(struct invocation *invocation, struct upload *upload,
                             const struct publish_policy *policy, struct bytes message,
                             const struct publish_rollback *rollback, kv_rev *ret_revision,
                             struct err *err)
{
    const struct publish_plan *plan = upload->plan;
    upload->err = err;
    enum err_code code = upload->outline.size ? ERR_OK : prepare(upload);
    struct history_change change = {
        .action = HISTORY_PUBLISH,
        .scope = plan->location->scope,
        .unchanged_since = plan->revision,
        .message = message,
        .edits = buf_bytes(are_edits_staged(upload) ? &upload->list : &upload->edits),
        .are_edits_staged = are_edits_staged(upload),
        .guard = buf_bytes(&rollback->guard),
        .continues_guard = rollback->continues_guard};
    if (!code)
        code = source_tree_verify(plan->source, err);
    if (!code)
        code = publish_policy_change(invocation, policy, &change, ret_revision, err);
    if (code == ERR_TIMEOUT)
        upload->lease = 0; /* the change may still be applied; the lease expires */
    return code;
}

void publish_upload_free(struct upload *upload)
{
    if (!upload)
        return;
    if (upload->lease)
        (void)call_lease(upload, SOCKET_LEASE_STAGE, 0, &(struct err){0}); /* or it expires */
    buf_release(&upload->edits);
    buf_release(&upload->content);
    buf_release(&upload->record);
    buf_release(&upload->list);
    buf_release(&upload->outline);
    arena_release(&upload->put_arena);
    free(upload);
}
