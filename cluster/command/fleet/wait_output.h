/* Runs a wait, and prints its results and errors as they become known. Blocks. */
#ifndef CLUSTER_COMMAND_FLEET_WAIT_OUTPUT_H
#define CLUSTER_COMMAND_FLEET_WAIT_OUTPUT_H

#include "cluster/command/fleet/host_wait.h"

/* Places the result in the output of a publish. */
struct wait_heading {
    struct bytes text;     /* a line without its end */
    const char *json_name; /* in an open object */
};

/* heading is NULL for "concordfs wait". Returns an exit status. The caller releases wait. */
int wait_output_run(struct host_wait *wait, const struct wait_heading *heading);

/* ---- the lines of a wait ---- */

/* Text about a wait. Everything appends to a buffer. Text from hosts is escaped. */

/* Appends "applied on 997 of 1000 hosts; 2 failed, 1 late", without a line end. */
void wait_format_summary(const struct survey *survey, struct buf *ret);
/* Appends a bounded number of lines that name silent members, and hosts that are not applied or
 * only with a later state. */
void wait_format_details(const struct survey *survey, struct buf *ret);
/* Appends " (in FOLDER)" if wait follows other rollouts than that of change. It belongs at the end
 * of a line, because scripts match the beginning. */
void wait_format_folder(const struct host_wait *wait, const struct staged_change *change,
                        struct buf *ret);
/* Appends how far a pending change is, without a line end. */
void wait_format_progress(const struct staged_change *change, struct buf *ret);
/* Appends whole lines about what has become of change. */
void wait_format_staged(const struct host_wait *wait, const struct staged_change *change,
                        struct buf *ret);

#endif
