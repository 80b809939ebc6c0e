#include "fs/sync/removals.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "proto/base/mem.h"

#define NAMES_MAX 20

static bool has_local_cause(const struct tree_origin *before, const struct tree_origin *after)
{
    return before->setup != after->setup || file_digest_equal(&before->source, &after->source);
}

/* The installer keeps mount points, and files that were there before a failed or undone change. */
static bool has_stayed(const char *directory, const char *path)
{
    struct stat found;
    char *name = mem_xformat("%s/%s", directory, path);
    bool exists = lstat(name, &found) == 0;
    free(name);
    return exists;
}

void removals_log(const struct accepted_tree *before, const struct accepted_tree *after,
                  const char *directory, const struct scope *scope,
                  void (*say)(void *context, enum log_level level, const char *line), void *context)
{
    bool is_local = has_local_cause(&before->origin, &after->origin);
    enum log_level level = is_local ? LOG_LEVEL_WARNING : LOG_LEVEL_INFO;
    struct file_set_diff diff = {.from = before->files, .to = after->files};
    char line[ERR_TEXT_SIZE];
    size_t count = 0;
    while (file_set_diff_next(&diff)) {
        bool is_removed = !diff.after && diff.before->kind != FILE_FOLDER &&
                          scope_contains(scope, diff.before->path) &&
                          !has_stayed(directory, diff.before->path);
        if (!is_removed || ++count > NAMES_MAX)
            continue;
        snprintf(line, sizeof line, "removed \"%s\"", diff.before->path);
        say(context, level, line);
    }
    if (count > NAMES_MAX) {
        snprintf(line, sizeof line, "removed %zu more", count - NAMES_MAX);
        say(context, level, line);
    }
    if (count && is_local)
        say(context, level,
            "warning: the present options and renderer no longer produce what was removed; to keep "
            "the files of several commands, give each its own --data");
}
