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
 * So a background job delays the save, and an idle fork does not. user_search.h has the rules for
 * processes that /proc does not show completely.
 *
 * When a process leaves by exiting or by closing its standard output, its descendants among the
 * users become orphans, unless they have written. So do their later children, and the jobs that a
 * leaving shell has just ended. Orphans delay a written rewrite only briefly (orphans.h), and their
 * death does not interrupt it. If a signal ends the opener or the only writer, its descendants may
 * still be at work, and do not become orphans.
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

enum user_role {
    USER_SILENT,
    USER_ORPHAN,
    USER_WRITER, /* or it was an orphan when its descendant wrote */
};

enum user_evidence {
    EVIDENCE_CERTAIN,  /* it has the file, so a FLUSH will follow */
    EVIDENCE_DOUBTFUL, /* it may not have the file any more */
    /* The same, of an opener that has closed the file beside orphans. If it is a shell at the end
     * of a redirection, it is about to have no new descriptor (user_search.h). */
    EVIDENCE_RESTORING,
};

struct user {
    pid_t process;  /* 0: the invisible ones */
    int descriptor; /* where it had the file last */
    enum user_role role;
    enum user_evidence evidence;
};

/* Where the opener has moved the file, if /proc refuses its descriptors. */
enum users_place {
    PLACE_UNDECIDED,
    PLACE_NEW_DESCRIPTOR,
    PLACE_OLD_DESCRIPTOR, /* only its exit shows that it has left */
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
    uint64_t writer;    /* the first one: its process, or else its lock owner */
    pid_t changer;      /* the thread of the last change, while its process is a user; else 0 */
    bool may_duplicate; /* the opener is no plain program (user_search.h) */
    bool has_left_unnoticed;  /* a user has, so RELEASE takes the place of its FLUSH */
    bool is_closer_killed;    /* the process of the last FLUSH */
    bool continues_rewrite;   /* in place, together with the other such handles */
    uint64_t refused_at_open; /* descriptors of the opener (descriptors.h) */
    enum users_place place;
    /* No process with an id up to last_process has inherited the handle, until ids are reused. */
    pid_t last_process;
    int64_t opened_ms;
    /* The opener had so many descriptors of other handles that count_unclosed in user_search.c
     * misses. Each later FLUSH of another handle may have closed one. */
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
/* Notes that a save has made the mapped rewrite in image visible. Its handles still wait for the
 * users of each other. */
void users_continue_in_place(const struct image *image);
void users_clear(struct users *users);
/* Adds a user that an earlier daemon had. */
void users_restore(struct users *users, pid_t process);

bool users_include(const struct users *users, pid_t process);
/* Returns true if process is a user of any handle of image, and has written. */
bool users_has_writer(const struct image *image, pid_t process);
/* Returns a user of any handle of image, or NULL. */
const struct user *users_of_image(const struct image *image);

/* The kinds of users that the handles of an image have. */
struct users_census {
    bool orphans;
    bool certain, doubtful; /* others than orphans */
};

struct users_census users_count(const struct image *image);

/* ---- for user_search.c ---- */

/* Both results are valid until the set changes. A user that is added again keeps its role. */
struct user *users_find(const struct users *users, pid_t process);
struct user *users_add(struct handle *handle, pid_t process, enum user_evidence evidence);
/* Returns true if process was a user. */
bool users_drop(struct users *users, pid_t process);
/* Returns true if process, the caller of op, has written through the handle, and no other has. */
bool users_is_only_writer(const struct users *users, const struct fs_op *op, pid_t process);

#endif
