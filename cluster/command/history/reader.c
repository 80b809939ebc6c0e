#include "cluster/command/history/reader.h"

#include <stdlib.h>

#include "proto/base/mem.h"

static void copy_xattrs(struct arena *arena, struct meta *meta)
{
    const struct meta_xattr *from = meta->xattrs;
    if (!meta->xattr_count)
        return;
    meta->xattrs = ARENA_NEW_ARRAY(arena, struct meta_xattr, meta->xattr_count);
    for (size_t i = 0; i < meta->xattr_count; i++)
        meta->xattrs[i] =
            (struct meta_xattr){arena_copy(arena, from[i].name), arena_copy(arena, from[i].value)};
}

enum change_kind change_kind_of(const struct history_difference *difference)
{
    if (!difference->before.exists)
        return CHANGE_CREATED;
    return difference->after.exists ? CHANGE_MODIFIED : CHANGE_DELETED;
}

struct file_change *change_list_add(struct change_list *list,
                                    const struct history_difference *difference, kv_rev before,
                                    kv_rev after)
{
    struct file_change change = {.kind = change_kind_of(difference),
                                 .difference = *difference,
                                 .before_revision = before,
                                 .after_revision = after};
    change.difference.key = arena_copy(&list->arena, difference->key);
    if (difference->from.size) {
        change.from = change.difference.from = arena_copy(&list->arena, difference->from);
        change.kind = difference->is_exchange ? CHANGE_EXCHANGED : CHANGE_RENAMED;
    }
    copy_xattrs(&list->arena, &change.difference.before.meta);
    copy_xattrs(&list->arena, &change.difference.after.meta);
    if (list->count == list->capacity) {
        list->capacity = list->capacity * 2 + 16;
        list->items = mem_xrealloc(list->items, list->capacity * sizeof(*list->items));
    }
    list->items[list->count] = change;
    return &list->items[list->count++];
}

void change_list_clear(struct change_list *list)
{
    list->count = 0;
    arena_clear(&list->arena);
}

void change_list_release(struct change_list *list)
{
    free(list->items);
    arena_release(&list->arena);
    *list = (struct change_list){0};
}

/* Reads of a known revision need no quorum: its number came from this member, or the first page
 * has waited for it. */
enum err_code reader_compare_page(struct client *client, struct comparison *comparison,
                                  struct change_list *ret, struct err *err)
{
    struct history_result result;
    struct history_query query = {.kind = HISTORY_DIFF,
                                  .scope = comparison->scope,
                                  .serializable = comparison->is_known || comparison->is_started,
                                  .revision = comparison->before,
                                  .other = comparison->after,
                                  .after = buf_bytes(&comparison->last_key),
                                  .has_after = comparison->is_started};
    enum err_code code = client_query_history(client, &query, &result, err);
    if (code != ERR_OK)
        return code;
    if (comparison->after == 0)
        comparison->after = result.newest;
    for (size_t i = 0; i < result.count; i++)
        change_list_add(ret, &result.differences[i], comparison->before, comparison->after);
    if (result.count)
        buf_assign(&comparison->last_key, result.differences[result.count - 1].key);
    comparison->is_started = true;
    comparison->is_done = !result.more || result.count == 0;
    return ERR_OK;
}

void comparison_release(struct comparison *comparison)
{
    buf_release(&comparison->last_key);
}

enum err_code reader_compare(struct client *client, struct history_scope scope, kv_rev before,
                             kv_rev after, struct change_list *ret, struct err *err)
{
    struct comparison comparison = {
        .scope = scope, .before = before, .after = after, .is_known = true};
    enum err_code code = ERR_OK;
    while (code == ERR_OK && !comparison.is_done)
        code = reader_compare_page(client, &comparison, ret, err);
    comparison_release(&comparison);
    return code;
}

enum err_code reader_content(struct client *client, struct bytes key, kv_rev revision,
                             struct buf *ret, struct err *err)
{
    struct socket_response response;
    struct socket_request request = {
        .kind = SOCKET_RANGE, .range = {.key = key, .revision = revision, .serializable = true}};
    enum err_code code = client_call(client, &request, &response, err);
    buf_clear(ret);
    if (code == ERR_OK && response.result.range.count)
        buf_append(ret, response.result.range.items[0].value);
    return code;
}

