#include "proto/base/link_target.h"

#include <stdlib.h>

#include "proto/base/bytes.h"

#define LINKS_FOLLOWED_MAX 40 /* as in Linux */

static void remove_last_name(struct buf *path)
{
    while (path->size && path->data[--path->size] != '/')
        continue;
}

/* If path names a link, replaces it by the path of the target. Returns false if that leaves the
 * tree. */
static bool resolve(struct link_reader reader, struct buf *path, int *followed_count)
{
    char *text = bytes_to_text(buf_bytes(path));
    char *target = *followed_count < LINKS_FOLLOWED_MAX ? reader.read(reader.context, text) : NULL;
    free(text);
    if (!target)
        return true;
    ++*followed_count;
    remove_last_name(path);
    bool is_inside = target[0] != '/';
    for (char *rest = target; is_inside && rest;) {
        const char *name = strsep(&rest, "/");
        if (strcmp(name, "..") == 0) {
            is_inside = path->size > 0;
            remove_last_name(path);
        } else if (name[0] && strcmp(name, ".") != 0) {
            buf_append_format(path, "%s%s", path->size ? "/" : "", name);
            is_inside = resolve(reader, path, followed_count);
        }
    }
    free(target);
    return is_inside;
}

bool link_target_is_outside(struct link_reader reader, const char *path)
{
    struct buf resolved = {0};
    buf_append(&resolved, bytes_of_text(path));
    bool is_inside = resolve(reader, &resolved, &(int){0});
    buf_release(&resolved);
    return !is_inside;
}
