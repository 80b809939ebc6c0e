#include "proto/path_pattern.h"

#include <fnmatch.h>
#include <stdlib.h>

#include "proto/base/bytes.h"

/* Returns the longest run of ordinary characters before the first bracket or backslash. */
static struct bytes find_literal(const char *glob)
{
    struct bytes longest = BYTES_EMPTY;
    for (;; glob++) {
        size_t size = strcspn(glob, "*?[\\");
        if (size > longest.size)
            longest = bytes_of(glob, size);
        glob += size;
        if (*glob != '*' && *glob != '?')
            return longest;
    }
}

void path_pattern_init(struct path_pattern *pattern, const char *text)
{
    struct bytes glob = bytes_of_text(text);
    pattern->needs_folder = glob.size && text[glob.size - 1] == '/';
    glob.size -= pattern->needs_folder;
    pattern->is_anchored = memchr(text, '/', glob.size) != NULL;
    size_t skipped = bytes_starts_with(glob, BYTES_LITERAL("./")) ? 2 : text[0] == '/';
    pattern->glob = bytes_to_text(bytes_skip(glob, skipped));
    pattern->literal = bytes_to_text(find_literal(pattern->glob));
}

void path_pattern_release(struct path_pattern *pattern)
{
    free(pattern->glob);
    free(pattern->literal);
    *pattern = (struct path_pattern){0};
}

bool path_pattern_matches(const struct path_pattern *pattern, const char *path, bool is_folder)
{
    if (pattern->needs_folder && !is_folder)
        return false;
    /* Most patterns fail here, at a fraction of the cost of fnmatch. */
    if (!strstr(path, pattern->literal))
        return false;
    const char *slash = pattern->is_anchored ? NULL : strrchr(path, '/');
    return fnmatch(pattern->glob, slash ? slash + 1 : path, FNM_PATHNAME) == 0;
}
