#include "mvcc/backend/unfinished_edit.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "mvcc/backend/log_reader.h"
#include "mvcc/backend/manifest.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

enum presence { PRESENT, MISSING, UNKNOWN };

static enum presence find_file(const char *folder, uint64_t number, const char *suffix)
{
    char *path = mem_xformat("%s/%06" PRIu64 "%s", folder, number, suffix);
    enum presence found = access(path, F_OK) == 0 ? PRESENT : errno == ENOENT ? MISSING : UNKNOWN;
    free(path);
    return found;
}

static enum presence find_tables(const char *folder, const struct manifest *version)
{
    enum presence found = PRESENT;
    for (size_t i = 0; found == PRESENT && i < version->count; i++)
        found = find_file(folder, version->tables[i].number, ".ldb");
    return found;
}

/* Returns true if the last edit is torn or a table is missing. Then ret is the version before. */
static bool find_fallback(const char *folder, struct bytes edits, struct manifest *ret)
{
    size_t intact_size = manifest_intact_size(edits);
    if (manifest_decode(bytes_of(edits.data, intact_size), SIZE_MAX, ret, NULL) != ERR_OK)
        return false;
    if (intact_size < edits.size)
        return true;
    if (find_tables(folder, ret) != MISSING)
        return false;
    edits.size = ret->last_edit_offset;
    manifest_release(ret);
    return manifest_decode(edits, SIZE_MAX, ret, NULL) == ERR_OK;
}

static bool has_all_files(const char *folder, const struct manifest *version)
{
    return find_file(folder, version->log, ".log") == PRESENT &&
           find_tables(folder, version) == PRESENT;
}

static enum err_code truncate_durably(const char *path, size_t size, struct err *err)
{
    enum err_code code = ERR_OK;
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0 || ftruncate(fd, (off_t)size) != 0 || fsync(fd) != 0)
        code = err_set_errno(err, errno, "cannot remove the unfinished edit of '%s'", path);
    if (fd >= 0)
        close(fd);
    return !code || code == ERR_NO_SPACE ? code : ERR_IO;
}

enum err_code unfinished_edit_remove(const char *folder, struct err *err)
{
    struct buf edits = {0};
    struct manifest fallback = {0};
    enum err_code code = ERR_OK;
    char *path = manifest_find(folder);
    bool is_broken = path && log_reader_load(AT_FDCWD, path, &edits) &&
                     find_fallback(folder, buf_bytes(&edits), &fallback);
    if (is_broken && has_all_files(folder, &fallback)) {
        CHECK(fallback.size > 0);
        CHECK(fallback.size < edits.size);
        code = truncate_durably(path, fallback.size, err);
    }
    manifest_release(&fallback);
    buf_release(&edits);
    free(path);
    return code;
}
