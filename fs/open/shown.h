/* Chooses the image that a GETATTR describes. The request names a handle only for SEEK_END, so
 * fstat(2) and stat(2) look alike. The first of these applies:
 *
 *   1. a rewrite of which the caller is the opener or a relative (rewrite.h), unless the call is by
 *      name or for a descriptor that only reads;
 *   2. the coherent image, for a holder of a lock (holders.h);
 *   3. the image of a handle of the caller, so that fstat and read agree, unless the call is known
 *      to be by name. If the caller has several readers, only a follower (catch_up.h) is recognized
 *      by its descriptor number;
 *   4. the image of a file that has no saved version yet.
 *
 * Otherwise the caller gets the newest version (revalidate.h).
 *
 * Invisible callers cannot be treated as one process. Their calls by name reach only nodes of the
 * newest version (fs/kernel/invisible.h). So an invisible caller gets the rewrite that owns the
 * node's inode (inode.h), or else the version that the node's readers have.
 *
 * If /proc hides the system call, the preceding requests show whether it is by name
 * (fs/tree/walks.h), but not which descriptor it is for. So each further reader of a process gets a
 * node of its own, and the node identifies the handle. A guess remains only if a process has a
 * reader and a later rewrite at the same node.
 *
 * Loop thread only.
 */
#ifndef FS_OPEN_SHOWN_H
#define FS_OPEN_SHOWN_H

#include "fs/open/handles.h"

/* Finds out the system call behind the GETATTR op, if the choice depends on it, and lets the chosen
 * handle catch up (catch_up.h). Returns true if step follows. */
bool shown_prepare(struct fs_op *op, op_step step);
/* Records the descriptor number of the READ op in handle, if handle may become a follower and a
 * GETATTR will have to tell it from other readers of its process. Returns true if step follows,
 * which must then call this again. */
bool shown_note_reader(struct fs_op *op, struct handle *handle, op_step step);
/* Returns true if GETATTR could not tell the reader that op opens from another handle of the
 * caller. */
bool shown_needs_own_node(const struct fs_op *op);
/* Returns true, with the attributes, if the GETATTR op describes an image. */
bool shown_attr(struct fs_op *op, struct stat *ret);
/* attr has the attributes of the newest version. Applies to them the attributes that the caller has
 * staged in a rewrite. */
void shown_overlay(const struct fs_op *op, struct stat *attr);

/* Returns the handle in whose image a change of attributes by thread is staged, or NULL. That is a
 * handle of the thread's process at node which can write and has something to save, or which has
 * just created its file. */
struct handle *shown_staging_handle(const struct node *node, pid_t thread);

#endif
