#include "mvcc/index/unchanged.h"

#include "mvcc/index/changes.h"
#include "mvcc/index/system.h"

/* Changes up to the floor may have been forgotten. */
enum err_code range_is_unchanged(const struct view *view, const struct kv_range *range,
                                 kv_rev floor, kv_rev newest, struct arena *arena, bool *ret,
                                 struct err *err)
{
    kv_rev known = range->known_revision;
    struct change_cursor changes;
    struct change_row row;
    enum err_code code = ERR_OK;
    *ret = known == newest;
    if (known >= newest || known < floor)
        return ERR_OK;
    change_cursor_init(&changes, view, (struct revision){known + 1, 0});
    for (int i = 0; i < UNCHANGED_ROWS_MAX; i++) {
        code = change_cursor_next(&changes, arena, &row, err);
        *ret = code == ERR_NOT_FOUND;
        if (code || (kv_range_contains(range->key, range->range_end, row.key) &&
                     system_is_visible(range->key, row.key)))
            break;
    }
    change_cursor_release(&changes);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}
