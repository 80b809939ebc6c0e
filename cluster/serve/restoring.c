#include "cluster/serve/restoring.h"

#include <stdlib.h>

#include "cluster/platform/founding.h"
#include "cluster/platform/remains.h"
#include "cluster/start/opening.h"
#include "cluster/start/own_key.h"
#include "proto/base/mem.h"
#include "proto/level.h"

/* Creates the store and lets source fill it. opening_restore then takes the backend, and makes the
 * folder that of the new cluster's only member. */
static enum err_code fill(struct opening *opening, const struct restoring_source *source,
                          struct err *err)
{
    struct home *home = NULL;
    struct backend *backend = NULL;
    enum err_code code = home_leveldb_new(opening->options.folder->anchor->route, &home, err);
    if (!code)
        code = home_open(home, true, &backend, err);
    if (!code)
        code = source->fill(source->context, backend, err);
    if (!code)
        code = opening_restore(opening, home, backend, source->gap, err);
    else
        backend_close(backend);
    home_leveldb_free(home);
    return code;
}

/* The folder is marked before it is changed, and the mark is removed only after a success. Until
 * then, a start refuses to found an empty cluster there (founding.h), and another restore may clear
 * what this one has left. */
static enum err_code restore(struct datadir *folder, const struct restoring_source *source,
                             const char *name, struct err *err)
{
    struct opening *opening = mem_xzalloc(sizeof *opening);
    struct opening_options options = {.start.name = name,
                                      .folder = folder,
                                      .clock = clock_system(),
                                      .seed = rand_system_seed(),
                                      .level = LEVEL_KNOWN};
    struct own_key key;
    struct err ignored;
    enum err_code code = start_decide(&opening->start, &options.start, folder, err);
    if (!code && opening->start.kind != START_ALONE)
        code = err_set(err, ERR_EXISTS,
                       "\"%s\" has begun to join a cluster; name a new folder with --data",
                       folder->path);
    if (!code)
        code = founding_begin_restore(folder, err);
    if (!code)
        code = opening_begin(opening, &options, err);
    if (!code)
        code = datadir_clear_stores(folder, err);
    if (!code)
        code = own_key_open(&key, &opening->start, folder, err);
    if (!code)
        code = fill(opening, source, err);
    if (!code)
        founding_remove_marks(folder);
    if (code == ERR_CORRUPT || code == ERR_NO_SPACE)
        (void)!datadir_clear_stores(folder, &ignored);
    free(opening);
    return code;
}

/* If source is NULL, this only marks the folder as one with an unfinished restore. */
enum err_code restoring_run_from(const struct restoring_source *source, const char *data_path,
                                 const char *name, struct err *err)
{
    struct datadir folder = {.lock_fd = -1};
    enum err_code code = founding_check_place(data_path, err);
    if (!code)
        code = datadir_open(&folder, data_path, err);
    if (!code && folder.has_identity)
        code = err_set(err, ERR_EXISTS,
                       "\"%s\" has the data of member \"%s\". To replace that member, move the "
                       "contents of that folder away first. To keep it, name a new folder with "
                       "--data, here and at every start",
                       folder.path, folder.identity.name);
    if (!code)
        code = remains_check(&folder, err);
    if (!code)
        code = source ? restore(&folder, source, name, err) : founding_begin_restore(&folder, err);
    datadir_close(&folder);
    return code;
}

struct backup {
    FILE *file;
    struct archive_summary *summary;
};

static enum err_code read_backup(void *context, struct backend *backend, struct err *err)
{
    struct backup *backup = context;
    return archive_read(backup->file, backend, backup->summary, err);
}

enum err_code restoring_run(FILE *file, const char *data_path, const char *name, kv_rev gap,
                            struct archive_summary *ret, struct err *err)
{
    struct restoring_source source = {read_backup, &(struct backup){file, ret}, gap};
    return restoring_run_from(&source, data_path, name, err);
}

void restoring_note_failure(const char *data_path)
{
    struct err ignored;
    (void)!restoring_run_from(NULL, data_path, NULL, &ignored);
}
