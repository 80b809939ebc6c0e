#include "fs/program/mount_note.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cluster/platform/datadir.h"
#include "cluster/platform/folder_lock.h"
#include "fs/kernel/remount.h"
#include "fs/program/mountpoint.h"
#include "fs/tree/process.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/base/note.h"

#define NOTE_SIZE_MAX 8192
#define LOOK_MS 10
#define CLAIM_TRIES 100
#define BLOCKED_MS 3000         /* a keeper aborts the mount of such a process within 2 s */

struct note {                   /* on the disk: "process start device mountpoint" */
    int process;
    uint64_t start;
    unsigned device;            /* the minor number, which is the connection's, too; 0: the mount has gone */
    char mountpoint[NOTE_SIZE_MAX];
};

/* ---- the file ---- */

static enum err_code write_note(const char *data, unsigned device, const char *mountpoint, struct err *err)
{
    char *path = mem_xformat("%s/" DATADIR_MOUNT_NOTE, data);
    char *text = mem_xformat("%d %" PRIu64 " %u %s", (int)getpid(), process_start(getpid()), device,
                             mountpoint);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    enum err_code code = fd < 0 ? err_set_errno(err, errno, "cannot open \"%s\"", path)
                                : note_overwrite(fd, path, text, err);
    if (fd >= 0)
        close(fd);
    free(text);
    free(path);
    return code;
}

enum err_code mount_note_write(const char *data, const char *mountpoint, struct err *err)
{
    unsigned device = 0;
    if (!mountpoint_device(mountpoint, &device))
        return err_set(err, ERR_INVALID, "no concordfs filesystem is mounted on \"%s\"", mountpoint);
    return write_note(data, device, mountpoint, err);
}

void mount_note_end(const char *data, const char *mountpoint)
{
    struct err err;
    (void)write_note(data, 0, mountpoint, &err);    /* else it looks killed for the moment in which it exits */
}

/* False: there is none that can be used. */
static bool read_note(const char *data, struct note *ret)
{
    char text[NOTE_SIZE_MAX], *path = mem_xformat("%s/" DATADIR_MOUNT_NOTE, data);
    int fd = open(path, O_RDONLY | O_CLOEXEC), place = 0;
    ssize_t size = fd >= 0 ? read(fd, text, sizeof(text) - 1) : -1;
    if (fd >= 0)
        close(fd);
    free(path);
    text[size > 0 ? size : 0] = '\0';
    if (sscanf(text, "%d %" SCNu64 " %u %n", &ret->process, &ret->start, &ret->device, &place) != 3 ||
        text[place] != '/' || !ret->start)     /* without /proc, the process had no known start */
        return false;
    snprintf(ret->mountpoint, sizeof(ret->mountpoint), "%s", text + place);
    return true;
}

char *mount_note_find(const char *data)
{
    struct note note;
    bool is_served = read_note(data, &note) && note.device && process_start(note.process) == note.start;
    return is_served ? mem_xstrdup(note.mountpoint) : NULL;
}

char *mount_note_place(const char *data)
{
    struct note note;
    return datadir_is_kept(data) && read_note(data, &note) ? mem_xstrdup(note.mountpoint)
                                                           : mount_note_find(data);
}

char *mount_note_dead(const char *mountpoint)
{
    return mem_xformat(
        "\"%s\" gives errors until it is mounted again; \"concordfs umount %s\" removes the mount",
        mountpoint, mountpoint);
}

/* ---- restarts ---- */

int mount_note_claim(const char *data)
{
    char *path = mem_xformat("%s/" DATADIR_MOUNT_NOTE, data);
    int fd = open(path, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
    free(path);
    /* Others lock it only to look. */
    for (int tries = 0; fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0 && tries < CLAIM_TRIES;
         tries++)
        nanosleep(&(struct timespec){.tv_nsec = NS_PER_MS}, NULL);
    return fd;
}

static bool on_mark(const char *data, int (*call)(const char *path))
{
    char *path = mem_xformat("%s/restarted", data);
    bool is_done = call(path) == 0;
    free(path);
    return is_done;
}

static int make_file(const char *path)
{
    return mknod(path, S_IFREG | 0600, 0);
}
static int find_file(const char *path)
{
    return access(path, F_OK);
}

void mount_note_mark_restarted(const char *data)
{
    (void)on_mark(data, make_file);
}
bool mount_note_is_restarted(const char *data)
{
    return on_mark(data, find_file);
}
bool mount_note_take_restarted(const char *data)
{
    return on_mark(data, unlink);
}

/* ---- breaking ---- */

static bool is_mounted(const struct note *note)
{
    unsigned device = 0;
    return mountpoint_device(note->mountpoint, &device) && device == note->device;
}

static enum err_code wait_for_end(const struct note *note, const char *state, const char *advice, struct err *err)
{
    for (int waited = 0; process_start(note->process) == note->start; waited += LOOK_MS) {
        if (waited >= MOUNT_NOTE_WAIT_MS)
            return err_set(err, ERR_BUSY, "process %d %s \"%s\", and has not ended after %d s%s", note->process, state,
                           note->mountpoint, MOUNT_NOTE_WAIT_MS / 1000, advice);
        nanosleep(&(struct timespec){.tv_nsec = LOOK_MS * NS_PER_MS}, NULL);
    }
    return ERR_OK;
}

static bool holds_folder(const char *data, const struct note *note)
{
    char *path = mem_xformat("%s/lock", data);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool holds = fd >= 0 && folder_lock_holder(fd) == note->process && datadir_is_locked(data);
    if (fd >= 0)
        close(fd);
    free(path);
    return holds;
}

bool mount_note_blocks_restart(const char *data)
{
    struct note note;
    if (!read_note(data, &note))
        return false;
    for (int waited = 0; process_is_stuck(note.process, note.start) && holds_folder(data, &note); waited += LOOK_MS) {
        if (waited >= BLOCKED_MS)
            return true;
        nanosleep(&(struct timespec){.tv_nsec = LOOK_MS * NS_PER_MS}, NULL);
    }
    return false;
}

enum err_code mount_note_let_go(const char *data, struct err *err)
{
    struct note note;
    if (!read_note(data, &note) || process_start(note.process) != note.start)
        return ERR_OK;
    bool was_killed = note.device && process_is_stuck(note.process, note.start);
    const char *advice = ". A bind mount or a container may still use it: unmount that, or run \"concordfs stop\"";
    if (!was_killed)
        return is_mounted(&note) ? ERR_OK : wait_for_end(&note, "no longer serves", advice, err);
    if (!remount_abort(note.mountpoint, note.device))
        return err_set(err, ERR_DENIED,
                       "process %d was killed while it served \"%s\", and the kernel still holds "
                       "it: end it with \"umount -f %s\", as root or as the user who mounted it",
                       note.process, note.mountpoint, note.mountpoint);
    return wait_for_end(&note, "was killed while it served", "", err);
}
