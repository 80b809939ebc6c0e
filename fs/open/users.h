/* The users of a handle: the processes whose close its save waits for.
 *
 * The kernel sends FLUSH for every close(2), also of a duplicate and in a child. RELEASE follows
 * the last close, but no program waits for RELEASE, so a save at that point could end after the
 * command has returned. Therefore the handle of a rewrite or of a new file has a set of users, and
 * the FLUSH of the last user saves. OPEN adds the opener. WRITE adds the writer, unless the kernel
 * is writing back mapped pages. closing.h says how a close changes the set.
 *
 * The users of any other handle are the processes that have changed the file since their last
 * FLUSH.
 *
 * Invisible callers, which the daemon cannot find in /proc, can be told apart only by the lock
 * owner in their requests, and an OPEN has none. So the first lock owner that uses the handle is
 * taken for its invisible opener, and counts as process 0. All other invisible callers count as
 * USER_UNKNOWN.
 *
 * Invariants
 *   - Only a handle that can write, and has not been refused, has users.
 *   - No close finishes a rewrite while one of its handles has a user.
 *   - A doubtful user does not delay the save of written data (verdict.h).
 *
 * Loop thread only.
 */
#ifndef FS_OPEN_USERS_H
#define FS_OPEN_USERS_H

#include "fs/tree/op.h"

#define USER_UNKNOWN (-1) /* processes that /proc does not show; always doubtful */

struct handle;
struct image;

enum user_role {
    USER_SILENT, /* it has the file, and has not written */
    USER_ORPHAN, /* silent, and left behind by a command that has ended (orphans.h) */
    USER_WRITER, /* it has written, or was an orphan when its descendant wrote */
};

/* The numeric values are stored for a restart (fs/restart/format.h). */
enum user_evidence {
    EVIDENCE_CERTAIN,  /* it has the file, so a FLUSH will follow */
    EVIDENCE_DOUBTFUL, /* it may not have the file any more */
};

struct user {
    pid_t process;
    int descriptor; /* the descriptor at which it was last seen to have the file */
    enum user_role role;
    enum user_evidence evidence;
    bool seems_older; /* by its id, it was started before the OPEN */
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
    OPENER_HAS_REDIRECTED, /* after its first close, the file was its standard output or error */
    OPENER_MAY_BE_SHELL,   /* it has, or may have, another descriptor that a script can name */
};

struct users {
    struct user *items;
    uint32_t count, capacity;
    enum users_writers writers;
    enum users_opener opener;
    uint64_t writer; /* the first writer: its process, or its lock owner if it is invisible */
    pid_t changer;   /* the thread of the last change, while its process is a user; else 0 */
    /* The parent of a killed process that was only assumed to be the last user; 0: none. A close by
     * this parent cancels the interruption (closing.h). */
    pid_t survivor;
    bool may_duplicate;                      /* the opener is no plain program (user_search.h) */
    bool is_incomplete;                      /* a user that may have the file was removed */
    bool is_closer_killed, is_closer_orphan; /* the process of the last FLUSH */
    /* The handle's mapped rewrite has been saved, and continues in place. Its save still waits for
     * the users of the other handles with this flag (users_continue_in_place). */
    bool continues_rewrite;
    /* The opener's descriptors at the OPEN whose files /proc did not show, as a set of bits
     * (fs/tree/descriptors.h). */
    uint64_t refused_at_open;
    uint64_t first_owner; /* the lock owner of an invisible opener; 0: unknown */
    /* The process id that the kernel had assigned last at the OPEN. No process with an id up to
     * this one has inherited the handle, until ids are reused. */
    pid_t last_process;
    int64_t opened_ms;
    /* How many descriptors of other handles of the file the opener had at the OPEN, not counting
     * those that count_unclosed in user_search.c finds. Each later FLUSH of another handle by the
     * opener may have closed one of them. */
    uint32_t others;
    /* The value of open_file.closes when `others` was counted, plus the later FLUSHes that cannot
     * have closed one of those descriptors. So open_file.closes minus this number is the most that
     * can have been closed. */
    uint64_t closes;
};

/* Makes the opener the first user. The handle begins a file or a rewrite, or joins a rewrite. */
void users_begin(struct handle *handle);
/* Notes that op, a WRITE, FALLOCATE or SETATTR, changes the content through handle. */
void users_on_change(struct handle *handle, const struct fs_op *op);
/* Notes that a save has made the mapped rewrite in image visible. Its handles still wait for the
 * users of each other. */
void users_continue_in_place(const struct image *image);
void users_clear(struct users *users);
/* Adds a user that an earlier daemon had. */
void users_restore(struct users *users, pid_t process, enum user_evidence evidence);

bool users_include(const struct users *users, pid_t process);
/* Returns true if process is a user of any handle of image, and has written. */
bool users_has_writer(const struct image *image, pid_t process);
/* Returns a user of any handle of image, or NULL. */
const struct user *users_of_image(const struct image *image);

/* The kinds of users that the handles of an image have. */
struct users_census {
    bool orphans;
    bool certain, doubtful; /* users with that evidence, not counting orphans */
    bool jobs; /* users other than orphans that were started with the file, and have not written */
};

struct users_census users_count(const struct image *image);
/* Removes the doubtful users of image, except for orphans. */
void users_drop_doubtful(const struct image *image);

/* ---- single users ---- */

/* Returns the process that the caller of op counts as among the users of handle. */
pid_t users_identify(struct handle *handle, const struct fs_op *op);
/* Returns an orphan of image that process is or descends from, or NULL. */
struct user *users_orphan_above(const struct image *image, pid_t process);
/* Both results are valid until the set changes. A user that is added again keeps its role. */
struct user *users_find(const struct users *users, pid_t process);
struct user *users_add(struct handle *handle, pid_t process, enum user_evidence evidence);
/* Returns true if process was a user. */
bool users_drop(struct users *users, pid_t process);
/* Returns true if process, the caller of op, has written through the handle, and no other has. */
bool users_is_only_writer(const struct users *users, const struct fs_op *op, pid_t process);

#endif
