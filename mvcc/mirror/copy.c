/* Writes the items of a feed (proto/feed.h) into a store.
 *
 * copy_apply validates each item and collects it in *pending*. At END, write_pending writes them
 * all in one batch, so readers see a revision completely or not at all. A seed has no readers yet,
 * and is written whenever enough is pending. Pieces are too large to collect, so each is written at
 * once, *ahead* of the revision whose list will refer to it.
 *
 * Every batch also stores the *label* (copy.h), which says what the copy contains. While
 * label.is_complete is false, the copy is still being seeded. */
#include "mvcc/mirror/copy.h"

#include <inttypes.h>
#include <stdlib.h>

#include "mvcc/index/folders.h"
#include "mvcc/index/system.h"
#include "mvcc/mirror/arrivals.h"
#include "mvcc/store/pieces.h"
#include "mvcc/store/store_internal.h"
#include "proto/base/hash.h"
#include "proto/base/mem.h"
#include "proto/base/wire.h"
#include "proto/pieces.h"

#define LABEL_ROW "m_mirror"
#define LABEL_FORMAT 1
#define FIRST_REVISION 1
/* A piece that is written ahead has no change in column r. Its sub-revision is a counter. */
#define FIRST_PIECE_SUB ((int64_t)1 << 40)
/* Above this, the values of a revision are written ahead as pieces. */
#define PENDING_BYTES_MAX ((size_t)4 * MIB)

enum label_field {
    FIELD_FORMAT = 1,
    FIELD_GENERATION,
    FIELD_COMPLETE,
    FIELD_SOURCE, /* an item of the feed, with the point */
    FIELD_CONFIRMED,
    FIELD_NEXT_SUB,
    FIELD_SEEDED,
    FIELD_AHEAD,
    FIELD_RESERVED,
    FIELD_ANSWERED,
    FIELD_UNDONE,
    FIELD_HAS_ARRIVALS,
    FIELD_FIRST_ARRIVAL,
};

struct copy {
    struct store *store;
    struct copy_label label;
    struct buf prefix;
    int64_t next_sub; /* the next sub-revision for a piece, or for a key of the seed */
    bool keeps_piece_ids, keeps_history;
    bool has_pieces_ahead;   /* of a revision that has not ended */
    struct feed_point point; /* of the unfinished seed or revision; zeros: none */
    kv_rev reserved;         /* of its trial */
    /* As in the feed_source of its BEGIN. */
    kv_rev returned_to;
    struct feed_point returned_from;
    struct buf pending; /* its items, encoded, with this store's ids of pieces */
    kv_rev reached;     /* not 0: it is a jump, whose next change has at least this revision */
    struct buf folders; /* the items of a jump that follow all others */
    struct arrivals arrivals;
    bool had_arrivals;     /* the last writer before copy_open has recorded them */
    bool records_arrivals; /* this one does */
    struct copy *replaced; /* from copy_inherit_arrivals, until the seed is complete */
    kv_time now;           /* from copy_set_time */
};

static enum err_code invalid(struct err *err, const char *what)
{
    return err_set(err, ERR_INVALID, "the source sent %s", what);
}

/* ---- the label ---- */

static void label_set(struct copy *copy, const struct copy_label *label)
{
    if (!bytes_equal(buf_bytes(&copy->prefix), label->source.prefix))
        buf_assign(&copy->prefix, label->source.prefix);
    copy->label = *label;
    copy->label.source.prefix = buf_bytes(&copy->prefix);
}

