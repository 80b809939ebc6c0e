/* The rule for locks: a program that locks correctly sees a local disk, or gets an error.
 *
 * Without locks, each handle keeps the version that it opened. While this host has a lock on a
 * file, the handles that have *joined* show one image instead, the coherent image. They are:
 *
 *   - the handle of the lock; if it was opened with O_TRUNC, it stops being a rewrite;
 *   - the other handles of the locking process and of that handle's opener, except rewrites
 *     with unsaved data, until their process changes the file through a joined handle;
 *   - those of other processes, if the locking process may have inherited one of them, or they the
 *     handle of the lock.
 *
 * Invariants
 *   C1  When a lock call returns, the coherent image includes every earlier save, and the kernel
 *       has its size and no page of another version, on each node that shows it.
 *   C2  A change under the lock is visible through all joined handles when its call returns. If
 *       they are on several nodes, only one node at a time has pages that may be written.
 *   C3  Before a lock ends, dirty pages and staged changes are saved. Otherwise the call fails,
 *       and the changes become a conflict: nothing is saved after its lock has ended.
 *   C4  Changes that were made under a lock are merged with those of other hosts.
 *
 * fs/lock decides who gets a lock, and calls this module. Steps may run before a call returns.
 * Loop thread only.
 */
#ifndef FS_OPEN_COHERENCE_H
#define FS_OPEN_COHERENCE_H

#include "fs/open/handles.h"

/* ---- locking ---- */

/* Notes that a lock is requested through handle: from now on, its bare truncation yields to any
 * later save, whether or not the lock is granted. */
void coherence_on_request(struct handle *handle);
/* Establishes C1 for the file of handle, after a lock was granted to the caller of op. */
void coherence_lock(struct fs_op *op, struct handle *handle, op_step step);

/* ---- unlocking ---- */

/* Writes back the dirty pages of the file of node. Returns true if step follows. */
bool coherence_write_back(struct fs_op *op, const struct node *node, op_step step);
/* Turns the rewrites that the holders have written to into updates in place, so that the end of a
 * write lock saves them. */
void coherence_end_rewrites(const struct node *node);
/* Returns true if image has to be saved before a lock on its file ends. */
bool coherence_must_save(const struct image *image);
/* Handles the failure of such a save with error. is_final: no write lock remains, so the changes
 * are discarded. */
void coherence_on_unsaved(struct image *image, int error, bool is_final);
/* Notes that this host's last lock on the file of node has ended. */
void coherence_unlock(const struct node *node);

/* ---- requests ---- */

/* Establishes C2 before op is dispatched. Returns true if step follows. */
bool coherence_prepare(struct fs_op *op, op_step step);
/* Establishes C2 after op has changed image, or has saved it. Returns true if step follows. */
bool coherence_publish(struct fs_op *op, const struct image *image, op_step step);
/* Moves the coherent image past this host's other saves, so that a response to op does not give the
 * inode an earlier size. Returns true if step follows. */
bool coherence_catch_up(struct fs_op *op, op_step step);
/* Updates the inodes of the locked file of op, after its coherent image was opened or replaced.
 * Returns true if step follows. */
bool coherence_update(struct fs_op *op, op_step step);
/* Prepares an OPEN that has found the version op->task.file: handles of programs that lock the
 * file move there first, if they have no lock now, or if the holder itself opens it. Returns true
 * if step follows. */
bool coherence_before_open(struct fs_op *op, op_step step);
/* Returns true if process has locked file, or has opened the handle of a lock. */
bool coherence_has_locked(const struct open_file *file, pid_t process);
/* Returns true also if it may have inherited that handle by fork(2). */
bool coherence_is_holder(const struct open_file *file, pid_t process);
/* Returns true if image is a bare truncation of a locked file that has been written since. */
bool coherence_has_overtaken(const struct image *image);
/* Returns the coherent image, if the caller of the OPEN op is one of those that lock the file. */
struct image *coherence_image_for(const struct fs_op *op);
/* Moves handle to newer; with it all joined handles, if it shows the coherent image. */
void coherence_move(struct handle *handle, struct image *newer);

#endif
