#include "fs/sync/scope.h"

#include <stdlib.h>

#include "proto/base/mem.h"

/* Returns a copy of path with a '/' before each name, and without names that are empty or ".". */
static char *normalize(const char *path)
{
    struct buf text = {0};
    while (*path) {
        size_t size = strcspn(path, "/");
        if (size > 1 || (size && path[0] != '.'))
            buf_append_format(&text, "/%.*s", (int)size, path);
        path += size + (path[size] == '/');
    }
    buf_append_u8(&text, '\0');
    return (char *)text.data;
}

enum err_code scope_add(struct scope *scope, const char *directory, const char *operand,
                        struct err *err)
{
    /* An absolute operand must begin with the directory. For a relative one, top is empty. */
    char *top = normalize(operand[0] == '/' ? directory : ""), *path = normalize(operand);
    const char *rest = file_path_is_within(path, top) ? path + strlen(top) : NULL;
    enum err_code code = ERR_OK;
    if (!rest) {
        code = err_set(err, ERR_INVALID, "path '%s' is outside '%s'", operand, directory);
    } else if (!rest[0]) {
        code = err_set(err, ERR_INVALID, "invalid path '%s': to sync all of '%s', give no path",
                       operand, directory);
    } else if (!file_path_is_valid(bytes_of_text(rest + 1))) {
        code = err_set(err, ERR_INVALID,
                       "invalid path '%s': it is too long, or contains '..' or a reserved name",
                       operand);
    } else {
        scope->paths = mem_xrealloc(scope->paths, (scope->count + 1) * sizeof *scope->paths);
        scope->paths[scope->count++] =
            (struct scope_path){mem_xstrdup(rest + 1), operand[strlen(operand) - 1] == '/'};
    }
    free(top);
    free(path);
    return code;
}

void scope_release(struct scope *scope)
{
    for (size_t i = 0; i < scope->count; i++)
        free(scope->paths[i].path);
    free(scope->paths);
    *scope = (struct scope){0};
}

bool scope_contains(const struct scope *scope, const char *path)
{
    for (size_t i = 0; i < scope->count; i++)
        if (file_path_is_within(path, scope->paths[i].path))
            return true;
    return !scope->count;
}

bool scope_overlaps(const struct scope *scope, const char *path)
{
    for (size_t i = 0; i < scope->count; i++)
        if (file_path_is_within(scope->paths[i].path, path))
            return true;
    return scope_contains(scope, path);
}

bool scope_names(const struct scope *scope, const char *path)
{
    for (size_t i = 0; i < scope->count; i++)
        if (!scope->paths[i].is_folder && strcmp(scope->paths[i].path, path) == 0)
            return true;
    return false;
}

/* Returns true if folder is above a given path that exists in files. */
static bool is_needed_parent(const struct scope *scope, const struct file_set *files,
                             const char *folder)
{
    for (size_t i = 0; i < scope->count; i++) {
        const char *given = scope->paths[i].path;
        if (file_path_is_within(given, folder) && file_set_find(files, given))
            return true;
    }
    return false;
}

static enum err_code require_file(const struct file_set *files, const char *path, struct err *err)
{
    const struct file_entry *entry = file_set_find(files, path);
    if (!entry)
        return err_set(err, ERR_CONFLICT, "'%s' is missing: a file given as PATH must exist", path);
    if (entry->kind == FILE_FOLDER)
        return err_set(err, ERR_CONFLICT, "'%s' is a folder: to sync it, give the PATH '%s/'", path,
                       path);
    return ERR_OK;
}

enum err_code scope_select(const struct scope *scope, struct file_set *files, struct file_set **ret,
                           struct err *err)
{
    struct file_edits edits = {0};
    for (size_t i = 0; i < scope->count; i++)
        if (!scope->paths[i].is_folder && require_file(files, scope->paths[i].path, err))
            return ERR_CONFLICT;
    for (size_t i = 0; scope->count && i < file_set_count(files); i++) {
        const char *path = file_set_at(files, i)->path;
        if (!scope_contains(scope, path) && !is_needed_parent(scope, files, path))
            file_edits_remove(&edits, path);
    }
    return file_set_edit(files, &edits, ret, err);
}
