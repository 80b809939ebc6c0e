#include "fs/kernel/mount_error.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define DEVICE "/dev/fuse"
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

enum err_code mount_error_end(struct mount_error *capture, bool is_mounted, const char *mountpoint,
                              struct err *err)
{
    char text[CAPTURE_SIZE_MAX];
    restore(capture, text, sizeof text);
    if (is_mounted)
        return ERR_OK;
    /* If the device cannot be opened, that is the cause, and the message can name a remedy. */
    int device = open(DEVICE, O_RDWR | O_CLOEXEC), error = errno;
    if (device >= 0) {
        close(device);
        return err_set(err, ERR_INVALID, "\"%s\" could not be mounted: %s", mountpoint,
                       find_reason(text));
    }
    return err_set(err, ERR_INVALID, "\"%s\" could not be mounted: " DEVICE ": %s; %s", mountpoint,
                   strerror(error),
                   error == EACCES ? "mount as root, or run \"chmod 666 " DEVICE "\" as root"
                                   : "run \"modprobe fuse\", or pass the device to this container");
}
