/* Forgetting. Compaction at revision C keeps, of each key, the newest version at or below C, and the
 * tombstones of C itself (who watches from C must see them). Only versions written after the last floor F
 * and up to C supersede anything, so the walk looks at those changes in column r alone, from F on:
 *
 *     r 5 "/a" put      the version of /a before 5 goes
 *     r 6 "/a" delete   the version 5 goes, and the tombstone with it when 6 < C
 *     r 7 "/b" put      the version of /b before 7 goes
 *
 * F itself is walked again because its tombstones stayed; of a key that F changed twice the first version
 * is gone then. Rows of column r go when the walk has passed all their changes. When a row is looked at, everything older than
 * the version just before it is gone already: that was superseded by a row looked at earlier.
 *
 * The figure (logical bytes gone) depends on C and the log alone, not on when the walk runs: later
 * entries do not change what is superseded at or below C, and a value row that gains an owner later had
 * a live owner, so it survives this walk either way. Walks are therefore done one C after the other.
 */
#include "mvcc/backend/values.h"
#include "mvcc/store/store_internal.h"

#include "mvcc/index/changes.h"
#include "mvcc/index/piece_changes.h"
#include "mvcc/index/range.h"
#include "proto/base/check.h"
#include "proto/base/limits.h"

#define MARK_SIZE_MAX 32
#define LOOK_BACK_MAX (4 * TXN_OPS_MAX) /* changes of a txn without a rename. The keys of a rename stand side by side */

/* ---- rows of column m that are named by a revision ---- */

struct mark {
    uint8_t key[MARK_SIZE_MAX];
    size_t size;
};

static struct mark mark_of(const char *name, kv_rev revision)
{
    struct mark mark;
    mark.size = strlen(name);
    CHECK(mark.size + 8 <= sizeof(mark.key));
    memcpy(mark.key, name, mark.size);
    put_be64(mark.key + mark.size, (uint64_t)revision);
    mark.size += 8;
    return mark;
}

static struct bytes mark_key(const struct mark *mark)
{
    return bytes_of(mark->key, mark->size);
}

/* A figure, if the mark is there. */
static enum err_code mark_figure(struct store *store, const struct mark *mark, bool *ret_there,
                                 uint64_t *ret, struct err *err)
{
    struct bytes found;
    enum err_code code = batch_get(store->batch, mark_key(mark), &found, err);
    *ret_there = code == ERR_OK;
    if (code)
        return code == ERR_NOT_FOUND ? ERR_OK : code;
    if (found.size != 8)
        return err_set(err, ERR_CORRUPT, "a compaction mark of the store is damaged");
    *ret = get_le64(found.data);
    return ERR_OK;
}

static void mark_figure_set(struct store *store, const struct mark *mark, uint64_t figure)
{
    put_le64(batch_put_place(store->batch, mark_key(mark), 8), figure);
}

/* The lowest revision that has such a mark; NOT_FOUND. ret_value is in arena. */
static enum err_code mark_first_in(const struct view *view, const char *name, struct arena *arena, kv_rev *ret,
                                   struct bytes *ret_value, struct err *err)
{
    struct view_iterator *iterator = view_iterator_new(view);
    struct bytes prefix = bytes_of_text(name);
    enum err_code code = ERR_NOT_FOUND;
    view_iterator_seek(iterator, prefix);
    if (!view_iterator_valid(iterator)) {
        enum err_code status = view_iterator_status(iterator, err);
        code = status ? status : code;
    } else if (bytes_starts_with(view_iterator_key(iterator), prefix) &&
               view_iterator_key(iterator).size == prefix.size + 8) {
        code = ERR_OK;
        *ret = (kv_rev)get_be64(view_iterator_key(iterator).data + prefix.size);
        *ret_value = arena_copy(arena, view_iterator_value(iterator));
    }
    view_iterator_free(iterator);
    return code;
}

static enum err_code mark_first(struct store *store, const char *name, kv_rev *ret,
                                struct bytes *ret_value, struct err *err)
{
    struct view view = view_of_batch(store->batch, store->backend);
    return mark_first_in(&view, name, &store->scratch, ret, ret_value, err);
}

