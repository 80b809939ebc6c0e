#include "mvcc/history/erasure_paths.h"

#include <stdlib.h>

#include "mvcc/history/erasure_list.h"
#include "mvcc/index/names_internal.h"
#include "mvcc/index/system.h"

bool erasure_paths_contain(const struct erasure_paths *paths, struct bytes key)
{
    struct history_scope scope = {HISTORY_TREE, key};
    while (scope.kind != HISTORY_EVERYTHING && !plan_paths_contain(&paths->paths, scope.key, false))
        scope = history_parent_of(scope.key);
    return scope.kind != HISTORY_EVERYTHING || !paths->paths.count;
}

bool erasure_paths_overlap(const struct erasure_paths *paths, const struct history_scope *folder)
{
    for (size_t i = 0; i < paths->paths.count; i++)
        if (history_scope_contains(folder, paths->paths.items[i].key))
            return true;
    return erasure_paths_contain(paths, folder->key);
}

static enum err_code add_intervals(const struct history_source *source, struct bytes path,
                                   struct erasure_paths *paths)
{
    struct key_interval below = key_interval_below(source->arena, path);
    struct history_scope parent = history_parent_of(path);
    if (system_is_inside(below.first))
        return err_set(source->err, ERR_INVALID, "\"%s\" contains no files", KV_SYSTEM_PREFIX);
    if (parent.kind != HISTORY_EVERYTHING && erasure_paths_contain(paths, parent.key))
        return ERR_OK;
    paths->intervals[paths->interval_count++] = key_interval_of(source->arena, path);
    paths->intervals[paths->interval_count++] = below;
    return ERR_OK;
}

enum err_code erasure_paths_load(const struct history_source *source,
                                 const struct history_query *query, struct erasure_paths *ret)
{
    struct plan_paths *paths = &ret->paths;
    enum err_code code = ERR_OK;
    *ret = (struct erasure_paths){0};
    if (query->edits.size || query->scope.kind == HISTORY_EVERYTHING) {
        code = plan_paths_load(source, query->edits, paths);
    } else {
        *paths = (struct plan_paths){ARENA_NEW(source->arena, struct history_edit), 1};
        paths->items->key = query->scope.key;
    }
    ret->intervals = ARENA_NEW_ARRAY(source->arena, struct key_interval, 2 * paths->count + 2);
    if (!paths->count) {
        struct bytes system = bytes_of(KV_SYSTEM_PREFIX, sizeof KV_SYSTEM_PREFIX - 2);
        struct key_interval gap = key_interval_below(source->arena, system);
        ret->intervals[ret->interval_count++].end = gap.first;
        ret->intervals[ret->interval_count++].first = gap.end;
    }
    for (size_t i = 0; i < paths->count && !code; i++)
        code = add_intervals(source, paths->items[i].key, ret);
    qsort(ret->intervals, ret->interval_count, sizeof *ret->intervals, key_interval_compare);
    return code;
}

/* Sets *ret if a key in interval exists, or was deleted after the floor. */
static enum err_code find_version(struct lives *lives, struct key_interval interval, bool *ret)
{
    struct key_cursor cursor = {.lives = lives};
    enum err_code code = key_cursor_seek(&cursor, interval.first);
    while (!code && !*ret && key_cursor_is_before(&cursor, interval.end)) {
        *ret = !cursor.head.is_tombstone || cursor.head.mod.main > lives->source->floor;
        buf_append_u8(&cursor.key, 0);
        code = key_cursor_seek_anywhere(&cursor, buf_bytes(&cursor.key));
    }
    key_cursor_release(&cursor);
    return code;
}

static enum err_code check_path(struct erasure_list *list, struct bytes path)
{
    struct arena *arena = &list->lives.arena;
    struct bytes folder = part_key(PART_DIRECTORY, path, arena);
    const struct key_interval values[] = {key_interval_of(arena, path),
                                          key_interval_below(arena, path)},
                              folders[] = {key_interval_of(arena, folder),
                                           key_interval_below(arena, folder)};
    enum err_code code = ERR_OK;
    bool is_known = !path.size;
    for (size_t i = 0; i < ARRAY_COUNT(values) && !code && !is_known; i++)
        if (!(code = find_version(&list->lives, values[i], &is_known)) && !is_known)
            code = find_version(&list->lives, folders[i], &is_known);
    for (size_t i = 0; i < ARRAY_COUNT(values) && !code; i++)
        code = erasure_list_find_copy(list, values[i], &is_known);
    if (code || is_known)
        return code;
    return err_set(list->lives.source->err, ERR_NOT_FOUND, "\"%.*s\" has no history",
                   (int)path.size, (const char *)path.data);
}

enum err_code erasure_paths_check(const struct history_source *source,
                                  const struct erasure_paths *paths)
{
    struct erasure_list list = {.lives.source = source};
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < paths->paths.count && !code; i++)
        code = check_path(&list, paths->paths.items[i].key);
    erasure_list_release(&list);
    return code;
}
