/* The hosts' part in a scrub. The last step of a scrub waits until the hosts that receive the files
 * have replaced their local copies (cluster/mirror/mirror.h), and names the hosts that have not. */
#ifndef CLUSTER_COMMAND_SCRUB_HOSTS_H
#define CLUSTER_COMMAND_SCRUB_HOSTS_H

#include "cluster/command/scrub/scrub.h"

/* Finds the oldest revision that a host needs for a rollback, or else 0, and describes the need in
 * ret_reason. For example, /app has unconfirmed changes, and a host receives all of /. The
 * rollout's pin has only /app, so that host gets the confirmed files from the history, which an
 * erasure must then leave readable. Errors: those of survey_open. */
enum err_code scrub_hosts_find_needed(struct client *client, kv_rev *ret, struct err *ret_reason,
                                      struct err *err) MUST_USE;

/* A sync client keeps copies of the published files that it has adopted, so that it can give them
 * back. This function notifies the sync clients whose prefix loses content, and they drop these
 * copies (struct fleet_erasure). All that content was superseded at or before revision. Call it
 * before anything is erased. Errors: those of survey_open. */
enum err_code scrub_hosts_announce(struct scrub *scrub, kv_rev revision, struct err *err) MUST_USE;

/* Waits until the hosts have dropped the versions that were superseded up to revision. begun_ms is
 * the time at which the scrub was requested, by deadline_now_ms. Prints the result and any errors.
 * Returns false if a host may still have the content. */
bool scrub_hosts_wait(const struct scrub *scrub, kv_rev revision, int64_t begun_ms);

#endif
