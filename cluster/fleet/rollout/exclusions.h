/* The paths that "publish --exclude" leaves alone, for the command and for the leader's rollback.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_EXCLUSIONS_H
#define CLUSTER_FLEET_ROLLOUT_EXCLUSIONS_H

#include "proto/history.h"

/* Shell patterns. A pattern without a '/' matches a name at any depth. Any other pattern matches a
 * path from the top of the tree. A final '/' restricts a pattern to folders. As in git, a name that
 * is only two stars matches any number of folders. */
struct exclusions {
    const char **patterns;
    size_t count;
};

/* Returns true if a pattern matches the relative path itself. */
bool exclusions_match_path(const struct exclusions *exclusions, const char *path,
                           bool is_directory);
/* Returns true if a pattern matches the relative path, or a folder above it. */
bool exclusions_cover_path(const struct exclusions *exclusions, const char *path,
                           bool is_directory);

/* The folder of the cluster at the top of the tree. */
struct exclusions_top {
    struct history_scope scope;
    struct bytes prefix; /* of a mount that shows it, which decides how names are spelled */
};

/* Appends the folder's path in the mount: nothing, or a path with a final '/'. */
void exclusions_top_path(const struct exclusions_top *top, struct buf *ret);
/* Returns the path of key below the folder. It borrows from space, which it replaces. */
struct bytes exclusions_path_of_key(const struct exclusions_top *top, struct bytes key,
                                    struct buf *space);
/* Returns true if a pattern matches the file or folder, or a folder between it and top. */
bool exclusions_match(const struct exclusions *exclusions, const struct exclusions_top *top,
                      const struct history_difference *found);

#endif
