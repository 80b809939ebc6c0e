#include "cluster/command/arguments/mount_path.h"

#include <stdlib.h>

#include "cluster/command/cmd.h"
#include "cluster/command/arguments/location.h"
#include "proto/base/mem.h"
#include "proto/base/mount_table.h"

static char *absolute_path(const char *text, const struct location *root)
{
    const char *home = getenv("HOME");
    if (text[0] == '~' && (text[1] == '/' || !text[1]) && home)
        return mem_xformat("%s%s", home, text + 1);
    return text[0] == '/' ? mem_xstrdup(text) : mem_xformat("%s/%s", root->mountpoint, text);
}

bool mount_path_find_key(const struct client *client, struct bytes typed, struct buf *ret)
{
    struct location root = {0}, found = {0};
    struct err ignored;
    if (memchr(typed.data, 0, typed.size) || !location_of_socket(client->path, &root))
        return false;
    char *text = bytes_to_text(typed), *path = absolute_path(text, &root);
    /* The path must lie in the mount of this member, and not in another concordfs. */
    bool is_found = location_of_path(path, &found, &ignored) == ERR_OK && found.whole &&
                    strcmp(found.whole, root.whole) == 0;
    buf_assign(ret, buf_bytes(&found.key));
    if (ret->size && ret->data[ret->size - 1] != '/' && typed.data[typed.size - 1] == '/')
        buf_append_u8(ret, '/');
    free(text);
    free(path);
    location_release(&root);
    location_release(&found);
    return is_found;
}

/* Returns the mount point of a member with which key begins, or NULL. The caller frees it. */
static char *find_mountpoint(struct bytes key)
{
    struct mount_table mounts;
    if (!bytes_starts_with(key, BYTES_LITERAL("/")) || !mount_table_read(&mounts))
        return NULL;
    char *path = bytes_to_text(key);
    const struct mount_entry *mount = mount_table_find(&mounts, path);
    char *mountpoint = mount && mount->prefix ? mem_xstrdup(mount->mountpoint) : NULL;
    free(path);
    mount_table_release(&mounts);
    return mountpoint;
}

bool mount_path_is_possible(struct bytes key)
{
    char *mountpoint = find_mountpoint(key);
    bool is_possible = mountpoint != NULL;
    free(mountpoint);
    return is_possible;
}

/* Returns true if key is a path in the mount of client's member. ret then names the other key. */
static bool describe_slip(const struct client *client, struct bytes key, struct err *ret)
{
    struct buf meant = {0};
    /* With prefix=/app/ on /app, paths and keys are the same. */
    bool is_slip = mount_path_is_possible(key) && mount_path_find_key(client, key, &meant) &&
                   !bytes_equal(key, buf_bytes(&meant));
    if (is_slip)
        err_set(ret, ERR_INVALID,
                "\"%.*s\" is taken as a key, not as a path in the mount; did you mean \"%.*s\"?",
                (int)key.size, (const char *)key.data, (int)meant.size,
                meant.size ? (const char *)meant.data : "");
    buf_release(&meant);
    return is_slip;
}

bool mount_path_warn(const struct client *client, const char *command, struct bytes key)
{
    struct err slip = {0};
    bool is_slip = describe_slip(client, key, &slip);
    if (is_slip)
        cmd_warn(command, "%s", slip.text);
    return is_slip;
}

enum err_code mount_path_check(struct client *client, const char *command, struct bytes key,
                               struct err *err)
{
    struct err slip = {0};
    char *folder = describe_slip(client, key, &slip) ? find_mountpoint(key) : NULL;
    if (!folder)
        return ERR_OK;
    bool exists = false;
    enum err_code code = client_has_entries(
        client, (struct history_scope){HISTORY_TREE, bytes_of_text(folder)}, &exists, err);
    if (!code && exists)
        cmd_warn(command, "%s", slip.text);
    else if (!code)
        code = err_set(err, ERR_INVALID, "%s If not, first create the key's folder \"%s\"",
                       slip.text, folder);
    free(folder);
    return code;
}
