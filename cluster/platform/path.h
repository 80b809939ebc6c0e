/* Comparisons of paths that need not exist yet. Any thread. */
#ifndef CLUSTER_PATH_H
#define CLUSTER_PATH_H

#include <stdbool.h>

/* Works as realpath, but the last components may be missing, and the root is the empty string. The
 * caller frees the result; it is NULL if path is relative and the working directory cannot be
 * resolved. */
char *path_resolve(const char *path);
/* Puts the working directory before a relative path. The caller frees the result, which is NULL if
 * path is. */
char *path_absolute(const char *path);
/* Returns an absolute path for storing. The part up to the last ".." is resolved, because a folder
 * that the path leaves again may be removed. The rest keeps its symbolic links. The caller frees
 * the result; NULL: see errno. */
char *path_keep_links(const char *path);
/* Returns true if path is folder or lies below it, after symbolic links in both are resolved. */
bool path_is_within(const char *path, const char *folder);
/* Returns true if both paths name the same place. */
bool path_is_same(const char *one, const char *other);

#endif