static enum err_code marks_count(struct store *store, const char *name, uint64_t *ret,
                                 struct err *err)
{
    struct view view = view_of_batch(store->batch, store->backend);
    struct view_iterator *iterator = view_iterator_new(&view);
    struct bytes prefix = bytes_of_text(name);
    uint64_t count = 0;
    view_iterator_seek(iterator, prefix);
    while (view_iterator_valid(iterator) &&
           bytes_starts_with(view_iterator_key(iterator), prefix)) {
        count++;
        view_iterator_next(iterator);
    }
    enum err_code code = view_iterator_status(iterator, err);
    view_iterator_free(iterator);
    *ret = count;
    return code;
}

/* Where a figure came or went. */
static enum err_code find_owed(struct store *store, struct err *err)
{
    struct bytes value;
    store->owed = (struct store_figure){0};
    if (store->figures == 0)
        return ERR_OK;
    enum err_code code = mark_first(store, META_FREED, &store->owed.revision, &value, err);
    if (code == ERR_NOT_FOUND || (!code && value.size != 8))
        return err_set(err, ERR_CORRUPT, "a compaction mark of the store is damaged");
    if (!code)
        store->owed.bytes = get_le64(value.data);
    return code;
}

/* After a walk came or went. */
static enum err_code find_walk(struct store *store, struct err *err)
{
    struct bytes value;
    store->walking = 0;
    return store->walks ? mark_first(store, META_WALK, &store->walking, &value, err) : ERR_OK;
}

enum err_code compact_load(struct store *store, struct err *err)
{
    enum err_code code = marks_count(store, META_WALK, &store->walks, err);
    if (!code)
        code = marks_count(store, META_FREED, &store->figures, err);
    if (!code)
        code = find_owed(store, err);
    if (!code)
        code = find_walk(store, err);
    store->walks_published = store->walks;
    store->walking_published = store->walking;
    return code;
}

/* ---- the walk's place ---- */

struct walk {
    kv_rev target;
    kv_rev floor;                       /* where it began */
    struct revision cursor;             /* the next change in column r: its row exists, so it is found without passing
                                           the deleted ones before it (of walks of older programs, one behind the last) */
    uint64_t bytes;
};

#define WALK_SIZE (8 + REVISION_SIZE + 8)

static void walk_save(struct store *store, const struct walk *walk)
{
    struct mark mark = mark_of(META_WALK, walk->target);
    uint8_t *place = batch_put_place(store->batch, mark_key(&mark), WALK_SIZE);
    put_be64(place, (uint64_t)walk->floor);
    revision_encode(place + 8, walk->cursor);
    put_le64(place + 8 + REVISION_SIZE, walk->bytes);
}

static enum err_code walk_load(const struct view *view, struct arena *arena, struct walk *ret, struct err *err)
{
    struct bytes value;
    enum err_code code = mark_first_in(view, META_WALK, arena, &ret->target, &value, err);
    if (code)
        return code;
    if (value.size != WALK_SIZE)
        return err_set(err, ERR_CORRUPT, "a compaction mark of the store is damaged");
    ret->floor = (kv_rev)get_be64(value.data);
    ret->cursor = revision_decode(value.data + 8);
    ret->bytes = get_le64(value.data + 8 + REVISION_SIZE);
    return ERR_OK;
}

