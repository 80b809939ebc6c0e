/* The users of a handle: the processes whose close its save waits for.
 *
 * The kernel sends FLUSH for every close(2), also of a duplicate and in a child. RELEASE follows
 * the last one, but nobody waits for it. So the handle of a rewrite or of a new file has a set of
 * users, and the FLUSH of the last one saves. OPEN adds the opener, and WRITE the writer, unless it
 * writes pages. closing.h says how a close changes the set.
 *
 * The users of any other handle are the processes that have changed the file since their last
 * FLUSH.
 *
 * Invisible callers differ only in their lock owners, and OPEN has none. So the first one that uses
 * the handle stands for its invisible opener, as process 0. All others are USER_UNKNOWN.
 *
 * Invariants
 *   - Only a handle that can write, and has not been refused, has users.
 *   - No close finishes a rewrite while one of its handles has a user.
 *   - A doubtful user delays no written data (verdict.h).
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

/* The numbers are stored. */
enum user_evidence {
    EVIDENCE_CERTAIN,  /* it has the file, so a FLUSH will follow */
    EVIDENCE_DOUBTFUL, /* it may not have the file any more */
};

struct user {
    pid_t process;
    int descriptor; /* where it had the file last */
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
    OPENER_HAS_REDIRECTED, /* after the first one, the file was its standard output or error */
    OPENER_MAY_BE_SHELL,   /* it has, or may have, another descriptor that a script can name */
};

struct users {
    struct user *items;
    uint32_t count, capacity;
    enum users_writers writers;
    enum users_opener opener;
    uint64_t writer;    /* the first one: its process, or else its lock owner */
    pid_t changer;      /* the thread of the last change, while its process is a user; else 0 */
    pid_t survivor;     /* its close shows that its killed child was not the last user; or 0 */
    bool may_duplicate; /* the opener is no plain program (user_search.h) */
    bool is_incomplete; /* a user that may have the file was removed */
    bool is_closer_killed, is_closer_orphan; /* the process of the last FLUSH */
    bool continues_rewrite;                  /* in place, together with the other such handles */
    uint64_t refused_at_open;                /* descriptors of the opener (descriptors.h) */
    uint64_t first_owner;                    /* the lock owner of an invisible opener; 0: unknown */
    /* No process with an id up to last_process has inherited the handle, until ids are reused. */
    pid_t last_process;
    int64_t opened_ms;
    /* The opener had so many descriptors of other handles that count_unclosed in user_search.c
     * misses. Each later FLUSH of another handle by the opener may have closed one. */
    uint32_t others;
    /* open_file.closes when others was counted, plus the later FLUSHes that cannot have closed one
     * of those descriptors. */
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
    bool certain, doubtful; /* others than orphans */
    bool jobs; /* of those: processes that were started with the file, and have not written */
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
