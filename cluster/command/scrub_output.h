/* Removes the output of --check, --on-change and --probe before a scrub, since it may quote a
 * secret.
 *
 * The records of rollouts have it as the cause of a failure, and so has the note of a rollback.
 * Compaction keeps the newest version of these keys, so they get a newer one without the output.
 * Only the records of folders that overlap the scrub's scopes count.
 */
#ifndef CLUSTER_COMMAND_SCRUB_OUTPUT_H
#define CLUSTER_COMMAND_SCRUB_OUTPUT_H

#include "cluster/command/scrub.h"

/* Replaces the keys that have output, and advances *revision past that. A full quota or a running
 * rollout can leave some. Errors: those of client_call. */
enum err_code scrub_output_remove(const struct scrub *scrub, kv_rev *revision,
                                  struct err *err) MUST_USE;
/* Finds whether a key has output at revision. Errors: those of client_call. */
enum err_code scrub_output_find(const struct scrub *scrub, kv_rev revision, bool *ret,
                                struct err *err) MUST_USE;

#endif
