/* Comparisons of paths that need not exist yet. Any thread. */
#ifndef CLUSTER_PATH_H
#define CLUSTER_PATH_H

#include <stdbool.h>

/* Returns true if path is folder or lies below it, after symbolic links in both are resolved. */
bool path_is_within(const char *path, const char *folder);
/* Returns true if both paths name the same place. */
bool path_is_same(const char *one, const char *other);

#endif
