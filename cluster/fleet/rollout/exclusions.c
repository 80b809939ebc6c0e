#include "cluster/fleet/rollout/exclusions.h"

#include <fnmatch.h>
#include <stdlib.h>

#include "proto/layout.h"
#include "proto/path_pattern.h"

#define ANY_FOLDERS "**/"

static const char *next_name(const char *path)
{
    const char *slash = strchr(path, '/');
    return slash ? slash + 1 : NULL;
}

static bool first_name_matches(const char *glob, const char *path)
{
    char *wanted = bytes_to_text(bytes_of(glob, strcspn(glob, "/")));
    char *name = bytes_to_text(bytes_of(path, strcspn(path, "/")));
    bool matches = fnmatch(wanted, name, 0) == 0;
    free(wanted);
    free(name);
    return matches;
}

/* Lets two stars before a slash stand for any number of folders. After a mismatch, only the last
 * pair of stars takes one more folder, so the number of comparisons is at most the depth of glob
 * times that of path. This is not in path_pattern.h, because the sync clients of all releases must
 * read their rules alike. */
static bool matches_at_any_depth(const char *glob, const char *path)
{
    const char *retry_glob = NULL, *retry_path = NULL;
    while (path) {
        if (glob && strncmp(glob, ANY_FOLDERS, strlen(ANY_FOLDERS)) == 0) {
            glob = retry_glob = next_name(glob);
            retry_path = path;
        } else if (glob && first_name_matches(glob, path)) {
            glob = next_name(glob);
            path = next_name(path);
        } else if (retry_glob) {
            glob = retry_glob;
            path = retry_path = next_name(retry_path);
        } else {
            return false;
        }
    }
    return !glob;
}

static bool pattern_matches(const char *text, const char *path, bool is_directory)
{
    struct path_pattern pattern;
    path_pattern_init(&pattern, text);
    bool matches = path_pattern_matches(&pattern, path, is_directory);
    if (!matches && (is_directory || !pattern.needs_folder) && strstr(pattern.glob, ANY_FOLDERS))
        matches = matches_at_any_depth(pattern.glob, path);
    path_pattern_release(&pattern);
    return matches;
}

bool exclusions_match_path(const struct exclusions *exclusions, const char *path, bool is_directory)
{
    for (size_t i = 0; i < exclusions->count; i++)
        if (pattern_matches(exclusions->patterns[i], path, is_directory))
            return true;
    return false;
}

bool exclusions_cover_path(const struct exclusions *exclusions, const char *path, bool is_directory)
{
    char *text = bytes_to_text(bytes_of_text(path)), *slash;
    bool matches = text[0] && exclusions_match_path(exclusions, text, is_directory);
    while (!matches && (slash = strrchr(text, '/'))) {
        *slash = '\0';
        matches = exclusions_match_path(exclusions, text, true);
    }
    free(text);
    return matches;
}

void exclusions_top_path(const struct exclusions_top *top, struct buf *ret)
{
    struct history_scope root = history_scope_of_directory(top->prefix);
    if (!history_scope_equal(&top->scope, &root) &&
        layout_path_of_key(top->prefix, top->scope.key, ret))
        buf_append_u8(ret, '/');
}

struct bytes exclusions_path_of_key(const struct exclusions_top *top, struct bytes key,
                                    struct buf *space)
{
    /* The folder's path is built only for its length, which is then cut from the path of key. */
    buf_clear(space);
    exclusions_top_path(top, space);
    size_t skipped = space->size;
    buf_clear(space);
    if (bytes_equal(key, top->scope.key) || !layout_path_of_key(top->prefix, key, space) ||
        space->size < skipped)
        return BYTES_EMPTY;
    return bytes_skip(buf_bytes(space), skipped);
}

bool exclusions_match(const struct exclusions *exclusions, const struct exclusions_top *top,
                      const struct history_difference *found)
{
    struct buf space = {0};
    char *text = bytes_to_text(exclusions_path_of_key(top, found->key, &space));
    bool matches = exclusions_cover_path(exclusions, text, found->is_directory);
    free(text);
    buf_release(&space);
    return matches;
}
