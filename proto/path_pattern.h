/* The shell patterns of "publish --exclude" and of the sync rules.
 *
 * A pattern without a '/' matches a name at any depth, any other a path from the top of the tree.
 * A final '/' restricts it to folders. Paths are relative. Pure.
 */
#ifndef PROTO_PATH_PATTERN_H
#define PROTO_PATH_PATTERN_H

#include <stdbool.h>
#include <stddef.h>

struct path_pattern {
    char *glob;    /* without a leading "./" or "/", and without a final '/' */
    char *literal; /* a part of glob that each match contains */
    bool is_anchored, needs_folder;
};

void path_pattern_init(struct path_pattern *pattern, const char *text);
void path_pattern_release(struct path_pattern *pattern);
/* Returns true if pattern matches path itself. */
bool path_pattern_matches(const struct path_pattern *pattern, const char *path, bool is_folder);

#endif
