/* Decides which close saves a file.
 *
 * The kernel sends FLUSH for every close(2), also of a duplicate and in a child. RELEASE follows
 * the last one, but nobody waits for it. So the handle of a rewrite or of a new file has a set of
 * users, which are processes, and the FLUSH of the last user saves:
 *
 *   OPEN      adds the opener.
 *   WRITE     adds the writer, unless it writes pages.
 *   FLUSH     A closer that has another descriptor of the handle stays, or becomes, a user.
 *             Otherwise it leaves, and adds those of its descendants that have the file as
 *             standard output or error, or in the place where a shell keeps these during a
 *             redirection. Any descriptor counts while nothing is written, and if the opener has
 *             made the file its standard output or error.
 *   RELEASE   removes all users.
 *
 * So a background job delays the save, and an idle fork does not. If /proc does not show whether
 * the closer has another descriptor, it leaves only if it is the only writer and has closed none
 * before its first write. That is true of plain programs, and of no shell. All invisible callers
 * are one user, and their lock owner identifies the writer.
 *
 * An unfinished rewrite is interrupted if a process is killed that has opened it, is its last user
 * or its only writer, or loses a lock on it. Unless a change follows, it is not saved.
 *
 * Once a lock through the handle has ended its rewrite, each close of the opener saves too, unless
 * the file is its standard output or error.
 *
 * The users of any other handle are the processes that have changed the file since their last
 * FLUSH. Their FLUSH saves, and so does the opener's.
 *
 * Invariants
 *   U1  Only a handle that can write, and has not been refused, has users.
 *   U2  No close saves a rewrite while one of its handles has a user.
 *   U3  When in doubt, a user stays: the save is then late, by RELEASE, and not early.
 *
 * Loop thread only.
 */
#ifndef FS_OPEN_USERS_H
#define FS_OPEN_USERS_H

#include "fs/tree/op.h"

struct handle;
struct image;

struct user {
    pid_t process;  /* 0: the invisible ones */
    int descriptor; /* where it had the file last */
};

enum users_writers {
    WRITERS_NONE,
    WRITERS_ONE,
    WRITERS_SEVERAL, /* or unknown ones, through a map */
};

/* What the closes of the opener have shown. */
enum users_opener {
    OPENER_HAS_NOT_CLOSED,
    OPENER_HAS_CLOSED,
    OPENER_HAS_REDIRECTED, /* after the first one, the file was its standard output or error */
    OPENER_MAY_BE_SHELL,   /* it has kept another descriptor that a script can name */
};

struct users {
    struct user *items;
    uint32_t count, capacity;
    enum users_writers writers;
    enum users_opener opener;
    uint64_t writer;       /* the first one: its process, or else its lock owner */
    pid_t changer;         /* the thread of the last change, while its process is a user; else 0 */
    bool closed_unwritten; /* a user has closed a descriptor before the first write */
    /* No process with an id up to last_process has inherited the handle, until ids are reused. */
    pid_t last_process;
    int64_t opened_ms;
    /* The opener had so many descriptors of other handles that count_unclosed in users.c misses.
     * Each later FLUSH of another handle may have closed one. */
    uint32_t others;
    uint64_t closes; /* of the file at that time, and of this handle since */
};

enum users_verdict {
    USERS_WAIT, /* this close saves nothing */
    USERS_SAVE,
    USERS_DISCARD, /* the rewrite is interrupted */
};

/* Makes the opener the first user. The handle begins a file or a rewrite, or joins a rewrite. */
void users_begin(struct handle *handle);
/* Notes that op, a WRITE, FALLOCATE or SETATTR, changes the content through handle. */
void users_on_change(struct handle *handle, const struct fs_op *op);
/* ends_lock: the FLUSH op ends a lock, which saves the file in any case. */
enum users_verdict users_on_flush(struct handle *handle, struct fs_op *op, bool ends_lock);
enum users_verdict users_on_release(struct handle *handle);
void users_clear(struct users *users);
/* Adds a user that an earlier daemon had. */
void users_restore(struct users *users, pid_t process);

bool users_include(const struct users *users, pid_t process);
/* Returns a user of any handle of image, or NULL. */
const struct user *users_of_image(const struct image *image);

#endif
