/* The past: .snapshot/REV in every directory of the live tree. .snapshot is resolved by name, never listed.
 * Nodes: .snapshot is NODE_SNAPSHOTS below its directory; REV is NODE_PAST below that, and
 * stands for the directory at that revision, read-only.
 *
 * REV is a revision, a time or a pin (proto/when.h). Each spelling has its own node, which keeps its revision. A
 * time is resolved only once no later entry can change the result, so the kernel may cache it as it does a number. It
 * caches no absent name, so a future time appears when it has come. After a compaction, requests on a cached node get
 * ESTALE, and the LOOKUP that follows gets ENOENT.
 *
 * Attributes are those of the past, modes and owners included, so that a copy restores them. What is closed today
 * is closed in the past as well: past_access.h decides that for each LOOKUP, GETATTR, OPEN, OPENDIR and READLINK.
 *
 * The kernel caches contents for good, because it asks for an OPEN before it shows them; the first OPEN of a small
 * file brings the content along (fs/request/op_open.c). Its caches of names and
 * attributes are shared by all users. So it believes attributes only during the walk that brought them, and a listing
 * brings none along. Names of directories are cached for good. Those of files and links are not: statx(2) and
 * readlink(2) can answer from caches without a request, and the LOOKUP comes before. (A refused LOOKUP unhashes the
 * cached name. For a directory that would break the getcwd(2) of others.)
 *
 * The exception is a public directory: OPENDIR has found that every user may search it. Its names and their attributes
 * are cached as long as attributes of the live tree. The next change of the store ends that (cache_on_change). Each
 * directory of a pin counts as public, because every path to it passes the pin's name, which is never cached. */
#ifndef FS_SNAPSHOT_H
#define FS_SNAPSHOT_H

#include "fs/tree/op.h"
#include "proto/history.h"

/* LOOKUP of .snapshot in op->node (a live directory), and of a name in op->node (a .snapshot). */
void snapshot_lookup_self(struct fs_op *op);
void snapshot_lookup(struct fs_op *op);
/* What stat shows of a .snapshot. */
void snapshot_attr(const struct fs *fs, const struct node *node, struct stat *ret);
/* Checks an OPENDIR of a .snapshot, which needs the permission to list its folder. step gets OK, DENIED or the error
 * of a lookup. */
void snapshot_opendir(struct fs_op *op, op_step step);

/* ---- for the other files of this folder ---- */

/* Makes op->examined the node with this name below op->node. */
struct node *snapshot_take_node(struct fs_op *op, enum node_kind kind, struct bytes name, kv_rev revision);
/* Looks up request.name below op->node as the name of revision, if the caller may search the folders above it. After
 * OK, op->examined and op->task.file are the entry. Else step gets the error of past_access_test or of a lookup. */
void snapshot_find(struct fs_op *op, kv_rev revision, op_step step);
/* Responds with the entry request.name for the folder of op->node at revision, which this member has applied. */
void snapshot_answer(struct fs_op *op, kv_rev revision);
/* Returns the scope of the folder that op->node, a .snapshot, is in. It lives in the task's arena. */
struct history_scope snapshot_scope(struct fs_op *op);
/* Submits a copy of query. What it points to must live until step runs. */
void snapshot_query(struct fs_op *op, const struct history_query *query, op_step step);

/* ---- pins ---- */

/* Pins in a mount: .snapshot/NAME is a copy of the folder that compaction does not delete.
 *
 * A pin is read as an old revision (proto/history.h), so its nodes are NODE_PAST. Only root and the
 * member's user may use pins (past_access.h); for other users their names do not exist.
 *
 * The kernel does not cache the name of a pin: any host may release a pin and create another one of
 * that name, and each lookup must be authorized. The new pin has another revision, and so other
 * nodes. Requests on the nodes of a released pin fail with ESTALE.
 *
 * A thread that walks a pin looks its name up for each file. Its lookups within 20 ms share one
 * read barrier, as long as local state still has that pin.
 */

/* LOOKUP, MKDIR and RMDIR of request.name in op->node, a .snapshot. Each responds to op. */
void snapshot_pin_lookup(struct fs_op *op);
void snapshot_pin_create(struct fs_op *op);
void snapshot_pin_release(struct fs_op *op);

#endif
