/* Text about rollouts. Everything appends to a buffer. Text from hosts is escaped. Pure. */
#ifndef CLUSTER_COMMAND_FLEET_ROLLOUT_FORMAT_H
#define CLUSTER_COMMAND_FLEET_ROLLOUT_FORMAT_H

#include "cluster/command/hosts/rollout_view.h"

/* Appends "revision 812" or "revisions 810 to 812". */
void rollout_format_revisions(kv_rev first, kv_rev last, struct buf *ret);
/* For a record with a target, appends without a line end "revision 812: step 2 of 3, applied on 100
 * of 1000 hosts; baking for 70 s more". */
void rollout_format_progress(const struct rollout_record *record, kv_time now, struct buf *ret);
/* Appends "hosts are going back in waves, 3 of 5 left". */
void rollout_format_way_back(const struct rollout_record *record, struct buf *ret);
/* Appends an indented line for each of the failed, late and excused hosts of progress. */
void rollout_format_hosts(const struct rollout_progress *progress, struct buf *ret);
/* Appends one line without its end, with the cause of a failure. */
void rollout_format_result(const struct rollout_result *result, struct buf *ret);
/* The same for rollout_record.untested. */
void rollout_format_untested(const struct rollout_result *untested, struct buf *ret);
/* Appends a sentence about a withdrawn attempt, without a line end. */
void rollout_format_withdrawal(const struct rollout_result *withdrawn, struct buf *ret);
/* Appends whole lines about what is unconfirmed, or that nothing is. */
void rollout_format_state(const struct rollout_view *view, kv_time now, struct buf *ret);
/* Appends a line that names the lost hosts, if there are any. */
void rollout_format_lost(const struct rollout_record *record, struct buf *ret);

/* Returns the rest of the current bake, rounded up. */
int64_t rollout_bake_left_s(const struct rollout_record *record, kv_time now);

#endif
