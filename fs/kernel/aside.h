/* Keeps a folder attached while a replay needs its name.
 *
 * A replayed mkdir has to find its name free, but a program may have entered the new folder by
 * then. If the LOOKUP returned ENOENT, the kernel would detach all mounts below the folder, in all
 * namespaces. A LOOKUP that finds a folder under another name moves it there instead, with its
 * mounts and without an event:
 *
 *     notifier                     loop
 *     mkdir NAME                   LOOKUP: aside_refuse
 *     aside_move: open TEMPORARY   LOOKUP: aside_take responds with the folder
 *     mkdir NAME                   LOOKUP: ENOENT, unless a program has moved the folder back
 *     aside_restore: open NAME     LOOKUP: the folder
 *
 * Paths through NAME work throughout. For these few requests, getcwd(3) shows the temporary name.
 * The same applies to a replayed rename or removal.
 */
#ifndef FS_KERNEL_ASIDE_H
#define FS_KERNEL_ASIDE_H

#include <stdatomic.h>

#include "fs/kernel/beneath.h"
#include "fs/tree/op.h"

/* The only error of a LOOKUP after which every kernel keeps the cached name. */
#define ASIDE_ERRNO ENOMEM

/* For one name. Zero it first. */
struct aside {
    _Atomic uint64_t folder; /* the node that is in the way; 0: none */
    atomic_int moves;        /* attempts so far; fd is valid after the first */
    atomic_int fd;           /* of the folder; negative: it could not be opened */
};

/* ---- the loop ---- */

/* Responds to the notifier's LOOKUP op with ASIDE_ERRNO, and returns true, if the kernel has folder
 * at that name. The notifier holds the lock of the parent, so the folder cannot move meanwhile.
 * Gives up, and returns false, if programs keep moving it back. */
bool aside_refuse(struct aside *aside, struct fs_op *op, struct node *folder);
/* Responds to op, and returns true, if it is anybody's LOOKUP of the temporary name. */
bool aside_take(const struct aside *aside, struct fs_op *op);

/* ---- the notifier ---- */

/* Moves the folder away from the name at. Returns false if none is in the way. */
bool aside_move(struct aside *aside, const struct beneath *at);
/* Moves it back, if there was one, and clears aside. The LOOKUP must get its usual response. */
void aside_restore(struct aside *aside, const struct beneath *at);

#endif
