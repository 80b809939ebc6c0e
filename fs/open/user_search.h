/* Finds the users of a handle (users.h) in /proc: whether a process that closes the file has
 * another descriptor of it, and which of its descendants have inherited one. It changes no user.
 *
 * /proc does not always show enough:
 *
 *   - Without the right to trace a process, it shows only the numbers and access modes of the
 *     descriptors. Each descriptor with the handle's access mode may then be the file. Such a
 *     descriptor is *new* if the opener did not have it at the OPEN.
 *   - Only root sees even the numbers of another user's descriptors.
 *   - /proc shows nothing of an invisible caller.
 *
 * In these cases the closer may still have the file, unless it is a *plain* program, which opens,
 * writes and closes. It counts as plain if it is the only writer, this is its first close, and it
 * has no new descriptor. If even the numbers are unknown, it must also have created the file with
 * O_EXCL, as git and tar do. A forked child is not plain if it could make the file its standard
 * output without /proc showing a new descriptor, as launchers do before execve(2).
 *
 * The search reads all descriptors of a closing user, however many there are, unless that user is
 * plain and has the file to itself.
 *
 * Loop thread only.
 */
#ifndef FS_OPEN_USER_SEARCH_H
#define FS_OPEN_USER_SEARCH_H

#include "fs/open/handles.h"

struct closer {
    pid_t process; /* as in struct user */
    enum { CLOSER_STAYS, CLOSER_MAY_STAY, CLOSER_LEAVES, CLOSER_EXITS } kind;
    int descriptor; /* STAYS: the descriptor at which it still has the file */
    /* It has a new descriptor up to DESCRIPTOR_LOW_MAX. Higher ones do not count, because the
     * search at the OPEN may have skipped them. */
    bool has_new_descriptor;
};

/* Records the descriptors of the opener, which is still in open(2). */
void user_search_begin(struct handle *handle);
/* Examines process, the caller of the FLUSH op. */
struct closer user_search_closer(const struct handle *handle, const struct fs_op *op,
                                 pid_t process);
/* Appends to ret a struct user for each descendant of closer that is no user yet, and has or may
 * have the file.
 *
 * Normally only standard output and error count, and the descriptors in which a shell keeps these
 * two during a redirection. So the search finds a background job, but not an idle fork that has
 * merely inherited the descriptor. Every descriptor counts in three cases: nothing has been written
 * yet; the opener has made the file its standard output or error; or closer may still have the
 * file.
 */
void user_search_descendants(const struct handle *handle, const struct closer *closer,
                             struct buf *ret);
/* Returns true if the caller of the FLUSH op certainly has no descriptor of handle. */
bool user_search_has_left(const struct handle *handle, const struct fs_op *op);

#endif
