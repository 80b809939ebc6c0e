#include "cluster/command/web/typed_path.h"

#include <stdlib.h>

#include "cluster/command/location.h"
#include "cluster/command/history/reader.h"
#include "cluster/command/revision_argument.h"
#include "cluster/command/terminal.h"
#include "proto/base/mem.h"

/* Returns true if key exists or may have existed. After an error it returns true as well, and
 * leaves it to the request for that key to report the error. */
static bool is_known(struct client *client, struct bytes key)
{
    struct err ignored;
    bool has_existed = false;
    return reader_has_existed(client, revision_argument_scope(key), true, &has_existed, &ignored) ||
           has_existed;
}

static char *absolute_path(const char *text, const struct location *root)
{
    const char *home = getenv("HOME");
    if (text[0] == '~' && (text[1] == '/' || !text[1]) && home)
        return mem_xformat("%s%s", home, text + 1);
    return text[0] == '/' ? mem_xstrdup(text) : mem_xformat("%s/%s", root->mountpoint, text);
}

/* Replaces ret by the key of a path in the member's mount. Returns false if it is no such path. */
static bool find_in_mount(const struct client *client, struct bytes typed, struct buf *ret)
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

bool typed_path_find_key(struct client *client, struct bytes text, struct buf *ret)
{
    struct buf plain = {0}, key = {0};
    if (text.size == 0 || is_known(client, text)) {
        buf_append(ret, text);
        return true;
    }
    /* The text is no key as it is. It may have been copied with its \xHH escapes, or be a path. */
    terminal_unescape(text, &plain);
    buf_assign(&key, buf_bytes(&plain));
    bool is_found =
        (plain.size < text.size && is_known(client, buf_bytes(&key))) ||
        (find_in_mount(client, buf_bytes(&plain), &key) && is_known(client, buf_bytes(&key)));
    buf_append(ret, is_found ? buf_bytes(&key) : text);
    buf_release(&plain);
    buf_release(&key);
    return is_found;
}
