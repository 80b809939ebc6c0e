#include "fs/sync/reserve.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "proto/base/file_io.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"

#define NAME "reserve"
/* For each changed entry: the rest of its last block, and a hidden folder. */
#define ENTRY_OVERHEAD ((uint64_t)8 * KIB)
/* For the manifest, the mirrors, and what other programs write during the return. */
#define MARGIN_MAX ((uint64_t)16 * MIB)

void reserve_init(struct reserve *self, const char *folder, const char *directory)
{
    *self = (struct reserve){folder, directory, .unnamed_fd = -1, .may_exist = true};
}

void reserve_release(struct reserve *self)
{
    if (self->unnamed_fd >= 0)
        close(self->unnamed_fd);
    self->unnamed_fd = -1;
}

void reserve_remove(struct reserve *self)
{
    char *path = mem_xformat("%s/" NAME, self->folder);
    (void)unlink(path);
    free(path);
    reserve_release(self);
    self->may_exist = false;
}

/* Returns 0 or an errno. The margin takes at most half of the space that remains. */
static int allocate(int fd, uint64_t needed)
{
    struct stat file;
    struct statvfs disk;
    if (fstat(fd, &file) != 0 || fstatvfs(fd, &disk) != 0)
        return errno;
    if (!disk.f_blocks) /* it has no limit */
        return 0;
    /* Root may use the reserved blocks too. What the file has already counts as available. */
    uint64_t blocks = geteuid() == 0 ? disk.f_bfree : disk.f_bavail;
    uint64_t available = blocks * disk.f_frsize + (uint64_t)file.st_size;
    if (available <= needed)
        return ENOSPC;
    uint64_t margin = (available - needed) / 2;
    return posix_fallocate(fd, 0, (off_t)(needed + (margin < MARGIN_MAX ? margin : MARGIN_MAX)));
}

static int allocate_named(const struct reserve *self, uint64_t needed)
{
    int fd = file_io_open(self->folder, NAME, O_RDWR | O_CREAT);
    if (fd < 0)
        return errno;
    int error = allocate(fd, needed);
    close(fd);
    return error;
}

static int allocate_unnamed(struct reserve *self, uint64_t needed)
{
    if (self->unnamed_fd < 0)
        self->unnamed_fd = open(self->directory, O_TMPFILE | O_RDWR | O_EXCL | O_CLOEXEC, 0600);
    return self->unnamed_fd < 0 ? errno : allocate(self->unnamed_fd, needed);
}

enum err_code reserve_take(struct reserve *self, const struct file_set *installed,
                           const struct file_set *confirmed, struct err *err)
{
    struct file_set_diff diff = {.from = installed, .to = confirmed};
    struct stat folder, directory;
    uint64_t needed = 0;
    while (file_set_diff_next(&diff))
        needed += ENTRY_OVERHEAD + (diff.after ? diff.after->size : 0);
    bool is_one_disk = stat(self->folder, &folder) == 0 && stat(self->directory, &directory) == 0 &&
                       folder.st_dev == directory.st_dev;
    self->may_exist = true;
    /* The named file always holds a margin, because the return also writes to the data folder. */
    int named = allocate_named(self, is_one_disk ? needed : 0);
    int unnamed = is_one_disk ? 0 : allocate_unnamed(self, needed);
    if (!named && !unnamed)
        return ERR_OK;
    return err_set_errno(err, named ? named : unnamed,
                         "cannot reserve space in \"%s\" for a return to the confirmed files",
                         named ? self->folder : self->directory);
}
