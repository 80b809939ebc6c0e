#include "cluster/command/keys/file_locks.h"

#include "proto/base/limits.h"
#include "proto/companion.h"
#include "proto/history_edit.h"

/* Finds whether there is a key in locks. key is the file that they belong to, if it is only one. */
static enum err_code find_locks(struct client *client, struct bytes key, struct kv_range locks,
                                bool *ret, struct err *err)
{
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_RANGE, .range = locks, .subject = key};
    request.range.count_only = true;
    enum err_code code = client_call(client, &request, &response, err);
    *ret = code == ERR_OK && response.result.range.total > 0;
    return code;
}

enum err_code file_locks_exist(struct client *client, bool *ret, struct err *err)
{
    struct buf end = {0};
    struct bytes prefix = BYTES_LITERAL(KV_LOCK_PREFIX);
    kv_prefix_end(&end, prefix);
    struct kv_range all = {.key = prefix, .range_end = buf_bytes(&end)};
    enum err_code code = find_locks(client, BYTES_EMPTY, all, ret, err);
    buf_release(&end);
    return code;
}

enum err_code file_locks_rule_out(struct client *client, const struct bytes *keys, size_t count,
                                  bool *may_be_locked, struct err *err)
{
    struct buf paths = {0};
    struct history_result result = {.answer_count = 1};
    enum err_code code = ERR_OK;
    for (size_t done = 0; done < count && !code && result.answer_count;) {
        size_t end = done;
        buf_clear(&paths);
        while (end < count && end - done < HISTORY_PAGE_MAX && paths.size < CLIENT_CHUNK_BYTES)
            history_edit_append(&(struct history_edit){.key = keys[end++]}, &paths);
        struct history_query query = {.kind = HISTORY_LOCKS, .edits = buf_bytes(&paths)};
        code = client_query_history(client, &query, &result, err);
        for (size_t i = 0; !code && i < result.answer_count && done < end; i++)
            may_be_locked[done++] &= result.answers[i].size > 0;
    }
    buf_release(&paths);
    return code == ERR_INVALID || code == ERR_DENIED ? ERR_OK : code;
}

/* Sets *ret to the id of the file at key, or to 0 if there is none. */
static enum err_code find_file_id(struct client *client, struct bytes key, uint64_t *ret,
                                  struct err *err)
{
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_RANGE,
                                     .range = {.key = key, .keys_only = true}};
    const struct kv_range_result *found = &response.result.range;
    enum err_code code = client_call(client, &request, &response, err);
    *ret = 0;
    if (code != ERR_OK || found->count == 0)
        return code;
    kv_rev created = found->items[0].create_revision;
    uint64_t cluster_id = response.cluster_id;
    struct buf record = {0};
    struct arena arena = {0};
    struct meta meta;
    meta_key(&record, key);
    request.range = (struct kv_range){.key = buf_bytes(&record)};
    code = client_call(client, &request, &response, err);
    bool counts = code == ERR_OK && found->count &&
                  meta_decode(found->items[0].value, &arena, &meta) == ERR_OK &&
                  meta_counts(&meta, found->items[0].mod_revision, created);
    *ret = meta_file_id(cluster_id, key, created, counts ? &meta : NULL);
    arena_release(&arena);
    buf_release(&record);
    return code;
}

enum err_code file_locks_protect(struct client *client, struct bytes key, const uint64_t *known_id,
                                 bool *ret, struct err *err)
{
    const struct bytes keys[] = {key, companion_stem(key)};
    struct arena arena = {0};
    enum err_code code = ERR_OK;
    *ret = false;
    for (size_t i = 0; i < ARRAY_COUNT(keys) && keys[i].size && !code && !*ret; i++) {
        uint64_t file_id;
        if (i == 0 && known_id)
            file_id = *known_id;
        else
            code = find_file_id(client, keys[i], &file_id, err);
        if (!code && file_id)
            code = find_locks(client, keys[i], kv_range_of_locks(file_id, &arena), ret, err);
    }
    arena_release(&arena);
    return code;
}
