/* The hosts' part in a scrub. Its last step waits until the client mounts have replaced their copies
 * (cluster/mirror/mirror.h), and names those that have not. */
#ifndef CLUSTER_COMMAND_SCRUB_HOSTS_H
#define CLUSTER_COMMAND_SCRUB_HOSTS_H

#include "cluster/client/client.h"

/* A host whose prefix is wider than a folder with unconfirmed changes gets the confirmed files from
 * the history, because the rollout's pin has only that folder. Finds the oldest revision that such a
 * host needs, or else 0, and describes it in ret_reason. Errors: those of survey_open. */
enum err_code scrub_hosts_find_needed(struct client *client, kv_rev *ret, struct err *ret_reason,
                                      struct err *err) MUST_USE;

/* revision: of the scrub. begun_ms: when it was requested, by deadline_now_ms. Prints its result
 * and its errors. The exit status does not depend on it: each host cleans itself when it can. */
void scrub_hosts_wait(struct client *client, const char *command, kv_rev revision,
                      int64_t begun_ms);

#endif
