/* Reads the tables of a store from the disk, and verifies them. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "mvcc/backend/manifest.h"
#include "mvcc/home/home_files.h"
#include "mvcc/home/home_internal.h"
#include "mvcc/home/table_check.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

#define ALIGNMENT ((size_t)4 * KIB)   /* of direct reads */
#define READ_SIZE ((size_t)256 * KIB) /* a flush of the log may wait behind one read */

static bool set_direct(int fd, bool is_direct)
{
    return fcntl(fd, F_SETFL, is_direct ? O_DIRECT : 0) == 0;
}

/* Reads size bytes, past the page cache where the filesystem allows it: the cache may hold a good
 * copy of a bad sector. to is aligned, and has space for a whole last read. */
static enum err_code read_table(int fd, uint8_t *to, uint64_t size, struct err *err)
{
    bool is_direct = set_direct(fd, true);
    for (uint64_t done = 0; done < size;) {
        ssize_t count = pread(fd, to + done, READ_SIZE, (off_t)done);
        if (count > 0)
            done += (uint64_t)count;
        else if (count == 0)
            return err_set(err, ERR_CORRUPT, "it is too short");
        else if (errno == EIO || errno == EBADMSG)
            return err_set(err, ERR_CORRUPT, "the disk cannot read it at byte %" PRIu64, done);
        else if (errno == EINVAL && is_direct && set_direct(fd, false))
            is_direct = false;
        else if (errno != EINTR)
            return files_failed(err, "read", "a table");
    }
    return ERR_OK;
}

enum err_code leveldb_check_table(const char *path, uint64_t size, struct err *err)
{
    struct err why;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return err_set_errno(err, errno, "cannot open '%s'", path);
    uint8_t *memory = mem_xalloc(ALIGNMENT + size + READ_SIZE);
    uint8_t *file = memory + ALIGNMENT - (uintptr_t)memory % ALIGNMENT;
    enum err_code code = read_table(fd, file, size, &why);
    if (!code)
        code = table_check(bytes_of(file, size), &why);
    free(memory);
    close(fd);
    if (code == ERR_CORRUPT)
        return err_set_path(err, code, "the table '%s' is damaged: %s", path, why.text);
    return code ? err_set(err, code, "%s", why.text) : ERR_OK;
}

/* NOT_FOUND: the file is gone. */
static enum err_code check_listed(const char *store, const struct manifest_table *table,
                                  struct err *err)
{
    char *path = mem_xformat("%s/%06" PRIu64 ".ldb", store, table->number);
    enum err_code code = leveldb_check_table(path, table->size, err);
    free(path);
    return code;
}

static const struct manifest_table *find_after(const struct manifest *tables, uint64_t number)
{
    for (size_t i = 0; i < tables->count; i++)
        if (tables->tables[i].number > number)
            return &tables->tables[i];
    return NULL;
}

/* Decides about a table whose file is gone. LevelDB deletes a table only after the MANIFEST has
 * dropped it. So the table is missing if the MANIFEST, read again, still lists it; otherwise a
 * compaction has just replaced it. */
static enum err_code check_dropped(const char *store, uint64_t number, struct err *err)
{
    struct manifest tables = {0};
    enum err_code code = leveldb_tables_read(store, &tables, err);
    const struct manifest_table *table = find_after(&tables, number - 1);
    if (table && table->number == number)
        code = err_set_path(err, ERR_CORRUPT, "the table '%s/%06" PRIu64 ".ldb' is missing", store,
                            number);
    manifest_release(&tables);
    return code;
}

/* Verifies the next table, in the order of their numbers. A pass ends with the table that was the
 * newest at its first step. A damaged table is reported and counts as done; after any other error,
 * the next step tries the same table again. */
enum err_code leveldb_check_step(const char *store, struct home_check *check, struct err *err)
{
    struct manifest tables = {0};
    enum err_code code = leveldb_tables_read(store, &tables, err);
    if (!check->last && tables.count)
        check->last = tables.tables[tables.count - 1].number;
    const struct manifest_table *table = find_after(&tables, check->done);
    check->is_done = !table || table->number > check->last;
    if (!check->is_done) {
        code = check_listed(store, table, err);
        if (code == ERR_NOT_FOUND)
            code = check_dropped(store, table->number, err);
        if (!code || code == ERR_CORRUPT) {
            CHECK(table->number > check->done);
            check->done = table->number;
            check->bytes += table->size;
        }
    }
    check->is_done &= !code || code == ERR_CORRUPT;
    manifest_release(&tables);
    return code;
}
