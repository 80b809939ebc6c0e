#include "mvcc/home/ancestry.h"

#include "mvcc/index/changes.h"
#include "mvcc/index/index.h"
#include "mvcc/store/store_internal.h"

#define EMPTY_REVISION 1 /* of a store that was never written */

struct side {
    struct view view;
    kv_rev revision;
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

static bool precedes(struct side *earlier, struct side *later, struct arena *arena)
{
    kv_rev last = earlier->revision;
    if (last > later->revision || !read_gaps(earlier, arena) || !read_gaps(later, arena) ||
        !bytes_equal(earlier->gaps, later->gaps))
        return false;
    if (read_change(earlier, last, arena) && read_change(later, last, arena))
        return earlier->change.time == later->change.time &&
               bytes_equal(earlier->change.key, later->change.key);
    return last == EMPTY_REVISION || share_key(earlier, later);
}

static struct side open_side(struct store *store)
{
    return (struct side){.view = view_open(store_backend(store)),
                         .revision = store_revision(store)};
}

bool ancestry_precedes(struct store *earlier, struct store *later)
{
    struct arena arena = {0};
    struct side first = open_side(earlier), second = open_side(later);
    bool result = precedes(&first, &second, &arena);
    view_release(&first.view);
    view_release(&second.view);
    arena_release(&arena);
    return result;
}
