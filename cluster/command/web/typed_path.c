#include "cluster/command/web/typed_path.h"

#include "cluster/command/history/reader.h"
#include "cluster/command/arguments/mount_path.h"
#include "cluster/command/arguments/revision_argument.h"
#include "cluster/command/output/terminal.h"

/* Returns true if key exists or may have existed. After an error it returns true as well, and
 * leaves it to the request for that key to report the error. */
static bool is_known(struct client *client, struct bytes key)
{
    struct err ignored;
    bool has_existed = false;
    return reader_has_existed(client, revision_argument_scope(key), true, &has_existed, &ignored) ||
           has_existed;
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
        (mount_path_find_key(client, buf_bytes(&plain), &key) && is_known(client, buf_bytes(&key)));
    buf_append(ret, is_found ? buf_bytes(&key) : text);
    buf_release(&plain);
    buf_release(&key);
    return is_found;
}
