/* Finds out whether users have changed anything since a revision. Mounts and leases also create
 * revisions by themselves, so the number of the revision does not tell. */
#include "mvcc/index/changes.h"
#include "mvcc/index/index.h"
#include "mvcc/store/store_internal.h"

#define CHANGES_MAX 10000   /* examined in one call, which runs on the loop */
#define REVISIONS_BACK 1000 /* examined for a later time, although their numbers are not higher */

bool store_key_holds_saves(struct bytes key)
{
    return !bytes_starts_with(key, BYTES_LITERAL(KV_SYSTEM_PREFIX)) ||
           bytes_starts_with(key, BYTES_LITERAL(KV_META_PREFIX)) ||
           bytes_starts_with(key, BYTES_LITERAL(KV_DIR_PREFIX)) ||
           bytes_starts_with(key, BYTES_LITERAL(KV_PIN_PREFIX)) ||
           bytes_starts_with(key, BYTES_LITERAL(KV_CONFIG_PREFIX));
}

/* The deletion of a key with a lease is no save, because the lease may just have ended. A version
 * that cannot be read counts as one without a lease. */
static bool is_save(const struct view *view, const struct change_row *row, struct arena *arena)
{
    struct head previous;
    struct bytes value;
    struct err ignored;
    if (!store_key_holds_saves(row->key))
        return false;
    return row->kind != CHANGE_DELETE ||
           index_get(view, row->key, row->revision.main - 1, arena, &previous, &value, &ignored) ||
           !previous.lease;
}

bool store_has_saves_after(struct store *store, kv_rev revision, kv_time time)
{
    kv_rev floor = store->floor, current = store_revision(store);
    kv_rev first = (revision < current ? revision : current) - REVISIONS_BACK;
    if (floor > revision)
        return true;
    struct view view = view_open(store->backend);
    struct arena arena = {0};
    struct change_cursor cursor;
    struct change_row row;
    struct err ignored;
    enum err_code code = ERR_OK;
    change_cursor_init(&cursor, &view, (struct revision){(first > floor ? first : floor) + 1, 0});
    for (size_t count = 0; count < CHANGES_MAX;) {
        arena_clear(&arena);
        code = change_cursor_next(&cursor, &arena, &row, &ignored);
        if (code)
            break;
        if (row.revision.main <= revision && row.time <= time)
            continue;
        if (is_save(&view, &row, &arena))
            break;
        count++;
    }
    change_cursor_release(&cursor);
    arena_release(&arena);
    view_release(&view);
    /* Only the end of the changes proves that there is no save; an error or the limit does not. */
    return code != ERR_NOT_FOUND;
}
