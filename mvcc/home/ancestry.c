/* Compares the store with the lower revision (earlier) with the other (later). If both still have
 * the change of earlier's last revision, that change decides. Otherwise it was compacted. Then each
 * folder and each version of later is checked for a contradiction with earlier, and the two must
 * also share a key. */
#include "mvcc/home/ancestry.h"

#include "mvcc/index/changes.h"
#include "mvcc/index/names_internal.h"
#include "mvcc/store/store_internal.h"

#define EMPTY_REVISION 1 /* of a store that was never written */

struct side {
    struct view view;
    kv_rev revision, floor;
    struct bytes gaps;
    struct change_row change;
};

static bool read_gaps(struct side *side, struct arena *arena)
{
    enum err_code code = view_get(&side->view, BYTES_LITERAL(META_GAPS), arena, &side->gaps, NULL);
    return code == ERR_OK || code == ERR_NOT_FOUND;
}

static bool read_change(struct side *side, kv_rev revision, struct arena *arena)
{
    struct revision first = {revision, 0};
    return changes_at(&side->view, first, arena, &side->change, NULL) == ERR_OK &&
           revision_compare(side->change.revision, first) == 0;
}

/* Looks for a key that the same change has created in both. The key of notes is never deleted. */
static bool share_key(const struct side *earlier, const struct side *later)
{
    struct index_cursor keys;
    struct head head;
    bool is_shared = false;
    index_cursor_init(&keys, &earlier->view, BYTES_LITERAL("\0"), BYTES_LITERAL("\0"),
                      earlier->revision);
    while (!is_shared && index_cursor_next(&keys, NULL) == ERR_OK && keys.found) {
        if (index_newest(&later->view, index_cursor_key(&keys), later->revision, &head, NULL))
            continue;
        is_shared = !head.is_tombstone && head.create_revision == keys.head.create_revision &&
                    head.create_time == keys.head.create_time;
    }
    index_cursor_release(&keys);
    return is_shared;
}

/* ---- contradictions. Each check returns PRECEDES if it finds none ---- */

static enum ancestry forked_unless(bool agrees)
{
    return agrees ? ANCESTRY_PRECEDES : ANCESTRY_FORKED;
}

/* Returns false if later has a revision after earlier's last one, but with an older time. The end
 * is the last change, not the clock of the store, which may stay ahead of all times. */
static bool fits_end(const struct side *earlier, kv_rev revision, kv_time time)
{
    return revision <= earlier->revision || time >= earlier->change.time;
}

/* Checks one version of later against earlier. is_newest: later has no newer version of key.
 *
 *   - A version after earlier's end, of a key that was created before that end, needs the same
 *     creation in earlier.
 *   - A version up to that end must be in earlier too, with the same time, unless earlier may
 *     have compacted it.
 */
static enum ancestry check_version(const struct side *earlier, struct bytes key,
                                   const struct head *head, bool is_newest)
{
    kv_rev last = earlier->revision;
    bool is_live = !head->is_tombstone, is_old = head->mod.main <= last;
    if (!fits_end(earlier, head->mod.main, head->mod_time) ||
        (is_live && !fits_end(earlier, head->create_revision, head->create_time)))
        return ANCESTRY_FORKED;
    bool was_live_at_end = is_live && head->create_revision <= last && (is_newest || !is_old);
    if (!was_live_at_end && !is_old)
        return ANCESTRY_PRECEDES;
    struct head own;
    enum err_code code =
        index_newest(&earlier->view, key, was_live_at_end ? last : head->mod.main, &own, NULL);
    if (code && code != ERR_NOT_FOUND)
        return ANCESTRY_UNKNOWN;
    if (!is_old)
        return forked_unless(!code && !own.is_tombstone &&
                             own.create_revision == head->create_revision &&
                             own.create_time == head->create_time);
    if (!code && own.mod.main == head->mod.main)
        return forked_unless(own.mod_time == head->mod_time);
    bool may_be_compacted = !was_live_at_end && head->mod.main <= earlier->floor;
    return forked_unless(may_be_compacted);
}

