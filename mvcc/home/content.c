#include "mvcc/home/content.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "mvcc/home/home_files.h"
#include "mvcc/store/store_internal.h"
#include "proto/base/mem.h"

/* Opening a store does not replay LevelDB's own log, so the rows in it cannot be examined. A log of
 * this size counts as data, because a bootstrap writes far less. */
#define BOOTSTRAP_LOG_SIZE_MAX ((off_t)64 * 1024)

/* Sets *ret if the folder has an entry of at least size_min bytes, or of unknown size, that matches
 * pattern. It never clears *ret, so several calls can share one flag. */
static enum err_code find_file(const char *folder, const char *pattern, off_t size_min, bool *ret,
                               struct err *err)
{
    DIR *dir = opendir(folder);
    if (!dir)
        return errno == ENOENT || errno == ENOTDIR ? ERR_OK
                                                   : files_failed(err, "open folder", folder);
    struct stat file;
    errno = 0;
    for (const struct dirent *entry; !*ret && (entry = readdir(dir)); errno = 0)
        *ret = fnmatch(pattern, entry->d_name, 0) == 0 &&
               (fstatat(dirfd(dir), entry->d_name, &file, 0) != 0 || file.st_size >= size_min);
    enum err_code code = errno ? files_failed(err, "read folder", folder) : ERR_OK;
    closedir(dir);
    return code;
}

/* Returns true for a row that a new store has too: one of the meta column, unless it is the state
 * and shows that a later entry was applied. */
static bool is_bootstrap_row(struct bytes key, struct bytes value, raft_index bootstrap_index)
{
    if (!bytes_equal(key, BYTES_LITERAL(META_STATE)))
        return key.size && key.data[0] == COLUMN_META;
    struct store_state state;
    struct err ignored;
    return store_state_found(ERR_OK, value, &state, &ignored) == ERR_OK &&
           state.applied <= bootstrap_index;
}

static enum err_code find_rows(const char *store, raft_index bootstrap_index, bool *ret,
                               struct err *err)
{
    struct backend *backend = NULL;
    enum err_code code =
        backend_leveldb_open(&backend, &(struct backend_leveldb_options){.folder = store}, err);
    if (code)
        return code;
    struct backend_iterator *row = backend->ops->iterator_new(backend, NULL);
    for (row->ops->seek(row, BYTES_EMPTY); !*ret && row->ops->valid(row); row->ops->next(row))
        *ret = !is_bootstrap_row(row->ops->key(row), row->ops->value(row), bootstrap_index);
    code = row->ops->status(row, err);
    row->ops->free(row);
    backend_close(backend);
    return code;
}

/* A store without tables has no rows, and may be too incomplete to open. */
static enum err_code describe_store(const char *store, raft_index bootstrap_index, const char **ret,
                                    struct err *err)
{
    bool has_data = false, has_tables = false;
    enum err_code code = find_file(store, "*.log", BOOTSTRAP_LOG_SIZE_MAX, &has_data, err);
    if (!code)
        code = find_file(store, "*.val", 1, &has_data, err);
    if (!code)
        code = find_file(store, "*.ldb", 0, &has_tables, err);
    if (code)
        return code;
    if (has_tables && !has_data)
        code = find_rows(store, bootstrap_index, &has_data, err);
    /* An unreadable store may have data, so it is a finding. Only a full disk is an error. */
    *ret = code ? "a store that cannot be read" : has_data ? "a store with data" : NULL;
    return code == ERR_NO_SPACE ? code : ERR_OK;
}

enum err_code content_find(const char *data_folder, raft_index bootstrap_index, const char **ret,
                           struct err *err)
{
    bool has_received = false;
    enum err_code code = find_file(data_folder, "store-[0-9]*", 0, &has_received, err);
    *ret = has_received ? "a store from another member" : NULL;
    if (code || has_received)
        return code;
    char *store = mem_xformat("%s/store", data_folder);
    code = describe_store(store, bootstrap_index, ret, err);
    free(store);
    return code;
}
