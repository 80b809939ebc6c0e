/* What "concordfs status" prints on a terminal: the verdict of "concordfs health", each problem
 * with its remedy, the main facts, and then the lines that a pipe gets.
 *
 * It accepts the status of a member, a client, a mounted backup or an etcd server, of any version.
 * What a server does not report, or the user may not read, is left out. Blocks.
 */
#ifndef CLUSTER_COMMAND_SUMMARY_SUMMARY_H
#define CLUSTER_COMMAND_SUMMARY_SUMMARY_H

#include "cluster/client/client.h"

/* Its texts are not escaped. */
struct summary_problem {
    struct summary_problem *next;
    enum severity level;
    const char *text;
    const char *advice, *command; /* the remedy, or both NULL; advice introduces the command */
    bool is_remedy_in_text;       /* so a terminal leaves it out */
};

/* Adds the number of conflicts in the member's folder data to its status, which lacks it. */
void summary_add_conflicts(const struct status_writer *status, const char *data);

/* Returns the problems that summary_print finds in the status of a member and in its members
 * (member_table_read), errors first. It sends no request, so hosts, rollouts and the health check
 * are left out. The commands name the folder data. The result is in the arena of the report. */
const struct summary_problem *summary_list_problems(const struct status_report *status,
                                                    const struct status_member *members,
                                                    const char *data);

/* client is connected to where, and has returned status. Unless is_long, the text of status is
 * left out if it would push the verdict off the screen. */
void summary_print(struct client *client, const struct remote_options *where,
                   const struct status_writer *status, bool is_long);

#endif
