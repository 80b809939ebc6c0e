/* Removes the output of --check, --on-change and --probe before a scrub, since it may quote a
 * secret.
 *
 * The records of rollouts have it as the cause of a failure, and so has the note of a rollback.
 * Compaction keeps the newest version of these keys, so they get a newer one without the output.
 */
#ifndef CLUSTER_COMMAND_SCRUB_OUTPUT_H
#define CLUSTER_COMMAND_SCRUB_OUTPUT_H

#include "cluster/client/client.h"

/* Replaces the keys that have output, and advances *revision past that. A full quota or a running
 * rollout can leave some. Errors: those of client_call. */
enum err_code scrub_output_remove(struct client *client, kv_rev *revision,
                                  struct err *err) MUST_USE;
/* Finds whether a key has output at revision. Errors: those of client_call. */
enum err_code scrub_output_find(struct client *client, kv_rev revision, bool *ret,
                                struct err *err) MUST_USE;

#endif
