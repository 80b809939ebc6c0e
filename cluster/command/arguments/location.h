/* Maps a path that a user has typed to keys, and keys back to paths for output.
 *
 * A path need not exist, and neither need the working directory. Symbolic links are followed,
 * except for a last component inside a mount: that link is itself a file with a history.
 */
#ifndef CLUSTER_COMMAND_LOCATION_H
#define CLUSTER_COMMAND_LOCATION_H

#include "proto/history.h"

/* Zeroed memory may be released. */
struct location {
    struct history_scope scope; /* what the path names */
    struct buf key;             /* the memory of scope.key */
    /* The others are NULL if the user has typed a key. */
    char *path;       /* absolute, without symbolic links */
    char *mountpoint; /* of the mount that contains path */
    char *root;       /* what is mounted there, as a path in the filesystem; "" for all of it */
    char *prefix;     /* of the filesystem's keys */
    char *whole;      /* a mount point of the whole filesystem, for client_open; may be NULL */
    char *directory;  /* the working directory; may be NULL */
};

/* Errors: NOT_FOUND path is in no mount; INVALID it is in .snapshot or .fs, or no key has this
 * name; IO a mount is frozen. */
enum err_code location_of_path(const char *path, struct location *ret, struct err *err) MUST_USE;
void location_of_key(struct bytes key, struct location *ret);
/* Finds the root of the mount of the member that has this socket. Returns false if none is visible.
 */
bool location_of_socket(const char *socket, struct location *ret);
void location_release(struct location *location);

/* Returns the absolute path of key, which the caller frees; NULL if the mount does not show it. */
char *location_absolute_path(const struct location *location, struct bytes key);
/* Appends a path to key that is valid in the working directory: a relative one if that is in the
 * mount or above it (but not "/"), otherwise an absolute one. A key outside the mount is appended
 * as it is. */
void location_append_path(const struct location *location, struct bytes key, struct buf *ret);
/* Appends the name of key in a patch, which is relative and has no "..". It begins at the working
 * directory if that contains the location, and otherwise at the mount point. */
void location_append_patch_path(const struct location *location, struct bytes key, struct buf *ret);

#endif
