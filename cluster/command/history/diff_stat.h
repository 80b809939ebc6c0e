/* The table of "diff --stat": the added and removed lines of each file, as git prints them. */
#ifndef CLUSTER_COMMAND_HISTORY_DIFF_STAT_H
#define CLUSTER_COMMAND_HISTORY_DIFF_STAT_H

#include "cluster/command/history/invocation.h"

/* Zeroed memory is an empty table. */
struct diff_stat {
    struct diff_stat_row *rows;
    size_t count, capacity;
    struct arena arena; /* of the names */
};

/* Adds the row of change. patch is its part of the diff (patch.h), which has no lines to count
 * if is_erased. */
void diff_stat_add(struct diff_stat *stat, const struct location *location,
                   const struct file_change *change, struct bytes patch, bool is_erased);
/* Prints the rows and their sum; nothing if there is no row. */
void diff_stat_print(const struct diff_stat *stat, const struct invocation *invocation);
void diff_stat_release(struct diff_stat *stat);

#endif
