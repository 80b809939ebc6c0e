/* concordfs compact --scrub: a compaction that also erases the deleted history from the disks, as
 * after a secret was saved by mistake. The command warns, asks, requests the scrub, and waits for
 * members and hosts. */
#ifndef CLUSTER_COMMAND_SCRUB_H
#define CLUSTER_COMMAND_SCRUB_H

#include "cluster/client/client.h"

/* Scrubs up to when (revision_argument.h). With is_sure, it does not ask. Prints its errors, and
 * returns an exit status: CMD_OK only if every member has finished, no file keeps overwritten bytes
 * (repack.h), and no key keeps the output of a command (scrub_output.h). Client mounts that have
 * not finished are only named (scrub_hosts.h). */
int scrub_run(struct client *client, const char *when, bool is_sure);

#endif
