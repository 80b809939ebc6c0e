/* Repacks large files before a scrub.
 *
 * Bytes that were overwritten in place or truncated stay in their piece (proto/pieces.h) while the
 * file uses another part of it, so compaction does not delete them. Repacking saves the file again
 * with new pieces for the used parts. Content, attributes, times, generation and hard links stay
 * the same. No piece is changed, because open files may refer to it.
 */
#ifndef CLUSTER_COMMAND_REPACK_H
#define CLUSTER_COMMAND_REPACK_H

#include "cluster/command/scrub/scrub.h"

/* Finds the files in scopes that keep unused bytes at *revision (0: the newest). With may_save it
 * repacks them, and advances *revision past that; if the scrub keeps history, only as far as no
 * history has to give way. It names the files that remain on standard error, and counts them in
 * scrub->unpacked_count. Errors: those of client_call. */
enum err_code repack_files(struct scrub *scrub, const struct history_scope *scopes, size_t count,
                           bool may_save, kv_rev *revision, struct err *err) MUST_USE;
/* Says on standard error how many such files are in pins, if any. */
enum err_code repack_count_pinned(const struct scrub *scrub, kv_rev revision,
                                  struct err *err) MUST_USE;

#endif