static void label_put(struct copy *copy, const struct copy_label *label)
{
    struct buf row = {0}, source = {0}, undone = {0};
    feed_item_encode(
        &(struct feed_item){.kind = FEED_SOURCE, .source = label->source, .point = label->point},
        &source);
    wire_put_u64(&row, FIELD_FORMAT, LABEL_FORMAT);
    wire_put_u64(&row, FIELD_GENERATION, label->generation);
    wire_put_u64(&row, FIELD_COMPLETE, label->is_complete);
    wire_put_bytes(&row, FIELD_SOURCE, buf_bytes(&source));
    wire_put_u64(&row, FIELD_CONFIRMED, (uint64_t)label->confirmed);
    wire_put_u64(&row, FIELD_NEXT_SUB, (uint64_t)copy->next_sub);
    wire_put_some_u64(&row, FIELD_SEEDED, (uint64_t)label->seeded);
    wire_put_some_u64(&row, FIELD_AHEAD, copy->has_pieces_ahead);
    wire_put_some_u64(&row, FIELD_RESERVED, (uint64_t)label->reserved);
    wire_put_some_u64(&row, FIELD_ANSWERED, (uint64_t)label->answered);
    undone_keys_encode(&label->undone, &undone);
    wire_put_bytes(&row, FIELD_UNDONE, buf_bytes(&undone));
    if (copy->records_arrivals) {
        wire_put_u64(&row, FIELD_HAS_ARRIVALS, true);
        wire_put_some_u64(&row, FIELD_FIRST_ARRIVAL, (uint64_t)copy->arrivals.first);
    }
    batch_put(copy->store->batch, BYTES_LITERAL(LABEL_ROW), buf_bytes(&row));
    buf_release(&undone);
    buf_release(&source);
    buf_release(&row);
}

static enum err_code label_load(struct copy *copy, struct err *err)
{
    struct bytes row = BYTES_EMPTY;
    struct feed_item item;
    enum err_code code = batch_get(copy->store->batch, BYTES_LITERAL(LABEL_ROW), &row, err);
    if (code && code != ERR_NOT_FOUND)
        return code;
    if (wire_find_u64(row, FIELD_FORMAT) > LABEL_FORMAT)
        return err_set(err, ERR_OUTDATED, "a newer version of concordfs has written the copy");
    struct cursor source = cursor_of(wire_find_bytes(row, FIELD_SOURCE));
    if (!feed_item_next(&source, &item))
        return err_set(err, ERR_CORRUPT, "the metadata of the local copy is missing or damaged");
    label_set(copy,
              &(struct copy_label){.generation = wire_find_u64(row, FIELD_GENERATION),
                                   .is_complete = wire_find_u64(row, FIELD_COMPLETE),
                                   .source = item.source,
                                   .point = item.point,
                                   .seeded = (kv_rev)wire_find_u64(row, FIELD_SEEDED),
                                   .reserved = (kv_rev)wire_find_u64(row, FIELD_RESERVED),
                                   .answered = (kv_rev)wire_find_u64(row, FIELD_ANSWERED),
                                   .undone = undone_keys_decode(wire_find_bytes(row, FIELD_UNDONE)),
                                   .confirmed = (kv_time)wire_find_u64(row, FIELD_CONFIRMED)});
    copy->next_sub = (int64_t)wire_find_u64(row, FIELD_NEXT_SUB);
    copy->has_pieces_ahead = wire_find_u64(row, FIELD_AHEAD);
    copy->had_arrivals = wire_find_u64(row, FIELD_HAS_ARRIVALS);
    copy->arrivals.first = (kv_time)wire_find_u64(row, FIELD_FIRST_ARRIVAL);
    batch_clear(copy->store->batch);
    return ERR_OK;
}

/* ---- batches ---- */

/* Ends the open batch. If code is an error, it drops the batch, and the store takes no more writes.
 * Otherwise it writes the batch with label. A batch counts as one applied log entry. */
static enum err_code commit(struct copy *copy, const struct copy_label *label, enum err_code code,
                            struct err *err)
{
    struct store *store = copy->store;
    if (!code && store->death)
        code = store_dead(store, err);
    if (code) {
        store->is_open = false;
        batch_clear(store->batch);
        return store_die(store, code == ERR_NO_SPACE || code == ERR_IO ? code : ERR_CORRUPT);
    }
    label_put(copy, label);
    store->state.revision = label->point.revision;
    store->state.clock = label->confirmed;
    store->state.applied++;
    store->entries = 1;
    code = store_commit(store, err);
    if (!code)
        label_set(copy, label);
    return code;
}