/* A folder whose names have not changed since shows that a missing file was not deleted. */
static enum ancestry check_folder(const struct side *earlier, struct bytes key, struct bytes value,
                                  struct arena *arena)
{
    struct name_row row, own;
    if (name_row_decode(value, &row, NULL))
        return ANCESTRY_UNKNOWN;
    if (!row.change || row.change > earlier->revision || !name_state_of(&row).is_directory)
        return ANCESTRY_PRECEDES;
    enum err_code code = view_get(&earlier->view, key, arena, &value, NULL);
    if (code || name_row_decode(value, &own, NULL))
        return code == ERR_NOT_FOUND ? ANCESTRY_FORKED : ANCESTRY_UNKNOWN;
    return forked_unless(own.change == row.change && own.change_time == row.change_time);
}

static enum ancestry check_column(const struct side *earlier, const struct side *later,
                                  uint8_t column)
{
    struct view_iterator *rows = view_iterator_new(&later->view);
    struct arena arena = {0};
    struct buf key = {0}, previous = {0};
    struct head head;
    enum ancestry result = ANCESTRY_PRECEDES;
    for (view_iterator_seek(rows, bytes_of(&column, 1));
         result == ANCESTRY_PRECEDES && view_iterator_valid(rows) &&
         view_iterator_key(rows).data[0] == column;
         view_iterator_next(rows)) {
        struct bytes row = view_iterator_key(rows), value = view_iterator_value(rows);
        buf_assign(&previous, buf_bytes(&key));
        buf_clear(&key);
        arena_clear(&arena);
        if (column == COLUMN_NAMES)
            result = check_folder(earlier, row, value, &arena);
        else if (index_key_decode(row, value, &key, &head, NULL, NULL))
            result = ANCESTRY_UNKNOWN;
        else
            result = check_version(earlier, buf_bytes(&key), &head,
                                   !bytes_equal(buf_bytes(&key), buf_bytes(&previous)));
    }
    if (view_iterator_status(rows, NULL))
        result = ANCESTRY_UNKNOWN;
    view_iterator_free(rows);
    buf_release(&key);
    buf_release(&previous);
    arena_release(&arena);
    return result;
}

/* ---- the decision ---- */

static enum ancestry compare(struct side *earlier, struct side *later, struct arena *arena)
{
    kv_rev last = earlier->revision;
    if (!read_gaps(earlier, arena) || !read_gaps(later, arena) ||
        !bytes_equal(earlier->gaps, later->gaps))
        return ANCESTRY_UNKNOWN;
    if (last == EMPTY_REVISION)
        return ANCESTRY_PRECEDES;
    if (read_change(earlier, last, arena) && read_change(later, last, arena))
        return forked_unless(earlier->change.time == later->change.time &&
                             bytes_equal(earlier->change.key, later->change.key));
    enum ancestry result = check_column(earlier, later, COLUMN_NAMES);
    if (result == ANCESTRY_PRECEDES)
        result = check_column(earlier, later, COLUMN_KEY);
    return result == ANCESTRY_PRECEDES && !share_key(earlier, later) ? ANCESTRY_UNKNOWN : result;
}

static struct side open_side(struct store *store)
{
    return (struct side){.view = view_open(store_backend(store)),
                         .revision = store_revision(store),
                         .floor = store->state.floor};
}

enum ancestry ancestry_compare(struct store *old, struct store *made)
{
    struct arena arena = {0};
    struct side first = open_side(old), second = open_side(made);
    enum ancestry result = ANCESTRY_UNKNOWN;
    if (first.revision <= second.revision)
        result = compare(&first, &second, &arena);
    else if (compare(&second, &first, &arena) == ANCESTRY_FORKED)
        result = ANCESTRY_FORKED;
    view_release(&first.view);
    view_release(&second.view);
    arena_release(&arena);
    return result;
}
