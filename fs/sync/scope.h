/* The PATH operands of "concordfs sync", which limit what it writes. Pure. */
#ifndef FS_SYNC_SCOPE_H
#define FS_SYNC_SCOPE_H

#include "fs/sync/file_set.h"

/* Zeroed memory is the whole directory. */
struct scope {
    struct scope_path {
        char *path;     /* valid as in file_set.h */
        bool is_folder; /* it was given with a final '/', and may be absent */
    } * paths;
    size_t count;
};

/* Adds an operand as people type it: "f", "./f", "d/", or absolute within directory. INVALID. */
enum err_code scope_add(struct scope *scope, const char *directory, const char *operand,
                        struct err *err) MUST_USE;
void scope_release(struct scope *scope);

/* Returns true if path is one of the operands, or lies below one. An empty scope contains every
 * path. */
bool scope_contains(const struct scope *scope, const char *path);
/* Returns true if the scope contains path, or something below it. */
bool scope_overlaps(const struct scope *scope, const char *path);
/* Returns true if path itself was given, and not as a folder. */
bool scope_names(const struct scope *scope, const char *path);
/* Returns the entries within the scope, and their parents. CONFLICT: a named file is absent, or
 * is a folder. */
enum err_code scope_select(const struct scope *scope, struct file_set *files, struct file_set **ret,
                           struct err *err) MUST_USE;

#endif
