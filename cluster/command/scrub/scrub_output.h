/* Removes the output of --check, --on-change and --probe before a scrub, since it may quote a
 * secret.
 *
 * The record of a rollout and the note of a rollback contain this output as the cause of a failure.
 * Compaction keeps the newest version of each key, so the scrub first writes a newer version
 * without the output.
 * Only the records of folders that overlap the scrub's scopes count.
 */
#ifndef CLUSTER_COMMAND_SCRUB_OUTPUT_H
#define CLUSTER_COMMAND_SCRUB_OUTPUT_H

#include "cluster/command/scrub/scrub.h"

/* Writes new versions of the keys that contain output, and advances *revision to include these
 * writes. A full quota or a running rollout can leave some output in place. Errors: those of
 * client_call. */
enum err_code scrub_output_remove(const struct scrub *scrub, kv_rev *revision,
                                  struct err *err) MUST_USE;
/* Finds whether a key has output at revision. Errors: those of client_call. */
enum err_code scrub_output_find(const struct scrub *scrub, kv_rev revision, bool *ret,
                                struct err *err) MUST_USE;

#endif
