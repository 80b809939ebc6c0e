/* Resolves symbolic links within a tree that need not be on a disk. Paths are relative to its root.
 * Pure. */
#ifndef PROTO_BASE_LINK_TARGET_H
#define PROTO_BASE_LINK_TARGET_H

#include <stdbool.h>

struct link_reader {
    /* Returns the target of path, which the caller frees, or NULL if path is no link. */
    char *(*read)(void *context, const char *path);
    void *context;
};

/* Returns true if the link at path is absolute or passes above the root, also by way of other
 * links. Names that the tree lacks count as folders, because a host may have them. */
bool link_target_is_outside(struct link_reader reader, const char *path);

#endif
