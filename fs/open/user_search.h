/* Finds the users of a handle (users.h) in /proc: whether a process that closes the file has
 * another descriptor of it, and which of its descendants have inherited one. It changes no user.
 *
 * Without the right to trace a process, /proc shows only the numbers and access modes of its
 * descriptors. Each one with the right mode may then be the file. It is a *new* one if the opener
 * did not have it at the OPEN. Of an invisible caller, /proc shows nothing, and it shows the
 * numbers of another user's descriptors only to root.
 *
 * In these cases the closer may still have the file, unless it behaves as only *plain* programs do:
 * it is the only writer, this is the first close, and it has no new descriptor. If the numbers are
 * unknown, it must have created the file with O_EXCL, as git and tar do. A fork is not plain if it
 * could make the file its standard output unnoticed, as launchers do before execve(2).
 *
 * All descriptors of a closing user are read, unless it is plain and has the file to itself.
 *
 * Loop thread only.
 */
#ifndef FS_OPEN_USER_SEARCH_H
#define FS_OPEN_USER_SEARCH_H

#include "fs/open/handles.h"

struct closer {
    pid_t process; /* as in struct user */
    enum { CLOSER_STAYS, CLOSER_MAY_STAY, CLOSER_LEAVES, CLOSER_EXITS } kind;
    int descriptor;          /* STAYS: where it has the file */
    bool has_new_descriptor; /* a low one; the OPEN may have skipped the others */
};

/* Records the descriptors of the opener, which is still in open(2). */
void user_search_begin(struct handle *handle);
/* Examines process, the caller of the FLUSH op. */
struct closer user_search_closer(const struct handle *handle, const struct fs_op *op,
                                 pid_t process);
/* Appends a struct user for each descendant of closer that is no user yet, and has or may have the
 * file as standard output or error, or where a shell keeps these during a redirection. So it finds
 * a background job, and no idle fork. Any descriptor counts while nothing is written, if the opener
 * has made the file its standard output or error, and if closer may stay. */
void user_search_descendants(const struct handle *handle, const struct closer *closer,
                             struct buf *ret);
/* Returns true if the caller of the FLUSH op certainly has no descriptor of handle. */
bool user_search_has_left(const struct handle *handle, const struct fs_op *op);

#endif
