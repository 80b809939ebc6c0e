/* What "concordfs status" prints on a terminal: the verdict of "concordfs health", each problem
 * with its remedy, the main facts, and then the lines that a pipe gets.
 *
 * It accepts the status of a member, a client, a mounted backup or an etcd server, of any version.
 * What a server does not report, or the user may not read, is left out. Blocks.
 */
#ifndef CLUSTER_COMMAND_SUMMARY_SUMMARY_H
#define CLUSTER_COMMAND_SUMMARY_SUMMARY_H

#include "cluster/client/client.h"
#include "proto/status_report.h"

/* client is connected to where, and has returned status, whose report has codes (report.h). Unless
 * is_long, the text of status is left out if it would push the verdict off the screen. */
void summary_print(struct client *client, const struct remote_options *where,
                   const struct status_writer *status, bool is_long);

#endif
