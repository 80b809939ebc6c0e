#include "proto/path_pattern.h"

#include <fnmatch.h>
#include <stdlib.h>

#include "proto/base/bytes.h"

void path_pattern_init(struct path_pattern *pattern, const char *text)
{
    struct bytes glob = bytes_of_text(text);
    pattern->needs_folder = glob.size && text[glob.size - 1] == '/';
    glob.size -= pattern->needs_folder;
    pattern->is_anchored = memchr(text, '/', glob.size) != NULL;
    size_t skipped = bytes_starts_with(glob, BYTES_LITERAL("./")) ? 2 : text[0] == '/';
    pattern->glob = bytes_to_text(bytes_skip(glob, skipped));
    pattern->literal_size = strcspn(pattern->glob, "*?[\\");
}

void path_pattern_release(struct path_pattern *pattern)
{
    free(pattern->glob);
    *pattern = (struct path_pattern){0};
}

bool path_pattern_matches(const struct path_pattern *pattern, const char *path, bool is_folder)
{
    if (pattern->needs_folder && !is_folder)
        return false;
    const char *slash = pattern->is_anchored ? NULL : strrchr(path, '/');
    const char *subject = slash ? slash + 1 : path;
    /* Most patterns fail at their beginning, where strncmp is several times faster. */
    return strncmp(pattern->glob, subject, pattern->literal_size) == 0 &&
           fnmatch(pattern->glob, subject, FNM_PATHNAME) == 0;
}