static struct txn txn_of(struct copy *copy, struct feed_point point)
{
    struct store *store = copy->store;
    return (struct txn){.batch = store->batch,
                        .view = view_of_batch(store->batch, store->backend),
                        .config = store->config,
                        .quota = store->quota,
                        .store = store,
                        .main = point.revision,
                        .floor = store->state.floor,
                        .time = point.time};
}

/* Unlike txn_settle, this leaves hard links alone: some of their names are outside the prefix. */
static enum err_code txn_finish(struct txn *txn, enum err_code code, struct err *err)
{
    if (!code)
        code = pieces_settle(txn, err);
    quota_count_live(txn->quota, txn->live_change + txn->pinned_change);
    hash_table_release(&txn->touched_by_id);
    arena_release(&txn->arena);
    return code;
}

/* ---- pieces ---- */

/* Each extent of the source is a whole piece here, whose id is a hash of the extent. It is never 0,
 * which means a hole. */
static uint64_t id_of_extent(const struct piece_extent *extent)
{
    uint64_t id = hash_u64(hash_u64(hash_u64(extent->id) + extent->offset) + extent->size);
    return id ? id : 1;
}

/* Returns the id that an extent of the feed has here; 0 for a hole. */
static uint64_t translate_id(const struct copy *copy, const struct piece_extent *extent)
{
    return copy->keeps_piece_ids || !extent->id ? extent->id : id_of_extent(extent);
}

/* A piece must not be newer than any key that may use it. */
static kv_rev revision_of_pieces(const struct copy *copy)
{
    if (!copy->label.is_complete)
        return FIRST_REVISION;
    return copy_is_in_jump(copy) ? copy->label.point.revision + 1 : copy->point.revision;
}

/* Writes a piece unless it exists. */
static enum err_code write_piece(struct copy *copy, uint64_t id, struct bytes value,
                                 struct err *err)
{
    struct store *store = copy->store;
    struct arena arena = {0};
    struct bytes key = piece_key(id, &arena);
    struct head old;
    struct revision mod = {revision_of_pieces(copy), copy->next_sub++};
    struct head head = {.mod = mod,
                        .place = mod,
                        .create_revision = mod.main,
                        .version = 1,
                        .size = value.size,
                        .is_inline = value.size <= VALUE_INLINE_MAX};
    store_begin(store);
    enum err_code code = index_head(store->batch, key, &old, err);
    if (code == ERR_NOT_FOUND) {
        code = index_put_compacted(store->batch, key, &head, value, err);
        index_head_set(store->batch, key, &head);
        copy->has_pieces_ahead = true;
        quota_charge(store->quota, (int64_t)version_bytes(key, &head));
        quota_count_live(store->quota, (int64_t)live_bytes(key, &head));
    }
    arena_release(&arena);
    return commit(copy, &copy->label, code, err);
}

static enum err_code forget_pieces_ahead(struct copy *copy, struct err *err)
{
    if (!copy->has_pieces_ahead)
        return ERR_OK;
    struct txn txn = txn_of(copy, copy->label.point);
    store_begin(copy->store);
    enum err_code code = txn_finish(&txn, pieces_forget_unowned(&txn, err), err);
    copy->has_pieces_ahead = false;
    return commit(copy, &copy->label, code, err);
}

static void list_append(struct buf *list, uint64_t *last_id, uint64_t id, uint64_t size)
{
    piece_list_append(list, last_id, &(struct piece_extent){.id = id, .size = size});
}

static enum err_code translate_list(const struct copy *copy, struct bytes list, struct buf *ret,
                                    struct err *err)
{
    struct piece_cursor cursor = {.list = cursor_of(list)};
    struct piece_extent extent;
    uint64_t last_id = 0;
    while (piece_cursor_next(&cursor, &extent))
        list_append(ret, &last_id, translate_id(copy, &extent), extent.size);
    return piece_list_size(list) ? ERR_OK : invalid(err, "a malformed list of pieces");
}

/* Writes a plain value ahead as pieces, so that it need not stay in memory, and appends their list.
 * The value gets a made-up id for id_of_extent, which "| 1" keeps from being 0. */
