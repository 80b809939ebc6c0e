/* The hosts' part in a scrub. Its last step waits until those that receive the files have replaced
 * their copies (cluster/mirror/mirror.h), and names those that have not. */
#ifndef CLUSTER_COMMAND_SCRUB_HOSTS_H
#define CLUSTER_COMMAND_SCRUB_HOSTS_H

#include "cluster/command/scrub.h"

/* A host whose prefix is wider than a folder with unconfirmed changes gets the confirmed files from
 * the history, because the rollout's pin has only that folder. Finds the oldest revision that such a
 * host needs, or else 0, and describes it in ret_reason. Errors: those of survey_open. */
enum err_code scrub_hosts_find_needed(struct client *client, kv_rev *ret, struct err *ret_reason,
                                      struct err *err) MUST_USE;

/* A sync client keeps copies of published files that it has adopted, so that it can give them back.
 * This tells those whose prefix loses content to drop them (struct fleet_erasure). revision has
 * superseded that content. Call it before anything is erased. Errors: those of survey_open. */
enum err_code scrub_hosts_announce(struct scrub *scrub, kv_rev revision, struct err *err) MUST_USE;

/* revision: of the scrub. begun_ms: when it was requested, by deadline_now_ms. Prints its result
 * and its errors. Returns false if a host may still have the content. */
bool scrub_hosts_wait(const struct scrub *scrub, kv_rev revision, int64_t begun_ms);

#endif
