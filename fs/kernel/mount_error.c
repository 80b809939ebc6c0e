#include "fs/kernel/mount_error.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "proto/base/mem.h"
#include "proto/base/proc.h"

#define DEVICE "/dev/fuse"
#define NOT_MOUNTED "\"%s\" could not be mounted: "
#define CAPTURE_SIZE_MAX 4096

void mount_error_begin(struct mount_error *capture)
{
    capture->capture_fd = memfd_create("mount-error", MFD_CLOEXEC);
    capture->saved_fd = capture->capture_fd < 0 ? -1 : fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 0);
    if (capture->saved_fd >= 0)
        dup2(capture->capture_fd, STDERR_FILENO);
}

/* Restores standard error, and copies the captured text to it and to text. */
static void restore(struct mount_error *capture, char *text, size_t size)
{
    ssize_t count = 0;
    if (capture->saved_fd >= 0) {
        dup2(capture->saved_fd, STDERR_FILENO);
        close(capture->saved_fd);
        count = pread(capture->capture_fd, text, size - 1, 0);
    }
    if (capture->capture_fd >= 0)
        close(capture->capture_fd);
    text[count > 0 ? count : 0] = 0;
    fputs(text, stderr);
}

/* Returns the last line of libfuse or fusermount3. Other threads may have logged lines too. */
static const char *find_reason(char *text)
{
    const char *reason = "libfuse gave no reason";
    /* libfuse 3.10 and 3.17 report a missing fusermount3 in different words. */
    if (strstr(text, "exec fusermount3: No such") || strstr(text, "for fusermount3 failed"))
        return MOUNT_ERROR_NO_HELPER;
    for (const char *line; (line = strsep(&text, "\n"));)
        if (!strncmp(line, "fuse", strlen("fuse")))
            reason = line;
    return reason;
}

static enum err_code check_device(const char *mountpoint, struct err *err)
{
    int device = open(DEVICE, O_RDWR | O_CLOEXEC), error = errno;
    if (device >= 0) {
        close(device);
        return ERR_OK;
    }
    return err_set(err, ERR_INVALID, NOT_MOUNTED DEVICE ": %s; %s", mountpoint, strerror(error),
                   error == EACCES ? "mount as root, or run \"chmod 666 " DEVICE "\" as root"
                                   : "run \"modprobe fuse\", or pass the device to this container");
}

enum err_code mount_error_end(struct mount_error *capture, bool is_mounted, const char *mountpoint,
                              struct err *err)
{
    char text[CAPTURE_SIZE_MAX];
    restore(capture, text, sizeof text);
    if (is_mounted)
        return ERR_OK;
    /* If the device cannot be opened, that is the cause, and the message can name a remedy. */
    enum err_code code = check_device(mountpoint, err);
    return code ? code : err_set(err, ERR_INVALID, NOT_MOUNTED "%s", mountpoint, find_reason(text));
}

/* libfuse tries the folder for which it was built, and then PATH. */
static bool has_helper(void)
{
    const char *path = getenv("PATH");
    char *folders = mem_xformat("/usr/bin:/bin:/usr/local/bin:%s", path ? path : "");
    bool is_found = false;
    for (char *rest = folders, *folder; !is_found && (folder = strsep(&rest, ":"));) {
        char *file = mem_xformat("%s/fusermount3", folder);
        is_found = access(file, F_OK) == 0;
        free(file);
    }
    free(folders);
    return is_found;
}

enum err_code mount_error_predict(const char *mountpoint, struct err *err)
{
    struct proc_status self;
    enum err_code code = check_device(mountpoint, err);
    if (!code && proc_read_status(getpid(), &self) == PROC_YES &&
        !(self.capabilities & UINT64_C(1) << CAP_SYS_ADMIN) && !has_helper())
        code = err_set(err, ERR_INVALID, NOT_MOUNTED MOUNT_ERROR_NO_HELPER, mountpoint);
    return code;
}
