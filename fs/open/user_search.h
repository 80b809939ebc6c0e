/* Finds the users of a handle (users.h) in /proc: whether a process that closes the file has
 * another descriptor of it, and which of its descendants have inherited one.
 *
 * Without the right to trace a process, /proc shows only the numbers and access modes of its
 * descriptors. Each one with the right mode may then be the file. It is a *new* one if the opener
 * did not have it at the OPEN. Of a process with many descriptors, /proc shows too much to read.
 *
 * In both cases the closer stays, as a doubtful user, unless it behaves as only plain programs do:
 * it is the only writer, this is the first close, and it has no new descriptor. Their close must
 * still wait for the save and report its errors. A fork is not plain if it could make the file its
 * standard output unnoticed, as launchers do before execve(2).
 *
 * All invisible callers are one doubtful user, and their lock owner identifies the writer.
 *
 * Loop thread only.
 */
#ifndef FS_OPEN_USER_SEARCH_H
#define FS_OPEN_USER_SEARCH_H

#include "fs/open/handles.h"

enum closer {
    CLOSER_STAYS,
    CLOSER_MAY_STAY,     /* it is a doubtful user */
    CLOSER_MAY_REDIRECT, /* the same, with a new descriptor where a shell keeps its output */
    CLOSER_LEAVES,
    CLOSER_EXITS,
};

/* Records the descriptors of the opener, which is still in open(2). */
void user_search_begin(struct handle *handle);
/* Examines process, the caller of the FLUSH op. One that stays, or may stay, becomes a user. */
enum closer user_search_closer(struct handle *handle, const struct fs_op *op, pid_t process);
/* Adds the descendants of process that have the file. */
void user_search_descendants(struct handle *handle, pid_t process);
/* Removes process from the users of the file's other handles, if the FLUSH op shows that it was
 * their user only because of the descriptor that it closes. */
void user_search_correct_others(const struct handle *handle, const struct fs_op *op, pid_t process);
/* Removes the doubtful users of image that have left without another FLUSH. */
void user_search_review(struct image *image);

#endif
