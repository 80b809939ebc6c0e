#include "mvcc/backend/manifest_trim.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "mvcc/backend/log_reader.h"
#include "mvcc/backend/manifest.h"
#include "proto/base/list.h"
#include "proto/base/mem.h"

#define TEMPORARY_NAME "000000.dbtmp" /* LevelDB never uses this number, so it deletes the file */

struct manifest_trim {
    char *folder, *manifest, *temporary, *log; /* paths */
    off_t due_size; /* of the MANIFEST at the next trim: twice that after the last attempt */
    struct list link;
};

static pthread_mutex_t stores_lock = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(stores);

struct manifest_trim *manifest_trim_new(const char *folder, const char *manifest)
{
    struct manifest_trim *trim = mem_xalloc(sizeof *trim);
    *trim = (struct manifest_trim){.folder = mem_xstrdup(folder),
                                   .manifest = mem_xstrdup(manifest),
                                   .temporary = mem_xformat("%s/" TEMPORARY_NAME, folder),
                                   .log = mem_xformat("%s/LOG", folder)};
    list_init(&trim->link);
    pthread_mutex_lock(&stores_lock);
    list_push_back(&stores, &trim->link);
    pthread_mutex_unlock(&stores_lock);
    return trim;
}

void manifest_trim_free(struct manifest_trim *trim)
{
    if (!trim)
        return;
    pthread_mutex_lock(&stores_lock);
    list_remove(&trim->link);
    pthread_mutex_unlock(&stores_lock);
    free(trim->folder);
    free(trim->manifest);
    free(trim->temporary);
    free(trim->log);
    free(trim);
}

static bool is_open_as(const char *path, int fd)
{
    struct stat named, opened;
    return stat(path, &named) == 0 && fstat(fd, &opened) == 0 && named.st_dev == opened.st_dev &&
           named.st_ino == opened.st_ino;
}

/* The result outlives the lock, because closing a store waits for the thread that syncs it. */
static struct manifest_trim *find_store(int manifest_fd)
{
    struct manifest_trim *found = NULL;
    pthread_mutex_lock(&stores_lock);
    LIST_FOR_EACH(link, &stores) {
        struct manifest_trim *trim = container_of(link, struct manifest_trim, link);
        if (is_open_as(trim->manifest, manifest_fd))
            found = trim;
    }
    pthread_mutex_unlock(&stores_lock);
    return found;
}

/* Appends to ret a MANIFEST with one edit that has the same version as the file at path. Returns
 * false unless that file has intact edits that end at size. */
static bool condense(const char *path, off_t size, struct buf *ret)
{
    struct buf edits = {0};
    struct manifest version = {0};
    bool is_intact = log_reader_load(AT_FDCWD, path, &edits) &&
                     manifest_decode(buf_bytes(&edits), SIZE_MAX, &version, NULL) == ERR_OK &&
                     (off_t)version.size == size;
    if (is_intact)
        manifest_encode_aligned(&version, ret);
    manifest_release(&version);
    buf_release(&edits);
    return is_intact;
}

/* Steps 1 and 2. Returns the descriptor of the new MANIFEST, or -1. */
static int install(const struct manifest_trim *trim, struct bytes content)
{
    int fd = open(trim->temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    if (fd < 0)
        return -1;
    if (write(fd, content.data, content.size) == (ssize_t)content.size && fsync(fd) == 0 &&
        rename(trim->temporary, trim->manifest) == 0)
        return fd;
    close(fd);
    (void)unlink(trim->temporary);
    return -1;
}

/* Steps 1 to 4. Returns 0 if LevelDB can go on writing to fd, or else an errno. */
static int replace(const struct manifest_trim *trim, int fd, struct bytes content)
{
    int error = 0, folder = open(trim->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    /* Nothing has changed yet, so LevelDB can go on with the old file. */
    if (folder < 0)
        return 0;
    int installed = install(trim, content);
    if (installed >= 0) {
        error = dup3(installed, fd, O_CLOEXEC) < 0 || fsync(folder) != 0 ? errno : 0;
        close(installed);
    }
    close(folder);
    return error;
}

/* Returns 0 or an errno. Files that are written with pwrite, like the member's log, stay at offset
 * 0, and so cost only one cheap system call. */
static int trim_if_due(int fd)
{
    off_t size = lseek(fd, 0, SEEK_CUR);
    struct manifest_trim *trim = size >= MANIFEST_TRIM_SIZE_MIN ? find_store(fd) : NULL;
    if (!trim || size < trim->due_size)
        return 0;
    struct buf content = {0};
    int error =
        condense(trim->manifest, size, &content) ? replace(trim, fd, buf_bytes(&content)) : 0;
    buf_release(&content);
    trim->due_size = 2 * lseek(fd, 0, SEEK_CUR);
    (void)!truncate(trim->log, 0);
    return error;
}

/* The fdatasync of the C library, or of a preloaded one. A static program has neither. */
static int (*next_fdatasync)(int);

static void find_next_fdatasync(void)
{
    void *symbol = dlsym(RTLD_NEXT, "fdatasync");
    memcpy((void *)&next_fdatasync, (const void *)&symbol, sizeof next_fdatasync);
}

static int own_fdatasync(int fd)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, find_next_fdatasync);
    if ((next_fdatasync ? next_fdatasync(fd) : syscall(SYS_fdatasync, fd)) != 0)
        return -1;
    int error = trim_if_due(fd);
    if (error)
        errno = error;
    return error ? -1 : 0;
}

/* Weak, so that a test can simulate the disk. By the two names, tests/portable/overrides sees which
 * definition the linker has chosen. */
__typeof__(fdatasync) fdatasync __attribute__((weak, alias("own_fdatasync")));
