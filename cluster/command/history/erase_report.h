/* Gathers the plans of one erase command (proto/erasure.h), and prints what they take and leave. */
#ifndef CLUSTER_COMMAND_HISTORY_ERASE_REPORT_H
#define CLUSTER_COMMAND_HISTORY_ERASE_REPORT_H

#include <stdio.h>

#include "cluster/command/location.h"
#include "proto/erasure.h"

/* Zeroed memory with a location is empty. */
struct erase_report {
    const struct location *location; /* for the paths of keys */
    kv_rev revision;                 /* the highest one of the plans */
    kv_rev floor;                    /* the same, or their floor if that is higher */
    struct buf items, pins, keys;
    struct arena arena;
};

void erase_report_release(struct erase_report *report);
/* plan lives in report->arena. result has its pins; it is NULL if plan is only the rest of the
 * previous one, whose items have counted it already. */
void erase_report_add(struct erase_report *report, const struct erasure_plan *plan,
                      const struct history_result *result);
/* Returns the keys of the files, as struct scrub has them, until the next call. */
const struct bytes *erase_report_keys(struct erase_report *report, size_t *ret_count);

void erase_report_print_files(struct erase_report *report, FILE *to);
/* Returns a sentence with the totals, without a line end. */
const char *erase_report_sum_up(struct erase_report *report, bool is_done);
/* Names the files and pins that are not erased, on standard error. Returns true if one of them has
 * what was to be erased. */
bool erase_report_print_remarks(struct erase_report *report);

#endif
