#include "fs/sync/free_space.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "proto/base/limits.h"

/* A full filesystem may still report some blocks, which it keeps for itself. */
#define LOW_SIZE ((uint64_t)MIB)
/* An installation needs at least a block for its hidden folder, and one for a file. */
#define PROBE_SIZE ((off_t)8 * KIB)

bool free_space_is_low(const char *directory)
{
    struct statvfs disk;
    if (statvfs(directory, &disk) != 0)
        return false;
    /* A total of 0 means that there is no limit. */
    return (disk.f_blocks && (uint64_t)disk.f_bavail * disk.f_frsize < LOW_SIZE) ||
           (disk.f_files && !disk.f_favail);
}

enum err_code free_space_probe(const char *directory, struct err *err)
{
    int fd = open(directory, O_TMPFILE | O_RDWR | O_EXCL | O_CLOEXEC, 0600);
    int error = fd < 0 ? errno : posix_fallocate(fd, 0, PROBE_SIZE);
    if (fd >= 0)
        close(fd);
    if (error != ENOSPC && error != EDQUOT)
        return ERR_OK;
    return err_set(err, ERR_NO_SPACE, "the disk of \"%s\" is full%s", directory,
                   error == EDQUOT ? " for this user or project" : "");
}
