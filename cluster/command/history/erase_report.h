/* Gathers the plans of one erase command (proto/erasure.h), and prints which files they erase, and
 * which files and pins keep the content. */
#ifndef CLUSTER_COMMAND_HISTORY_ERASE_REPORT_H
#define CLUSTER_COMMAND_HISTORY_ERASE_REPORT_H

#include <stdio.h>

#include "cluster/command/arguments/location.h"
#include "proto/erasure.h"

/* Zeroed memory with a location is empty. */
struct erase_report {
    const struct location *location; /* for the paths of keys */
    kv_rev revision;                 /* the highest revision of the plans */
    kv_rev floor;                    /* the highest revision or floor of the plans */
    struct buf items, pins, keys;
    struct arena arena;
};

void erase_report_release(struct erase_report *report);
/* plan must live in report->arena. result is the response that contained plan, and supplies the
 * pins. Pass NULL if plan only continues the previous plan, whose items already count all its
 * versions. */
void erase_report_add(struct erase_report *report, const struct erasure_plan *plan,
                      const struct history_result *result);
/* Returns the keys of the erased files, sorted for scrub->keys. They are valid until the next
 * call. */
const struct bytes *erase_report_keys(struct erase_report *report, size_t *ret_count);

void erase_report_print_files(struct erase_report *report, FILE *to);
/* Returns a sentence with the totals, without a line end. */
const char *erase_report_sum_up(struct erase_report *report, bool is_done);
/* Names the files and pins that are not erased, on standard error. Returns true if one of them
 * still has content that the user wanted to erase. */
bool erase_report_print_remarks(struct erase_report *report);

#endif