enum err_code reader_note(struct client *client, kv_rev revision, const struct kv_item **ret,
                          struct err *err)
{
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_RANGE,
                                     .range = {.key = BYTES_LITERAL(KV_NOTE_KEY),
                                               .revision = revision,
                                               .serializable = true,
                                               .want_times = true}};
    enum err_code code = client_call(client, &request, &response, err);
    *ret = !code && response.result.range.count ? response.result.range.items : NULL;
    return code;
}

enum err_code reader_find_file(struct client *client, struct bytes key, kv_rev revision,
                               struct history_state *ret, struct err *err)
{
    struct history_result result;
    struct history_query query = {.kind = HISTORY_DIFF,
                                  .scope = {HISTORY_FILE, key},
                                  .serializable = true,
                                  .other = revision};
    enum err_code code = client_query_history(client, &query, &result, err);
    *ret = !code && result.count ? result.differences[0].after : (struct history_state){0};
    return code;
}

enum err_code reader_find_last_file(struct client *client, struct bytes key, kv_rev *ret_revision,
                                    struct history_state *ret, struct err *err)
{
    struct history_result result;
    struct history_query query = {
        .kind = HISTORY_LOG, .scope = {HISTORY_FILE, key}, .serializable = true, .limit = 1};
    enum err_code code = reader_find_file(client, key, 0, ret, err);
    if (code || ret->exists)
        return code;
    if ((code = client_query_history(client, &query, &result, err)) != ERR_OK || !result.count)
        return code;
    *ret_revision = result.points[0].revision - 1;
    return reader_find_file(client, key, *ret_revision, ret, err);
}

/* Looks for the key area + key, or with is_below for any key below it. */
static enum err_code has_key(struct client *client, const char *area, struct bytes key,
                             bool is_below, kv_rev revision, bool *ret, struct err *err)
{
    struct buf begin = {0}, end = {0};
    buf_append(&begin, bytes_of_text(area));
    buf_append(&begin, key);
    if (is_below) {
        buf_append_u8(&begin, '/');
        kv_prefix_end(&end, buf_bytes(&begin));
    }
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_RANGE,
                                     .range = {.key = buf_bytes(&begin),
                                               .range_end = buf_bytes(&end),
                                               .revision = revision,
                                               .serializable = revision != 0,
                                               .limit = 1,
                                               .keys_only = true,
                                               .any_total = true}};
    enum err_code code = client_call(client, &request, &response, err);
    *ret = code == ERR_OK && response.result.range.count > 0;
    buf_release(&begin);
    buf_release(&end);
    return code;
}

/* A file or folder can exist as a key, as a folder's record or as a file's record (proto/meta.h),
 * or only through such keys below it. So each of the three areas is searched twice. */
enum err_code reader_exists(struct client *client, struct history_scope scope, kv_rev revision,
                            bool *ret, struct err *err)
{
    static const char *const areas[] = {"", KV_DIR_PREFIX, KV_META_PREFIX};
    enum err_code code = ERR_OK;
    *ret = scope.key.size == 0; /* the root */
    for (size_t i = 0; i < 2 * ARRAY_COUNT(areas) && code == ERR_OK && !*ret; i++)
        code = has_key(client, areas[i / 2], scope.key, i % 2, revision, ret, err);
    return code;
}

enum err_code reader_has_existed(struct client *client, struct history_scope scope, bool is_local,
                                 bool *ret, struct err *err)
{
    struct history_result result;
    struct history_query query = {
        .kind = HISTORY_LOG, .scope = scope, .serializable = is_local, .limit = 1};
    enum err_code code = client_query_history(client, &query, &result, err);
    /* The member's search is bounded. If it has stopped early (next), a change may still exist. */
    *ret = code == ERR_OK && (result.count || result.next);
    return code || *ret ? code : reader_exists(client, scope, result.newest, ret, err);
}
