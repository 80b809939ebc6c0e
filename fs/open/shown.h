/* Chooses the image that a GETATTR describes. The request names a handle only for SEEK_END, so
 * fstat(2) and stat(2) look alike. The first of these applies:
 *
 *   1. a rewrite of the caller or of its relatives, unless the call is by name or for a reader;
 *   2. the coherent image, for a holder of a lock (holders.h);
 *   3. the image of a handle of the caller, so that fstat and read agree, unless the call is known
 *      to be by name. Of several readers, only a follower is recognized by its descriptor;
 *   4. the image of a file that has no saved version yet.
 *
 * Otherwise the caller gets the newest version (revalidate.h). Invisible callers are not one
 * process. Their calls by name reach only nodes of the newest version (fs/kernel/invisible.h), so
 * they get the image that owns the node (inode.h), or else the version that its readers have.
 *
 * If /proc hides the call, fs/tree/walks.h tells whether it is by name. A further reader of a
 * process then gets a node of its own. Only between a reader and a later rewrite is there a guess.
 *
 * Loop thread only.
 */
#ifndef FS_OPEN_SHOWN_H
#define FS_OPEN_SHOWN_H

#include "fs/open/handles.h"

/* Finds out what the GETATTR op needs, and lets its handle catch up (catch_up.h). Returns true if
 * step follows. */
bool shown_prepare(struct fs_op *op, op_step step);
/* Finds out the descriptor of the READ op, if handle will have to be told from others. Returns true
 * if step follows, which must then call this again. */
bool shown_note_reader(struct fs_op *op, struct handle *handle, op_step step);
/* Returns true if GETATTR could not tell the reader that op opens from another handle of the
 * caller. */
bool shown_needs_own_node(const struct fs_op *op);
/* Returns true, with the attributes, if the GETATTR op describes an image. */
bool shown_attr(struct fs_op *op, struct stat *ret);
/* Lays the attributes that the caller has staged with a rewrite over those of the newest version.
 */
void shown_overlay(const struct fs_op *op, struct stat *attr);

/* Returns the handle of thread's process at node that takes changes of attributes, or NULL: it has
 * something to save, or has just made its file. */
struct handle *shown_staging_handle(const struct node *node, pid_t thread);

#endif
