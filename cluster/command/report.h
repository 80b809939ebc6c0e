/* The texts of "status" and "member list" as JSON, each on one line. The command converts them, so
 * that members of every version can be asked. */
#ifndef CLUSTER_CLIENT_REPORT_H
#define CLUSTER_CLIENT_REPORT_H

#include <stdio.h>

#include "proto/base/bytes.h"

/* Prints an object with a field for each line of status (proto/status.h), and members as its field
 * "members". */
void report_status(struct bytes status, struct bytes members, FILE *to);
/* Prints an array with an object for each line of members. */
void report_members(struct bytes members, FILE *to);

#endif