enum err_code compact_find_walked(const struct view *view, kv_rev floor, kv_rev *ret, struct err *err)
{
    struct arena arena = {0};
    struct walk walk;
    enum err_code code = walk_load(view, &arena, &walk, err);
    *ret = code ? floor : walk.floor;
    arena_release(&arena);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

/* ---- the two entries ---- */

/* The time of a revision, for its snapshot once its row may be gone. One that a restore skipped has no row. */
static enum err_code time_of(struct store *store, kv_rev revision, kv_time *ret, struct err *err)
{
    struct view view = view_of_batch(store->batch, store->backend);
    struct change_row row;
    enum err_code code =
        changes_at(&view, (struct revision){revision, 0}, &store->scratch, &row, err);
    *ret = !code && row.revision.main == revision ? row.time : store->state.floor_time;
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

enum err_code compact_announce(struct store *store, kv_rev revision, struct err *err)
{
    kv_time time;
    if (revision <= store->state.floor)
        return kv_refuse_compacted(err);
    if (revision > store->state.revision)
        return err_set(err, ERR_FUTURE, "mvcc: required revision is a future revision");
    enum err_code code = time_of(store, revision, &time, err);
    if (code)
        return code;
    struct walk walk = {.target = revision,
                        .floor = store->state.floor,
                        .cursor = {store->state.floor, 0}};
    struct mark due = mark_of(META_DUE, revision);
    walk_save(store, &walk);
    batch_put(store->batch, mark_key(&due), BYTES_EMPTY);
    if (!store->walks++)
        store->walking = revision;
    store->state.floor = revision;
    store->state.floor_time = time;
    return ERR_OK;
}

static enum err_code figures_compare(kv_rev revision, uint64_t own, uint64_t theirs,
                                     struct err *err)
{
    if (own == theirs)
        return ERR_OK;
    return err_set(err, ERR_CORRUPT,
                   "this member has diverged: compaction %lld freed %llu bytes here, %llu elsewhere",
                   (long long)revision, (unsigned long long)own, (unsigned long long)theirs);
}

enum err_code compact_credit(struct store *store, kv_rev revision, uint64_t bytes, struct err *err)
{
    struct mark due = mark_of(META_DUE, revision), freed = mark_of(META_FREED, revision);
    struct mark claimed = mark_of(META_CLAIMED, revision);
    struct bytes found;
    uint64_t own;
    bool is_done;
    enum err_code code = batch_get(store->batch, mark_key(&due), &found, err);
    if (code)
        return code == ERR_NOT_FOUND ? ERR_OK : code;
    code = mark_figure(store, &freed, &is_done, &own, err);
    if (!code && is_done)
        code = figures_compare(revision, own, bytes, err);
    if (code)
        return code;
    batch_delete(store->batch, mark_key(&due));
    quota_charge(store->quota, -(int64_t)bytes);
    if (is_done) {
        batch_delete(store->batch, mark_key(&freed));
        store->figures--;
    } else {
        mark_figure_set(store, &claimed, bytes);
    }
    return find_owed(store, err);
}

/* ---- the walk ---- */

/* Takes the row under the iterator apart if it is a version of the key whose rows begin with prefix. NOT_FOUND: it is
 * none. */
static enum err_code version_here(const struct view_iterator *keys, struct bytes prefix,
                                  struct head *ret, struct err *err)
{
    struct buf key = {0};
    if (!view_iterator_valid(keys)) {
        enum err_code code = view_iterator_status(keys, err);
        return code ? code : ERR_NOT_FOUND;
    }
    if (!bytes_starts_with(view_iterator_key(keys), prefix))
        return ERR_NOT_FOUND;
    enum err_code code = index_key_decode(view_iterator_key(keys), view_iterator_value(keys), &key, ret,
                                          NULL, err);
    buf_release(&key);
    return code;
}

/* Whether a put at the target replaced what its own txn had deleted, as a rename does. */
static enum err_code is_put_again(struct store *store, const struct view *view,
                                  const struct change_row *put, bool *ret, struct err *err)
{
    struct change_cursor cursor;
    struct change_row row;
    enum err_code code;
    *ret = false;
    change_cursor_init(&cursor, view, (struct revision){put->revision.main, 0});
    while (!*ret && !(code = change_cursor_next(&cursor, &store->scratch, &row, err)) &&
           revision_compare(row.revision, put->revision) < 0)
        *ret = bytes_equal(row.key, put->key);
    change_cursor_release(&cursor);
    return *ret ? ERR_OK : code;
}

/* Whether no version of its key stands before this one. To look there is dear then: the next row is another key's, and
 * all that earlier steps deleted may stand in front of it.
 *     - before the changes of the last floor all is gone
 *     - before the first version of a key there can be a tombstone only, which is gone unless it is of the target */
static enum err_code is_oldest(struct store *store, const struct walk *walk, const struct view *view,
                               const struct change_row *row, const struct head *head, bool *ret,
                               struct err *err)
{
    bool is_first = !head->is_tombstone && head->version == 1, is_again = false;
    enum err_code code = ERR_OK;
    *ret = row->revision.main == walk->floor;
    if (*ret || !is_first)
        return ERR_OK;
    if (row->revision.main == walk->target && row->revision.sub > LOOK_BACK_MAX)
        return ERR_OK;
    if (row->revision.main == walk->target)
        code = is_put_again(store, view, row, &is_again, err);
    *ret = !is_again;
    return code;
}

static enum err_code forget(struct store *store, struct walk *walk, struct bytes key,
                            const struct head *head, struct err *err)
{
    uint64_t bytes = 0;
    enum err_code code = index_forget(store->batch, key, head, &bytes, err);
    walk->bytes += bytes;
    int64_t pinned = 0;
    if (!code && !head->is_tombstone && bytes == key.size && !head->is_inline && !head->is_erased)  /* the row has other owners */
        code = pinned_add_exclusive(store->batch, head, 1, &pinned, err);
    quota_count_live(store->quota, pinned);
    return code;
}

/* Forgets the version that this one replaced. */
static enum err_code forget_before(struct store *store, struct walk *walk, const struct view *view,
                                   struct view_iterator *keys, struct bytes prefix,
                                   const struct change_row *row, const struct head *this,
                                   struct err *err)
{
    struct head before;
    bool is_alone;
    enum err_code code = is_oldest(store, walk, view, row, this, &is_alone, err);
    if (code || is_alone)
        return code;
    view_iterator_next(keys);
    code = version_here(keys, prefix, &before, err);
    if (code)
        return code == ERR_NOT_FOUND ? ERR_OK : code;
    code = piece_changes_forget(store->batch, row->revision.main, row->key, &before, err);
    return code ? code : forget(store, walk, row->key, &before, err);
}

static enum err_code look_at(struct store *store, struct walk *walk, const struct view *view,
                             struct view_iterator *keys, const struct change_row *row,
                             struct err *err)
{
    struct head this;
    struct buf place = {0};
    index_key_append(&place, row->key, row->revision);
    struct bytes version = buf_bytes(&place), key = bytes_of(place.data, place.size - REVISION_SIZE);
    view_iterator_seek(keys, version);
    enum err_code code = version_here(keys, version, &this, err);
    if (!code)
        code = forget_before(store, walk, view, keys, key, row, &this, err);
    else if (code == ERR_NOT_FOUND && row->revision.main != walk->floor)
        code = err_set(err, ERR_CORRUPT, "the store lacks the version of revision %lld",
                       (long long)row->revision.main);
    kv_rev floor = walk->target + MUTANT(COMPACTION_DROPS_TOMBSTONE);
    if (!code && this.is_tombstone && row->revision.main < floor)
        code = forget(store, walk, row->key, &this, err);
    buf_release(&place);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

/* Gathers the next changes first, because forgetting writes to what is read. *ret_more: there are others, the first of
 * which stands behind the gathered ones. */
static enum err_code rows_gather(struct store *store, const struct view *view,
                                 const struct walk *walk, struct change_row *rows,
                                 size_t *ret_count, bool *ret_more, struct err *err)
{
    enum err_code code = ERR_OK;
    struct change_cursor cursor;
    change_cursor_init(&cursor, view, walk->cursor);
    size_t count = 0;
    for (; count <= COMPACT_STEP_ROWS; count++) {
        code = change_cursor_next(&cursor, &store->scratch, &rows[count], err);
        kv_rev last = walk->target + MUTANT(COMPACTION_GOES_BEYOND);
        if (code || rows[count].revision.main > last)
            break;
    }
    change_cursor_release(&cursor);
    *ret_more = count > COMPACT_STEP_ROWS;
    *ret_count = *ret_more ? COMPACT_STEP_ROWS : count;
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

static enum err_code walk_finish(struct store *store, const struct walk *walk, struct err *err)
{
    struct mark mark = mark_of(META_WALK, walk->target), freed = mark_of(META_FREED, walk->target);
    struct mark claimed = mark_of(META_CLAIMED, walk->target);
    uint64_t theirs;
    bool is_claimed;
    enum err_code code = mark_figure(store, &claimed, &is_claimed, &theirs, err);
    if (!code && is_claimed)
        code = figures_compare(walk->target, walk->bytes, theirs, err);
    if (code)
        return code;
    batch_delete(store->batch, mark_key(&mark));
    if (is_claimed)
        batch_delete(store->batch, mark_key(&claimed));
    else
        mark_figure_set(store, &freed, walk->bytes);
    store->walks--;
    store->figures += !is_claimed;
    code = find_walk(store, err);
    return code ? code : find_owed(store, err);
}

static enum err_code walk_step(struct store *store, struct walk *walk, bool *ret_more,
                               struct err *err)
{
    struct view view = view_of_batch(store->batch, store->backend);
    struct change_row *rows =
        ARENA_NEW_ARRAY(&store->scratch, struct change_row, COMPACT_STEP_ROWS + 1);
    size_t count;
    enum err_code code = rows_gather(store, &view, walk, rows, &count, ret_more, err);
    if (code)
        return code;
    /* Only damaged rows repeat a revision. The walk would never get past them. */
    if (*ret_more && revision_compare(rows[count].revision, walk->cursor) <= 0)
        return err_set(err, ERR_CORRUPT, "the changes of the store are out of order");
    struct view_iterator *keys = view_iterator_new(&view);
    for (size_t i = 0; i < count && !code; i++)
        code = look_at(store, walk, &view, keys, &rows[i], err);
    view_iterator_free(keys);
    struct revision next = {walk->target, 0}, from = walk->cursor;
    if (*ret_more) {
        walk->cursor = rows[count].revision;
        next = revision_compare(walk->cursor, next) < 0 ? walk->cursor : next;
    }
    if (!code)
        code = changes_forget(store->batch, &view, from, next, &store->scratch, err);
    if (code)
        return code;
    if (!*ret_more)
        return walk_finish(store, walk, err);
    walk_save(store, walk);
    return ERR_OK;
}

static void publish_owed(struct store *store)
{
    pthread_mutex_lock(&store->lock);
    store->owed_published = store->owed;
    pthread_mutex_unlock(&store->lock);
}

void compact_note_deleted(struct store *store, uint64_t bytes)
{
    store->deleted_bytes += bytes;
    values_note_deleted(store->backend, bytes);
}

static enum err_code step(struct store *store, bool *ret_done, kv_rev *ret_revision, uint64_t *ret_bytes, struct err *err)
{
    struct walk walk;
    bool more = false;
    *ret_revision = 0;
    *ret_bytes = 0;
    *ret_done = store->walks == 0;
    if (store->death)
        return store_dead(store, err);
    if (*ret_done)
        return ERR_OK;
    struct view view = view_of_batch(store->batch, store->backend);
    enum err_code code = walk_load(&view, &store->scratch, &walk, err);
    if (!code)
        code = walk_step(store, &walk, &more, err);
    quota_flush(store->quota, store->batch);    /* values that only pins keep have become live */
    size_t bytes = batch_bytes(store->batch);
    if (!code)
        code = batch_write(store->batch, err);
    batch_clear(store->batch);
    arena_clear(&store->scratch);
    if (code)
        return store_die(store, code == ERR_NOT_FOUND ? ERR_CORRUPT : code);
    checkpoint_note(store, bytes);
    quota_publish(store->quota);
    alarm_publish(store);
    publish_owed(store);
    store->walking_published = store->walking;
    store->walks_published = store->walks;
    *ret_done = store->walks == 0;
    if (!more) {
        compact_note_deleted(store, walk.bytes);
        *ret_revision = walk.target;
        *ret_bytes = walk.bytes;
        TRACE(store->trace, "store compacted revision=%lld bytes=%llu", (long long)walk.target,
              (unsigned long long)walk.bytes);
    }
    return ERR_OK;
}

enum err_code store_compact_step(struct store *store, bool *ret_done, kv_rev *ret_revision,
                                 uint64_t *ret_bytes, struct err *err)
{
    CHECK(!store->is_open);
    return step(store, ret_done, ret_revision, ret_bytes, err);
}

enum err_code compact_finish_walks(struct store *store, struct err *err)
{
    struct store_figure figure;
    enum err_code code = ERR_OK;
    CHECK(store->entries == 0);
    for (bool is_done = false; !code && !is_done;)
        code = step(store, &is_done, &figure.revision, &figure.bytes, err);
    return code;
}

uint64_t store_compact_walks(struct store *store) { return store->walks_published; }

kv_rev store_compact_next(struct store *store) { return store->walking_published; }

bool store_compact_owes(struct store *store, kv_rev *ret_revision, uint64_t *ret_bytes)
{
    pthread_mutex_lock(&store->lock);
    struct store_figure owed = store->owed_published;
    pthread_mutex_unlock(&store->lock);
    *ret_revision = owed.revision;
    *ret_bytes = owed.bytes;
    return owed.revision != 0;
}
