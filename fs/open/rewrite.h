/* Rewrites: the private images of files that were opened with O_TRUNC. Each is saved whole, when
 * its last user leaves (users.h). Until then, readers keep the old version, even in the same
 * process, and the save of a stranger counts as earlier.
 *
 * A relative of a rewrite is one of its users, or a descendant of one. As on a local disk, it joins
 * the rewrite when it opens the file for writing without O_TRUNC. An open with O_TRUNC joins only
 * an unwritten rewrite of its own thread, as in `COMMAND >out 2>out`, and one that is its standard
 * output or error, as in `echo >/dev/stderr`. A new file that was made with O_TRUNC is not private,
 * but its save waits for the same relatives. It becomes a rewrite if its first content would
 * replace a file that somebody else has saved meanwhile.
 *
 * Loop thread only.
 */
#ifndef FS_OPEN_REWRITE_H
#define FS_OPEN_REWRITE_H

#include "fs/open/handles.h"
#include "proto/status_report.h"

#define REWRITE_LONG_MS 10000 /* then the log and the status name it */

/* Makes handle show its rewrite. op is the CREATE or SETATTR of its O_TRUNC, and stages that. */
void rewrite_begin(const struct fs_op *op, struct handle *handle);
/* Turns the new file image into a rewrite, because its save has found the version in save.newest.
 * Returns false if it was not made with O_TRUNC, or if others share its changes. */
bool rewrite_continue_new(struct image *image);
bool rewrite_has_relative(const struct image *image, pid_t process);
/* Returns the rewrite of the file of op that its caller is a relative of, or NULL. */
struct image *rewrite_of_relative(const struct fs_op *op);
/* Makes handle, which the OPEN op has opened, a relative, if its caller is one. */
void rewrite_on_opened(const struct fs_op *op, struct handle *handle);
/* Makes the saved rewrite of handle an ordinary image, because its pages are about to be shared. */
void rewrite_on_page_read(struct handle *handle);
/* The RENAME op has replaced the file of node. Keeps the output of a rewrite as a conflict if the
 * caller is its relative: a filter such as sed -i has read the old version instead. */
void rewrite_on_replaced(const struct fs_op *op, const struct node *node);

/* ---- long rewrites ---- */

/* Returns the time until image is a long rewrite; negative: it is not about to become one. */
int64_t rewrite_ms_until_long(const struct image *image);
/* Logs a long rewrite, once. */
void rewrite_report(struct image *image);
/* Writes the line "rewrites", if there are long ones. It names those that the user may know of. */
void rewrites_write_status(struct fs *fs, const struct status_writer *to);
/* Returns the rewrite that sync(1) saves, which a local disk would have in the file of op: the
 * newest one, long or not, unless this host has saved the file meanwhile. NULL:
 * there is none, or the caller may not write to the file. */
struct image *rewrite_to_sync(const struct fs_op *op);

#endif
