#include "mvcc/mirror/fallback.h"

#include "mvcc/index/folders.h"
#include "mvcc/index/index.h"
#include "proto/history.h"

#define SPACE_MARGIN ((uint64_t)8 * MIB) /* for the logs of both stores, and the change itself */

struct fallback_transfer {
    struct copy *from, *to;
    const struct view *replaced; /* what differs from this copy is renewed; NULL: nothing */
    struct feed_point renewal;
};

static bool needs_renewal(const struct fallback_transfer *transfer, const struct feed_item *item)
{
    struct arena arena = {0};
    struct folder_change folder;
    struct head head;
    bool differs = false;
    if (item->kind == FEED_PUT)
        differs = index_get(transfer->replaced, item->key, transfer->renewal.revision, NULL, &head,
                            NULL, NULL) != ERR_OK ||
                  head.mod.main != item->point.revision;
    else if (item->kind == FEED_FOLDER)
        differs =
            folder_change_get(transfer->replaced, item->key, &arena, &folder, NULL) != ERR_OK ||
            folder.revision != item->point.revision;
    arena_release(&arena);
    return differs;
}

static enum err_code apply_page(const struct fallback_transfer *transfer, struct bytes page,
                                struct err *err)
{
    struct feed_item item;
    enum err_code code = ERR_OK;
    for (struct cursor items = cursor_of(page); !code && feed_item_next(&items, &item);) {
        if (transfer->replaced && needs_renewal(transfer, &item))
            feed_item_renew(&item, transfer->renewal);
        if (item.kind != FEED_SEED)
            code = copy_apply(transfer->to, &item, err);
    }
    return code;
}

/* Reads a seed from one copy as a member would, applies it to the other, and makes that durable. */
static enum err_code run_transfer(const struct fallback_transfer *transfer, struct err *err)
{
    struct feed_query feed = {.prefix = copy_label(transfer->from)->source.prefix,
                              .cursor.phase = FEED_UNSEEDED};
    struct history_query query = {.kind = HISTORY_FEED, .feed = &feed};
    struct buf key = {0};
    enum err_code code = ERR_OK;
    copy_keep_piece_ids(transfer->to, true);
    while (!code && !copy_label(transfer->to)->is_complete) {
        struct kv_request request = {.kind = KV_HISTORY_QUERY, .query = &query};
        code = store_read(copy_store(transfer->from), &request, 0);
        if (code) {
            err_set(err, code, "%s", request.err.text);
        } else {
            const struct feed_page *page = request.history->feed;
            CHECK(page->next.phase != FEED_UNSEEDED);
            code = apply_page(transfer, page->items, err);
            buf_assign(&key, page->next.key);
            feed.cursor = page->next;
            feed.cursor.key = buf_bytes(&key);
        }
        kv_request_release(&request);
    }
    buf_release(&key);
    return code ? code : store_checkpoint(copy_store(transfer->to), err);
}

static struct fallback_span span_of(const struct copy *copy)
{
    kv_rev seeded = copy_label(copy)->seeded, revision = copy_files_revision(copy);
    return (struct fallback_span){seeded < revision ? seeded : revision, revision,
                                  copy_needs_seed(copy)};
}

/* Requires space for the fallback and for the return that is built from it. A clone shares its
 * files at first, but counts in full: it keeps the tables that the original replaces. */
static enum err_code check_space(struct mirror_slots *slots, struct copy *copy, struct err *err)
{
    struct store_history history;
    store_history_get(copy_store(copy), &history);
    if (slots->free_bytes(slots) < 2 * history.live + SPACE_MARGIN)
        return err_set(err, ERR_NO_SPACE, "the disk has no space for two more copies");
    return ERR_OK;
}

/* Replaces slot with the files of from, without their history. */
static enum err_code write_files(struct mirror_slots *slots, struct copy *from, unsigned slot,
                                 struct fallback_span *ret, struct err *err)
{
    struct fallback_transfer transfer = {.from = from};
    struct copy_label label = *copy_label(from);
    struct backend *backend;
    label.is_complete = false;
    label.seeded = label.point.revision;
    enum err_code code = slots->erase(slots, slot, err);
    if (!code)
        code = slots->open(slots, slot, true, &backend, err);
    if (!code)
        code = copy_create(&transfer.to, backend, &label, err);
    if (!code)
        code = run_transfer(&transfer, err);
    if (!code)
        *ret = span_of(transfer.to);
    copy_close(transfer.to);
    return code;
}

