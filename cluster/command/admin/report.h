/* The output of "status --json" and "member list --json": one line of JSON. */
#ifndef CLUSTER_COMMAND_REPORT_H
#define CLUSTER_COMMAND_REPORT_H

#include "proto/status_report.h"

struct json_t;

/* Returns the value of field, which may be NULL. to_string converts a text. */
struct json_t *report_value_of(const struct status_field *field,
                               struct json_t *(*to_string)(struct bytes));
/* Prints an object with the fields of status, and the members of list as its field "members"
 * unless list is NULL. */
void report_print_status(const struct status_report *status, const struct status_report *list);
/* Prints an array with an object for each member. */
void report_print_members(const struct status_report *list);

#endif
