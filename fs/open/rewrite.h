/* Rewrites: the private images of files that were opened with O_TRUNC. Each is saved whole, when
 * its last user leaves (users.h). Until then, readers keep the old version, even in the same
 * process. If an unrelated program saves the file meanwhile, its save counts as the earlier one,
 * and the rewrite replaces it.
 *
 * A relative of a rewrite is one of its users, or a descendant of a user. As on a local disk, a
 * relative joins the rewrite when it opens the file for writing without O_TRUNC. An open with
 * O_TRUNC begins a rewrite of its own, with two exceptions:
 *
 *   - The same thread has opened an unwritten rewrite before, as in `COMMAND >out 2>out`.
 *   - The rewrite is the caller's standard output or error, as in `echo >/dev/stderr`.
 *
 * A new file that was made with O_TRUNC is not private, but its save waits for the same relatives.
 * It becomes a rewrite if its first content would replace a file that somebody else has saved
 * meanwhile.
 *
 * Loop thread only.
 */
#ifndef FS_OPEN_REWRITE_H
#define FS_OPEN_REWRITE_H

#include "fs/open/handles.h"
#include "proto/status_report.h"

#define REWRITE_LONG_MS 10000 /* a rewrite that lasts so long appears in the log and the status */

/* Makes handle show its rewrite, which it begins or joins. op is the CREATE or SETATTR that carries
 * the O_TRUNC of handle. The caller then stages the truncation. */
void rewrite_begin(const struct fs_op *op, struct handle *handle);
/* Turns the new file image into a rewrite, because its save has found the version in save.newest.
 * Returns false if it was not made with O_TRUNC, or if others share its changes. */
bool rewrite_continue_new(struct image *image);
bool rewrite_has_relative(const struct image *image, pid_t process);
/* Returns the rewrite of the file of op that its caller is a relative of, or NULL. */
struct image *rewrite_of_relative(const struct fs_op *op);
/* Makes handle, which the OPEN op has opened, a part of the rewrite that it shows, if the caller of
 * op is a relative of that rewrite. */
void rewrite_on_opened(const struct fs_op *op, struct handle *handle);
/* Makes the saved rewrite of handle an ordinary image, because its pages are about to be shared. */
void rewrite_on_page_read(struct handle *handle);
/* The RENAME op has replaced the file of node. If the caller is a relative of a written rewrite of
 * that file, keeps the rewrite's output as a conflict.
 *
 * For example, a script writes to f, and runs `sed -i` on f while its output is still open. sed
 * reads the old version, because the rewrite is private, and renames its result over f. So the
 * script's output is not in the new file.
 */
void rewrite_on_replaced(const struct fs_op *op, const struct node *node);

/* ---- long rewrites ---- */

/* Returns the time until image is a long rewrite; negative: it is not about to become one. */
int64_t rewrite_ms_until_long(const struct image *image);
/* Logs a long rewrite, once. */
void rewrite_report(struct image *image);
/* Writes the status line "rewrites", if there are long rewrites. It names only those files that the
 * reader of the status may know of. */
void rewrites_write_status(struct fs *fs, const struct status_writer *to);
/* Returns the rewrite that a sync(1) of the file of op saves. On a local disk, the file would have
 * the content of the newest rewrite, so that one is chosen, long or not, unless this host has saved
 * the file meanwhile. Returns NULL if there is none, or if the caller may not write to the file. */
struct image *rewrite_to_sync(const struct fs_op *op);

#endif
