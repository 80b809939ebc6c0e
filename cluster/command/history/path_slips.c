#include "cluster/command/history/path_slips.h"

#include "cluster/command/arguments/mount_path.h"

int path_slips_check(const struct invocation *invocation, char *const *paths, int count)
{
    bool are_keys = invocation->data || invocation->join;
    for (int i = 0; i < count; i++) {
        if (are_keys && !paths[i][0])
            return cmd_usage(invocation->command, "PATH is empty; for all files, write \"/\"");
        if (!are_keys && strstr(paths[i], "//"))
            return cmd_usage(invocation->command,
                             "a name may be missing in \"%s\"; if not, write one slash", paths[i]);
    }
    return CMD_OK;
}

/* Returns key up to the end of its last component that is empty, "." or "..", or else nothing. */
static struct bytes find_odd_folder(struct bytes key)
{
    struct bytes folder = BYTES_EMPTY;
    for (size_t start = 0, end = 0; end <= key.size; end++) {
        if (end < key.size && key.data[end] != '/')
            continue;
        /* The prefixes of ".." are "", "." and "..". The empty name before a leading '/' is
         * normal. */
        if (end && bytes_starts_with(BYTES_LITERAL(".."), bytes_of(key.data + start, end - start)))
            folder = bytes_of(key.data, end);
        start = end + 1;
    }
    return folder;
}

int path_slips_check_key(struct invocation *invocation)
{
    const struct location *location = &invocation->location;
    struct history_scope odd = {HISTORY_TREE, find_odd_folder(location->scope.key)};
    struct err err = {0};
    bool exists = false;
    if (location->path)
        return CMD_OK;
    enum err_code code =
        mount_path_check(&invocation->client, invocation->command, buf_bytes(&location->key), &err);
    if (code || !odd.key.size)
        return code ? cmd_fail_reading(invocation->command, code, &err) : CMD_OK;
    code = client_has_entries(&invocation->client, odd, &exists, &err);
    if (code == ERR_DENIED) /* the folder is above the prefix of the credential */
        code = client_has_entries(&invocation->client, location->scope, &exists, &err);
    if (code)
        return cmd_fail_reading(invocation->command, code, &err);
    invocation_warn(invocation, buf_bytes(&location->key),
                    exists ? "is a key, in which \"//\", \".\" and \"..\" are folders of their own"
                           : "is a key, in which \"//\", \".\" or \"..\" would make a folder of "
                             "its own; write it without them");
    return exists ? CMD_OK : CMD_FAILED;
}
