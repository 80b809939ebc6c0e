/* Paths that keep leading to one folder, whatever later happens to the folder's own path: a mount
 * over it, a rename, a replaced symbolic link.
 *
 * An anchor holds the folder open. Its route, "/proc/self/fd/N", is used wherever a path is needed,
 * because LevelDB accepts only paths. Messages show the name instead of the route: err_set_errno
 * and err_set_path replace it, and anchor_show does so for other texts.
 *
 * Without /proc, as in a rescue shell's chroot, the route is the plain path. Any thread.
 */
#ifndef PROTO_ANCHOR_H
#define PROTO_ANCHOR_H

#include <limits.h>

#include "proto/base/list.h"

struct anchor {
    char *route; /* valid until anchor_close */
    char *name;  /* the path that was opened */
    int fd;      /* O_PATH */
    struct list link;
};

/* Opens the folder at path, which may begin with the route of another anchor. Returns NULL and sets
 * errno if that fails. */
struct anchor *anchor_open(const char *path);
/* Does the same for a copy of fd, which was opened at the path name. */
struct anchor *anchor_reopen(int fd, const char *name);
/* Closes the anchor, which may be NULL. Nothing may use its route any more. */
void anchor_close(struct anchor *anchor);

struct anchor_shown {
    char text[PATH_MAX];
};

/* Returns text with the route of each open anchor replaced by its name, truncated if necessary. */
struct anchor_shown anchor_show(const char *text);

#endif