static enum err_code open_slot(struct mirror_slots *slots, unsigned slot, struct copy **ret,
                               struct err *err)
{
    struct backend *backend;
    enum err_code code = slots->open(slots, slot, false, &backend, err);
    return code ? code : copy_open(ret, backend, err);
}

enum err_code fallback_erase(struct mirror_slots *slots, struct err *err)
{
    enum err_code code = slots->erase(slots, MIRROR_SLOT_SCRUBBED_FALLBACK, err);
    return code ? code : slots->erase(slots, MIRROR_SLOT_FALLBACK, err);
}

enum err_code fallback_store(struct mirror_slots *slots, unsigned slot, struct copy *current,
                             struct fallback_span *ret, struct err *err)
{
    struct store *store = copy_store(current);
    enum err_code code = fallback_erase(slots, err);
    if (!code)
        code = check_space(slots, current, err);
    if (code)
        return code;
    code = store_checkpoint(store, err);
    if (!code)
        code = slots->clone(slots, slot, store_backend(store), MIRROR_SLOT_FALLBACK, err);
    if (code) /* current can only be read, or the disk has no hard links */
        return write_files(slots, current, MIRROR_SLOT_FALLBACK, ret, err);
    *ret = span_of(current);
    return ERR_OK;
}

enum err_code fallback_scrub(struct mirror_slots *slots, struct fallback_span *ret, struct err *err)
{
    struct copy *clone = NULL;
    enum err_code code = open_slot(slots, MIRROR_SLOT_FALLBACK, &clone, err);
    if (!code)
        code = check_space(slots, clone, err);
    if (!code)
        code = write_files(slots, clone, MIRROR_SLOT_SCRUBBED_FALLBACK, ret, err);
    copy_close(clone);
    return code ? code : slots->erase(slots, MIRROR_SLOT_FALLBACK, err);
}

static bool precedes(const struct copy_label *fallback, const struct copy_label *current)
{
    return fallback->source.cluster_id == current->source.cluster_id &&
           fallback->source.adopted == current->source.adopted &&
           fallback->point.revision < current->point.revision;
}

/* The caller closes *ret, also after an error. */
static enum err_code open_fallback(struct mirror_slots *slots, const struct copy *current,
                                   struct copy **ret, struct err *err)
{
    enum err_code code = open_slot(slots, MIRROR_SLOT_FALLBACK, ret, err);
    if (code == ERR_NOT_FOUND)
        code = open_slot(slots, MIRROR_SLOT_SCRUBBED_FALLBACK, ret, err);
    if (code)
        return code;
    if (!current || !copy_label(*ret)->is_complete ||
        !precedes(copy_label(*ret), copy_label(current)))
        return err_set(err, ERR_CORRUPT, "the stored files do not belong to this copy");
    return ERR_OK;
}

enum err_code fallback_find(struct mirror_slots *slots, const struct copy *current,
                            struct fallback_span *ret, struct err *err)
{
    struct copy *fallback = NULL;
    enum err_code code = open_fallback(slots, current, &fallback, err);
    if (!code)
        *ret = span_of(fallback);
    copy_close(fallback);
    return code;
}

enum err_code fallback_restore(struct mirror_slots *slots, struct copy *current, struct copy *seed,
                               kv_time now, struct err *err)
{
    struct view replaced = view_open(store_backend(copy_store(current)));
    struct fallback_transfer transfer = {
        .to = seed, .replaced = &replaced, .renewal = {copy_label(seed)->point.revision, now}};
    CHECK(transfer.renewal.revision > copy_label(current)->point.revision);
    enum err_code code = open_fallback(slots, current, &transfer.from, err);
    if (!code)
        code = run_transfer(&transfer, err);
    copy_close(transfer.from);
    view_release(&replaced);
    return code;
}
