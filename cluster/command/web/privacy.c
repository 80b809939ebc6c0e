#include "cluster/command/web/privacy.h"

#include <sys/stat.h>

#include "cluster/command/history/reader.h"

/* Returns true if the mode has bit, or by_default without a stored mode. Any access ACL counts as a
 * restriction. */
static bool allows(const struct meta *meta, unsigned bit, bool by_default)
{
    for (size_t i = 0; i < meta->xattr_count; i++)
        if (bytes_equal(meta->xattrs[i].name, BYTES_LITERAL("system.posix_acl_access")))
            return false;
    return meta->has_mode ? meta->mode & bit : by_default;
}

/* The status has each of these lines only if its setting keeps other users out. After an error,
 * everything without a mode counts as private. */
static enum err_code learn_default(struct privacy *privacy, struct err *err)
{
    const struct status_report *status;
    enum err_code code = client_read_status(privacy->client, &status, err);
    privacy->is_known = true;
    privacy->has_private_keys = code || status_report_find(status, STATUS_CLIENT_KEYS) ||
                                status_report_find(status, STATUS_FMASK);
    privacy->has_private_folders = code || status_report_find(status, STATUS_DMASK);
    return code;
}

/* Clears *is_public unless all users can enter folder at revision (0: the newest). */
static enum err_code check_folder(const struct privacy *privacy, struct bytes folder,
                                  kv_rev revision, bool *is_public, struct err *err)
{
    struct buf key = {0};
    struct arena arena = {0};
    struct meta meta;
    meta_directory_key(&key, folder);
    struct socket_response response;
    struct socket_request request = {
        .kind = SOCKET_RANGE,
        .range = {.key = buf_bytes(&key), .revision = revision, .serializable = true}};
    enum err_code code = client_call(privacy->client, &request, &response, err);
    if (code || !response.result.range.count ||
        meta_decode(response.result.range.items[0].value, &arena, &meta) != ERR_OK)
        meta = (struct meta){0};
    *is_public &= allows(&meta, S_IXOTH, !privacy->has_private_folders);
    arena_release(&arena);
    buf_release(&key);
    return code;
}

/* As check_folder, for all folders above key. */
static enum err_code check_folders(const struct privacy *privacy, struct bytes key, kv_rev revision,
                                   bool *is_public, struct err *err)
{
    enum err_code code = ERR_OK;
    for (size_t size = 0; size < key.size && !code && *is_public; size++)
        if (key.data[size] == '/')
            code = check_folder(privacy, bytes_of(key.data, size), revision, is_public, err);
    return code;
}

/* Advances *revision to the last one before the file at key changed again. Leaves it as it is if
 * one page of the log does not reach back that far. */
static enum err_code find_end_of_version(struct client *client, struct bytes key, kv_rev *revision,
                                         struct err *err)
{
    struct history_query query = {
        .kind = HISTORY_LOG, .scope = {HISTORY_FILE, key}, .serializable = true};
    struct history_result log;
    enum err_code code = client_query_history(client, &query, &log, err);
    if (code)
        return code;
    size_t later = 0;
    while (later < log.count && log.points[later].revision > *revision)
        later++;
    if (later < log.count || !log.next)
        *revision = later ? log.points[later - 1].revision - 1 : log.newest;
    return ERR_OK;
}

/* As check_folders, but they may instead be open at the end of the version that key has at
 * revision. */
static enum err_code check_folders_of_version(const struct privacy *privacy, struct bytes key,
                                              kv_rev revision, bool *is_public, struct err *err)
{
    kv_rev end = revision;
    enum err_code code = check_folders(privacy, key, revision, is_public, err);
    if (code || *is_public || !revision || kv_is_pin(revision))
        return code;
    code = find_end_of_version(privacy->client, key, &end, err);
    *is_public = !code && end > revision;
    return code ? code : check_folders(privacy, key, end, is_public, err);
}

enum err_code privacy_check(struct privacy *privacy, struct bytes key, kv_rev revision,
                            const struct history_state *state, bool *is_public, struct err *err)
{
    struct history_state now = {0};
    kv_rev last = 0; /* the last revision that has the file if it was deleted; 0: the newest */
    if (!state->exists || !*is_public)
        return ERR_OK;
    enum err_code code = privacy->is_known ? ERR_OK : learn_default(privacy, err);
    if (!code)
        code = reader_find_last_file(privacy->client, key, &last, &now, err);
    *is_public = allows(&state->meta, S_IROTH, !privacy->has_private_keys) &&
                 (!now.exists || allows(&now.meta, S_IROTH, !privacy->has_private_keys));
    if (!code)
        code = check_folders(privacy, key, last, is_public, err);
    if (!code && *is_public)
        code = check_folders_of_version(privacy, key, revision, is_public, err);
    return code;
}