static enum err_code write_as_pieces(struct copy *copy, const struct feed_item *put,
                                     struct buf *ret_list, struct err *err)
{
    struct piece_extent extent = {.id = hash_bytes((uint64_t)copy->point.revision, put->key) | 1};
    uint64_t last_id = 0;
    enum err_code code = ERR_OK;
    for (; !code && extent.offset < put->value.size; extent.offset += extent.size) {
        struct bytes rest = bytes_skip(put->value, extent.offset);
        extent.size = rest.size < PIECE_SIZE ? rest.size : PIECE_SIZE;
        code = write_piece(copy, id_of_extent(&extent), bytes_of(rest.data, extent.size), err);
        list_append(ret_list, &last_id, id_of_extent(&extent), extent.size);
    }
    return code;
}

/* ---- arrivals ---- */

/* Adds the arrivals of the pending items, which txn has written, to its batch. */
static enum err_code note_arrivals(struct copy *copy, const struct txn *txn, struct err *err)
{
    struct view before = view_open(copy->store->backend);
    struct arrivals_change change = {.arrivals = &copy->arrivals,
                                     .batch = txn->batch,
                                     .before = &before,
                                     .after = &txn->view,
                                     .now = copy->now};
    struct cursor items = cursor_of(buf_bytes(&copy->pending));
    struct feed_item item;
    enum err_code code = ERR_OK;
    while (!code && feed_item_next(&items, &item))
        code = arrivals_note_key(&change, item.key, err);
    arrivals_change_release(&change);
    view_release(&before);
    return code;
}

/* Adds the arrivals of a seed, whose items are all stored, to the open batch. */
static enum err_code note_seed_arrivals(struct copy *copy, struct err *err)
{
    struct view before = view_open(copy->replaced->store->backend);
    struct view after = view_open(copy->store->backend);
    struct arrivals_change change = {.arrivals = &copy->arrivals,
                                     .batch = copy->store->batch,
                                     .before = &before,
                                     .after = &after};
    enum err_code code = arrivals_note_seed(&change, err);
    arrivals_change_release(&change);
    view_release(&after);
    view_release(&before);
    copy->replaced = NULL;
    return code;
}

void copy_inherit_arrivals(struct copy *seed, struct copy *replaced, kv_time now)
{
    seed->records_arrivals = seed->had_arrivals = true;
    seed->replaced = replaced;
    seed->arrivals.first = replaced ? replaced->arrivals.first : now;
}

enum err_code copy_open_arrivals(struct copy *copy, kv_time now, bool is_shown,
                                 bool *ret_has_written, struct err *err)
{
    struct batch *batch = copy->store->batch;
    struct view view = view_open_passing(copy->store->backend);
    copy->arrivals.is_shown = is_shown;
    copy->records_arrivals = true;
    store_begin(copy->store);
    enum err_code code = copy->had_arrivals ? arrivals_load(&copy->arrivals, &view, batch, now, err)
                                            : arrivals_discard(&view, batch, err);
    view_release(&view);
    *ret_has_written = batch_count(batch) > 0;
    return code || *ret_has_written ? commit(copy, &copy->label, code, err)
                                    : store_commit(copy->store, err);
}

void copy_set_time(struct copy *copy, kv_time now)
{
    copy->now = now;
}

void copy_add_arrivals(const struct copy *copy, struct kv_request *request)
{
    const struct kv_lookup *lookup = &request->lookup;
    /* A lookup by file id returns the whole key, but such a file is found by its id anyway. */
    if (request->kind == KV_LOOKUP && !lookup->revision && lookup->life == KV_LIFE_ANY)
        request->name.arrival_time =
            arrivals_find(&copy->arrivals, lookup->directory, &request->name);
    if (request->kind != KV_LIST || request->list.revision)
        return;
    for (size_t i = 0; i < request->listing.count; i++) {
        struct kv_name *name = &request->listing.names[i];
        name->arrival_time = arrivals_find(&copy->arrivals, request->list.directory, name);
    }
}

/* ---- writing the items of a revision ---- */

