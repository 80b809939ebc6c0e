/* The rule for locks: a program that locks correctly sees a local disk, or gets an error.
 *
 * Without locks, each handle keeps the version that it opened. While this host has a lock on a
 * file, the handles that have *joined* show one image instead, the coherent image. So a holder of
 * the lock (holders.h) sees the same content through all its handles:
 *
 *   - A handle joins when a holder opens or uses it, or when anyone writes in place through it.
 *     The kernel does not report the use of a map or of the file's size, so the handles that a
 *     holder may have already join when the lock is granted.
 *   - Under a write lock, a rewrite becomes the coherent image when a holder changes it. The
 *     holder's O_TRUNC is such a change. Other programs keep the old version until the rewrite is
 *     saved. But if the lock is taken through the rewrite's own handle, the rewrite ends and the
 *     handle continues in place, as the writers of PID files expect.
 *   - The end of a write lock saves the coherent image. After this host's last unlock, the file has
 *     no coherent image any more.
 *
 * Invariants
 *   - When a lock call returns, the coherent image includes every earlier save, and the kernel
 *     has its size and no page of another version, on each node that shows it.
 *   - A change under the lock is visible through all joined handles when its call returns. If
 *     they are on several nodes, only one node at a time has pages that may be written.
 *   - Before a lock ends, dirty pages and staged changes are saved. Otherwise the call fails,
 *     and the changes become a conflict: nothing is saved after its lock has ended.
 *   - Changes that were made under a lock are merged with those of other hosts.
 *   - A rewrite with unsaved data has joined handles only if it is the coherent image.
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
/* Brings the coherent image of the file of handle, and the kernel's size and pages, up to date with
 * every earlier save. Call it after a lock was granted to the caller of op. */
void coherence_lock(struct fs_op *op, struct handle *handle, op_step step);

/* ---- unlocking ---- */

/* Writes back the dirty pages of the file of node. Returns true if step follows. */
bool coherence_write_back(struct fs_op *op, const struct node *node, op_step step);
/* Both return true if image has to be saved before a lock on its file ends: the first for a read
 * lock, the second for a write lock. */
bool coherence_must_save(const struct image *image);
bool coherence_must_save_written(const struct image *image);
/* Handles the failure of such a save with error. is_final: no write lock remains, so the changes
 * are discarded. */
void coherence_on_unsaved(struct image *image, int error, bool is_final);
/* Notes that this host's last lock on the file of node has ended. */
void coherence_unlock(const struct node *node);

/* ---- requests ---- */

/* Before op is dispatched, makes sure that it sees what was changed under the lock through other
 * joined handles. Returns true if step follows. */
bool coherence_prepare(struct fs_op *op, op_step step);
/* Notes that op is about to change image, which may become the coherent one. */
void coherence_on_change(const struct fs_op *op, struct image *image);
/* After op has changed image, or has saved it, makes that visible through all joined handles.
 * Returns true if step follows. */
bool coherence_publish(struct fs_op *op, const struct image *image, op_step step);
/* Brings the coherent image up to date with the saves of this host's other images, so that a
 * response to op does not give the inode the size of an earlier version. Returns true if step
 * follows. */
bool coherence_catch_up(struct fs_op *op, op_step step);
/* Updates the inodes of the locked file of op, after its coherent image was opened or replaced.
 * Returns true if step follows. */
bool coherence_update(struct fs_op *op, op_step step);
/* Prepares an OPEN that has found the version op->task.file. Joined handles on an older version
 * move to that version first, in two cases: the file is not locked at the moment, or the caller of
 * op is a holder of the lock. Returns true if step follows. */
bool coherence_before_open(struct fs_op *op, op_step step);
/* Returns true if the file of op has a write lock, and its caller is a holder. */
bool coherence_is_writer(const struct fs_op *op);
/* Returns true if image is a bare truncation, its file is locked, and the coherent image is based
 * on content that was saved after that truncation. */
bool coherence_has_overtaken(const struct image *image);
/* Returns the coherent image, if the caller of the OPEN op is one of those that lock the file. */
struct image *coherence_image_for(const struct fs_op *op);
/* Moves handle to newer. If handle is joined and shows the coherent image, all joined handles move
 * with it. */
void coherence_move(struct handle *handle, struct image *newer);

#endif
