/* concordfs compact --scrub: warns, asks, requests the scrub, and waits for members and hosts. */
#ifndef CLUSTER_COMMAND_SCRUB_H
#define CLUSTER_COMMAND_SCRUB_H

#include "cluster/client/client.h"

/* Scrubs up to when (revision_argument.h). is_sure: does not ask. Prints its errors, and returns an
 * exit status: CMD_OK only if every member and client mount has finished, no file keeps
 * overwritten bytes (repack.h), and no key the output of a command (scrub_output.h). */
int scrub_run(struct client *client, const char *when, bool is_sure);

#endif
