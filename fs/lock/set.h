/* A set of file locks with the semantics of fcntl(2) and flock(2). Pure. */
#ifndef FS_LOCK_SET_H
#define FS_LOCK_SET_H

#include <sys/types.h>

#include "proto/base/bytes.h"

#define LOCK_OFFSET_LAST ((uint64_t)INT64_MAX)

/* Locks of different kinds do not meet. The numbers are stored. */
enum lock_kind {
    LOCK_KIND_POSIX, /* also those of open file descriptions */
    LOCK_KIND_FLOCK,
    LOCK_KIND_HOST, /* stands for all POSIX locks of a host on a file of shared memory */
};

struct lock {
    uint64_t ino;
    int64_t host; /* the lease of its mount; 0: this mount */
    uint64_t owner, handle;
    uint64_t start, end; /* end inclusive */
    uint64_t opened;     /* this mount's count of opens when it was granted (release.c) */
    enum lock_kind kind;
    pid_t pid;
    pid_t thread; /* that has requested it on this mount; 0: unknown */
    bool is_write;
    bool is_awaited; /* not held: its owner waits for it */
};

/* Zeroed memory is an empty set. */
struct lock_set {
    struct lock *items;
    size_t count, capacity;
};

void lock_set_release(struct lock_set *set);
/* Adds lock, or all of another set, whatever is there. */
void lock_set_add(struct lock_set *set, const struct lock *lock);
void lock_set_add_all(struct lock_set *set, const struct lock_set *from);
/* Gives wanted to its owner, in the place of what that holds there, and joins it with equal
 * neighbours of the same handle. Those of another handle stay apart: the owner of an open file
 * description is an address in the kernel, which the next one may get before the RELEASE of the
 * first has ended its locks. */
void lock_set_grant(struct lock_set *set, const struct lock *wanted);
/* Takes range out of what its owner holds. Owner 0 means everything that was taken through range's
 * handle. */
void lock_set_cut(struct lock_set *set, const struct lock *range);

/* The first returns true if lock_set_cut would change something, the second if it would leave
 * nothing. */
bool lock_set_meets(const struct lock_set *set, const struct lock *range);
bool lock_set_is_within(const struct lock_set *set, const struct lock *range);
/* Returns true if a grant of wanted replaces a part of held. ret: that part, no stronger than
 * wanted. */
bool lock_is_replaced(const struct lock *held, const struct lock *wanted, struct lock *ret);
/* Returns a lock of another owner that stands in the way of wanted; NULL: none does. */
const struct lock *lock_set_blocker(const struct lock_set *set, const struct lock *wanted);
/* Returns lock joined with its equal neighbours of all handles, as F_GETLK reports it. */
struct lock lock_set_extent(const struct lock_set *set, const struct lock *lock);
/* Returns true if the owner that blocks wanted waits for the owner of wanted, directly or through
 * others. set has the held and awaited locks of all files. */
bool lock_set_would_deadlock(const struct lock_set *set, const struct lock *wanted);

/* Appends one lock: varints of kind * 4 + awaited * 2 + write, owner, start, and end + 1 (0: the
 * end of the file). */
void lock_encode(const struct lock *lock, struct buf *ret);
/* Adds the locks in from, as far as they can be read, as those of host on the file ino. */
void lock_set_decode(struct lock_set *set, struct bytes from, uint64_t ino, int64_t host);

#endif