static enum err_code read_head(struct txn *txn, struct bytes key, struct head *room,
                               const struct head **ret, struct err *err)
{
    enum err_code code = txn_head(txn, key, room, err);
    *ret = code ? NULL : room;
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

/* Sets the fields of head that describe the value. */
static enum err_code describe_value(struct txn *txn, const struct feed_item *put, struct head *head,
                                    struct err *err)
{
    struct head same;
    head->place = head->mod;
    if (put->value_kind == FEED_VALUE_BYTES) {
        head->size = put->value.size;
        head->is_inline = head->size <= VALUE_INLINE_MAX;
        return ERR_OK;
    }
    if (put->value_kind == FEED_VALUE_LIST) {
        head->size = piece_list_size(put->value);
        head->list_size = put->value.size;
        return ERR_OK;
    }
    enum err_code code = index_get(&txn->view, put->value, txn->main - 1, NULL, &same, NULL, err);
    if (code == ERR_NOT_FOUND || (!code && same.is_inline))
        return err_set(err, ERR_CORRUPT, "the copy lacks a value that the source refers to");
    head->place = same.place;
    head->size = same.size;
    head->list_size = same.list_size;
    return code;
}

/* Writes a version with the source's revisions. If the key has begun a new life there, its old
 * version is deleted first. */
static enum err_code write_put(struct txn *txn, const struct feed_item *put, struct err *err)
{
    struct head room, head = {.create_revision = put->created.revision,
                              .create_time = put->created.time,
                              .version = put->version,
                              .mod_time = txn->time};
    const struct head *old;
    enum err_code code = read_head(txn, put->key, &room, &old, err);
    if (old && txn->main <= txn->floor)
        return err_set(err, ERR_CORRUPT, "the source sent a key twice in a full copy");
    if (old && (head.version == 1 || old->create_revision != head.create_revision)) {
        code = txn_delete_key(txn, put->key, old, false, err);
        old = NULL;
    }
    head.mod = (struct revision){txn->main, txn->sub++};
    if (!code)
        code = describe_value(txn, put, &head, err);
    struct bytes value = put->value_kind == FEED_VALUE_SAME ? BYTES_EMPTY : put->value;
    return code ? code : txn_put_version(txn, put->key, old, &head, value, err);
}

static enum err_code write_delete(const struct copy *copy, struct txn *txn,
                                  const struct feed_item *item, struct copy_label *label,
                                  struct err *err)
{
    struct head room;
    const struct head *old;
    enum err_code code = read_head(txn, item->key, &room, &old, err);
    if (old) {
        undone_keys_note(&label->undone, item, copy->point.revision);
        return txn_delete_key(txn, item->key, old, false, err);
    }
    if (!code && copy->keeps_history && copy_is_in_jump(copy)) {
        index_put_tombstone(txn->batch, item->key, (struct revision){txn->main, txn->sub++},
                            txn->time);
        quota_charge(txn->quota, (int64_t)item->key.size);
    }
    return code;
}

static enum err_code write_item(const struct copy *copy, struct txn *txn,
                                const struct feed_item *item, struct copy_label *label,
                                struct err *err)
{
    if (item->kind == FEED_PUT)
        return write_put(txn, item, err);
    if (item->kind == FEED_FOLDER)
        return folder_change_set(
            txn->batch, &(struct folder_change){item->key, item->point.revision, item->point.time},
            err);
    if (item->kind == FEED_RENAME) {
        struct kv_rename rename = {
            .from = item->key, .to = item->to, .exchange = item->is_exchange};
        store_note_move(txn->store, &txn->view, &rename, txn->main);
        return ERR_OK;
    }
    return write_delete(copy, txn, item, label, err);
}

/* Makes txn write at another revision. The items of a seed or jump each keep their own. */
static void txn_move(struct txn *txn, struct feed_point point)
{
    txn->sub = point.revision == txn->main ? txn->sub : 0;
    txn->main = point.revision;
    txn->time = point.time;
}

/* Compacts the copy at the end of a jump. The revisions within it have only some of their changes,
 * so nobody may read them. */
static enum err_code hide_jump(struct copy *copy, struct err *err)
{
    copy->store->state.revision = copy->point.revision;
    history_cut(copy->store, KV_HISTORY_AGE);
    enum err_code code = compact_announce(copy->store, copy->point.revision, err);
    copy->store->state.floor_time = copy->point.time;
    return code;
}

/* Updates label for a jump to a return or from it. As after a seed, any deletion may be an undo. */
static void note_return(const struct copy *copy, struct copy_label *label)
{
    if (!copy->returned_to && !label->source.returned_to)
        return;
    label->source.is_pinned = copy->returned_to != 0;
    label->source.returned_to = copy->returned_to;
    label->source.returned_from = copy->returned_from;
    label->undone = (struct undone_keys){.unknown_through = copy->point.revision};
}

/* Writes the pending items in one batch. is_last: they end the seed or revision. */
static enum err_code write_pending(struct copy *copy, bool is_last, struct err *err)
{
    buf_append(&copy->pending, buf_bytes(&copy->folders));
    struct cursor items = cursor_of(buf_bytes(&copy->pending));
    struct feed_item item;
    struct copy_label label = copy->label;
    struct txn txn = txn_of(copy, copy->point);
    bool is_jump = copy_is_in_jump(copy);
    enum err_code code = ERR_OK;
    store_begin(copy->store);
    while (!code && feed_item_next(&items, &item)) {
        if (!label.is_complete || (is_jump && item.kind != FEED_FOLDER))
            txn_move(&txn, item.point);
        if (!label.is_complete)
            txn.sub = copy->next_sub++;
        code = write_item(copy, &txn, &item, &label, err);
    }
    if (is_jump) {
        txn_move(&txn, copy->point);
        note_return(copy, &label);
    }
    if (!code && label.is_complete && copy->records_arrivals)
        code = note_arrivals(copy, &txn, err);
    if (!code && is_last && copy->replaced)
        code = note_seed_arrivals(copy, err);
    code = txn_finish(&txn, code, err);
    if (!code && is_jump && !copy->keeps_history && !MUTANT(MIRROR_SHOWS_JUMP))
        code = hide_jump(copy, err);
    buf_release(&copy->pending);
    label.point = copy->point;
    label.reserved = copy->reserved;
    label.is_complete |= is_last;
    copy->has_pieces_ahead &= !is_last;
    if (is_last)
        copy_abandon(copy);
    code = commit(copy, &label, code, err);
    arrivals_end_batch(&copy->arrivals, !code);
    return code;
}

/* A seed is compared with the copy that it replaces when all its items are stored. */
static enum err_code write_end(struct copy *copy, struct err *err)
{
    enum err_code code = copy->replaced ? write_pending(copy, false, err) : ERR_OK;
    return code ? code : write_pending(copy, true, err);
}

/* ---- taking items ---- */

static enum err_code check_put(const struct copy *copy, const struct feed_item *put,
                               struct err *err)
{
    bool is_seed = !copy->label.is_complete;
    kv_rev revision = is_seed || copy_is_in_jump(copy) ? put->point.revision : copy->point.revision;
    bool is_first = put->version == 1;
    if (revision > copy->point.revision || put->version < 1 || put->created.revision < 1 ||
        put->created.revision > revision || (is_first && put->created.revision != revision))
        return invalid(err, "a key with impossible revisions");
    if (put->value_kind != FEED_VALUE_BYTES && system_is_inside(put->key))
        return invalid(err, "a record that is stored elsewhere");
    if (put->value_kind == FEED_VALUE_SAME && (is_seed || system_is_inside(put->value)))
        return invalid(err, "a reference to a value that it has not sent");
    return ERR_OK;
}

static enum err_code take_put(struct copy *copy, struct feed_item put, struct err *err)
{
    struct buf list = {0};
    bool is_excess = put.value_kind == FEED_VALUE_BYTES && !system_is_inside(put.key) &&
                     put.value.size > VALUE_INLINE_MAX && copy->pending.size > PENDING_BYTES_MAX;
    enum err_code code = check_put(copy, &put, err);
    if (!code && put.value_kind == FEED_VALUE_LIST)
        code = translate_list(copy, put.value, &list, err);
    else if (!code && is_excess)
        code = write_as_pieces(copy, &put, &list, err);
    if (list.size) {
        put.value_kind = FEED_VALUE_LIST;
        put.value = buf_bytes(&list);
    }
    if (!code)
        feed_item_encode(&put, &copy->pending);
    buf_release(&list);
    return code;
}

static bool is_covered(const struct copy *copy, struct bytes key)
{
    return key.size && key.size <= KEY_SIZE_MAX + sizeof KV_META_PREFIX &&
           feed_covers(copy->label.source.prefix, key);
}

static bool is_change_of_jump(const struct copy *copy, const struct feed_item *item)
{
    return copy_is_in_jump(copy) && (item->kind == FEED_PUT || item->kind == FEED_DELETE);
}

/* Returns true if item may come next by the grammar of the feed, and is within the prefix. The
 * changes of a jump must come in the order of their revisions. */
static bool is_expected(const struct copy *copy, const struct feed_item *item)
{
    bool is_seed = !copy->label.is_complete;
    if (item->kind == FEED_BEGIN)
        return !copy->point.revision && item->point.revision > copy->label.point.revision;
    if (!copy->point.revision)
        return false;
    if (is_change_of_jump(copy, item) &&
        (item->point.revision < copy->reached || item->point.revision > copy->point.revision))
        return false;
    switch (item->kind) {
    case FEED_PIECE:
        return item->value.size && item->value.size <= PIECE_SIZE_MAX;
    case FEED_PUT:
        return is_covered(copy, item->key);
    case FEED_DELETE:
        return !is_seed && is_covered(copy, item->key);
    case FEED_RENAME:
        return !is_seed && !copy_is_in_jump(copy) && is_covered(copy, item->key) &&
               is_covered(copy, item->to);
    case FEED_FOLDER:
        return (is_seed || copy_is_in_jump(copy)) && item->point.revision <= copy->point.revision;
    default:
        return item->kind == FEED_END;
    }
}

static enum err_code take(struct copy *copy, const struct feed_item *item, struct err *err)
{
    if (!is_expected(copy, item))
        return invalid(err, "an unexpected item");
    if (is_change_of_jump(copy, item))
        copy->reached = item->point.revision;
    switch (item->kind) {
    case FEED_BEGIN:
        copy->point = item->point;
        copy->reserved = item->trial.reserved;
        copy->returned_to = item->source.returned_to;
        copy->returned_from = item->source.returned_from;
        copy->reached = item->is_jump ? copy->label.point.revision + 1 : 0;
        return forget_pieces_ahead(copy, err);
    case FEED_FOLDER:
        feed_item_encode(item, copy_is_in_jump(copy) ? &copy->folders : &copy->pending);
        return ERR_OK;
    case FEED_END:
        return write_end(copy, err);
    case FEED_PUT:
        return take_put(copy, *item, err);
    case FEED_PIECE:
        return write_piece(copy,
                           translate_id(copy, &(struct piece_extent){item->piece_id, item->offset,
                                                                     item->value.size}),
                           item->value, err);
    default:
        feed_item_encode(item, &copy->pending);
        return ERR_OK;
    }
}

enum err_code copy_apply(struct copy *copy, const struct feed_item *item, struct err *err)
{
    enum err_code code = take(copy, item, err);
    bool may_split = !copy->label.is_complete || MUTANT(MIRROR_SPLITS_REVISION);
    if (!code && may_split && copy->pending.size >= FEED_MESSAGE_BYTES)
        code = write_pending(copy, false, err);
    if (code)
        copy_abandon(copy);
    return code;
}

void copy_keep_piece_ids(struct copy *copy, bool keeps)
{
    copy->keeps_piece_ids = keeps;
}

void copy_keep_history(struct copy *copy)
{
    copy->keeps_history = true;
}

void copy_abandon(struct copy *copy)
{
    buf_release(&copy->pending);
    buf_release(&copy->folders);
    copy->reached = 0;
    copy->point = (struct feed_point){0};
}

bool copy_is_in_revision(const struct copy *copy)
{
    return copy->point.revision != 0;
}

bool copy_is_in_jump(const struct copy *copy)
{
    return copy->reached != 0;
}

enum err_code copy_relabel(struct copy *copy, const struct copy_label *label, struct err *err)
{
    CHECK(label->point.revision >= copy->label.point.revision);
    store_begin(copy->store);
    return commit(copy, label, ERR_OK, err);
}

/* ---- compaction ---- */

enum err_code copy_compact(struct copy *copy, kv_rev revision, struct err *err)
{
    store_begin(copy->store);
    enum err_code code = compact_announce(copy->store, revision, err);
    history_cut(copy->store, KV_HISTORY_AGE);
    return commit(copy, &copy->label, code, err);
}

enum err_code copy_compact_step(struct copy *copy, struct err *err)
{
    bool is_done;
    kv_rev revision;
    uint64_t bytes;
    enum err_code code = store_compact_step(copy->store, &is_done, &revision, &bytes, err);
    while (!code && store_compact_owes(copy->store, &revision, &bytes)) {
        store_begin(copy->store);
        code = commit(copy, &copy->label, compact_credit(copy->store, revision, bytes, err), err);
    }
    return code;
}

/* ---- life ---- */

static enum err_code open_store(struct copy **ret, struct backend *backend, bool create,
                                struct err *err)
{
    struct store_options options = {
        .backend = backend, .level = LEVEL_KNOWN, .create = create, .is_unordered = true};
    *ret = mem_xzalloc(sizeof **ret);
    (*ret)->next_sub = FIRST_PIECE_SUB;
    enum err_code code = store_open(&(*ret)->store, &options, err);
    if (code)
        return code;
    batch_drop_cache((*ret)->store->batch);
    return store_forget_logs((*ret)->store, err);
}

static enum err_code finish_opening(struct copy *copy, enum err_code code, struct copy **ret)
{
    if (code) {
        copy_close(copy);
        return code;
    }
    copy->store->origin = copy->label.source.origin_id;
    *ret = copy;
    return ERR_OK;
}

enum err_code copy_open(struct copy **ret, struct backend *backend, struct err *err)
{
    struct copy *copy;
    enum err_code code = open_store(&copy, backend, false, err);
    return finish_opening(copy, code ? code : label_load(copy, err), ret);
}

static enum err_code begin_seed(struct copy *copy, const struct copy_label *label, struct err *err)
{
    struct store *store = copy->store;
    struct buf membership = {0};
    wire_put_u64(&membership, LEVEL_FIELD, LEVEL_FILES);
    store_begin(store);
    enum err_code code = store_apply_configuration(
        store, &(struct entry){.index = store->state.applied + 1}, buf_bytes(&membership), err);
    buf_release(&membership);
    store->state.floor = label->point.revision;
    store->state.floor_time = label->point.time;
    copy->point = label->point;
    copy->reserved = label->reserved;
    return commit(copy, label, code, err);
}

enum err_code copy_create(struct copy **ret, struct backend *backend,
                          const struct copy_label *label, struct err *err)
{
    struct copy *copy;
    CHECK(!label->is_complete && label->point.revision >= FIRST_REVISION);
    enum err_code code = open_store(&copy, backend, true, err);
    return finish_opening(copy, code ? code : begin_seed(copy, label, err), ret);
}

void copy_close(struct copy *copy)
{
    if (!copy)
        return;
    store_close(copy->store);
    buf_release(&copy->prefix);
    arrivals_release(&copy->arrivals);
    copy_abandon(copy);
    free(copy);
}

struct store *copy_store(struct copy *copy)
{
    return copy->store;
}

const struct copy_label *copy_label(const struct copy *copy)
{
    return &copy->label;
}

kv_rev copy_files_revision(const struct copy *copy)
{
    const struct copy_label *label = &copy->label;
    return label->source.returned_to ? label->source.returned_to : label->point.revision;
}

bool copy_needs_seed(const struct copy *copy)
{
    return copy->label.source.is_pinned && !copy->label.source.returned_from.revision;
}
