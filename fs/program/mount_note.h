/* Who serves a mount, noted in DATA/mount, so that the next start can let go of what a killed daemon left, and
 * wait for one that is ending: it saves, and stops its member, after the mount has gone.
 *
 * The kernel ends a FUSE connection when the last descriptor of the device is closed. A daemon that is killed
 * while one of its own threads waits in the kernel for the lock of a directory (a name to be forgotten, a
 * replay) does not end: a request holds the lock and waits for an answer that nobody gives any more. The
 * device stays open, the data folder locked, and whoever uses the mount waits. Breaking the connection from
 * outside ends all of that (fusectl's abort, or an unmount by force).
 */
#ifndef FS_MOUNT_NOTE_H
#define FS_MOUNT_NOTE_H

#include <stdbool.h>

#include "proto/base/err.h"

/* This process serves the mount on that absolute path. A note that cannot be written costs the next start
 * its help, nothing else. Errors: IO, NO_SPACE, DENIED; INVALID nothing of ours is mounted there. */
enum err_code mount_note_write(const char *data, const char *mountpoint, struct err *err) MUST_USE;
/* The mount has been taken away or aborted, and this process ends. */
void mount_note_end(const char *data, const char *mountpoint);

/* Waits until the noted process has ended, MOUNT_NOTE_WAIT_MS at most, if its mount has gone or it was killed; in
 * the second case it breaks the mount first. OK too where there is no such thing. Errors: DENIED whoever mounted,
 * or root, must break it; BUSY the process does not end. */
enum err_code mount_note_let_go(const char *data, struct err *err) MUST_USE;

/* Returns true if the noted process was killed, and keeps the data folder locked for longer than a keeper allows. Waits
 * that long only while it does. */
bool mount_note_blocks_restart(const char *data);

/* The folder on which the member of that data folder serves a mount; the caller frees it. NULL: it serves none. */
char *mount_note_find(const char *data);
/* The same, also while its daemon is being replaced. */
char *mount_note_place(const char *data);
/* Returns the sentence for a mount that has no daemon any more; the caller frees it. */
char *mount_note_dead(const char *mountpoint);

/* Takes the lock of datadir_is_kept, and returns its descriptor, or -1. */
int mount_note_claim(const char *data);
/* A script that has killed the daemon may go on to mount again, before or after the keeper has
 * restarted it. So each restart lets one mount command succeed. mount_note_take_restarted returns
 * true if there was one, and forgets it. */
void mount_note_mark_restarted(const char *data);
bool mount_note_is_restarted(const char *data);
bool mount_note_take_restarted(const char *data);

#define MOUNT_NOTE_WAIT_MS 10000

#endif
