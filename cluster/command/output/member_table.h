/* The members of a cluster, as a terminal shows them. */
#ifndef CLUSTER_COMMAND_MEMBER_TABLE_H
#define CLUSTER_COMMAND_MEMBER_TABLE_H

#include "cluster/client/client.h"

/* Reads the members into arena. One without a name has its id as the name, and is_missing is set as
 * in status. Errors: those of client_call. */
enum err_code member_table_read(struct client *client, const struct status_report *status,
                                struct arena *arena, const struct status_member **ret,
                                struct err *err) MUST_USE;
/* Reads the members, and prints them as a table. Errors: those of client_call. */
enum err_code member_table_print(struct client *client, struct err *err) MUST_USE;

#endif
