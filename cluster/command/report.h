/* Converts the text output of "status" and "member list" to single-line JSON. The conversion is
 * done by the command, so it works with members of every version. */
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
