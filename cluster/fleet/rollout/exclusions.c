#include "cluster/fleet/rollout/exclusions.h"

#include <stdlib.h>

#include "proto/layout.h"
#include "proto/path_pattern.h"

static bool pattern_matches(const char *text, const char *path, bool is_directory)
{
    struct path_pattern pattern;
    path_pattern_init(&pattern, text);
    bool matches = path_pattern_matches(&pattern, path, is_directory);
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
    char *text = bytes_to_text(exclusions_path_of_key(top, found->key, &space)), *slash;
    bool matches = text[0] && exclusions_match_path(exclusions, text, found->is_directory);
    while (!matches && (slash = strrchr(text, '/'))) {
        *slash = '\0';
        matches = exclusions_match_path(exclusions, text, true);
    }
    free(text);
    buf_release(&space);
    return matches;
}
