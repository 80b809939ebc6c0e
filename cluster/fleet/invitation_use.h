/* Decides which invitations and publishing credentials are still in use, so that their end would
 * stop something. It needs only the times of their records, so it also works for old ones.
 *
 * These are not in use:
 *   - an invitation that has enrolled no host, or that can enrol no more;
 *   - one for a single occasion: it is valid for a day at most, is not ephemeral, and was not used
 *     in the second half of that time;
 *   - one that was replaced: another of the same kind, name and prefix ends later, and was made or
 *     used after the last use of this one;
 *   - one that has been expired for as long as it was valid.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_INVITATION_USE_H
#define CLUSTER_FLEET_INVITATION_USE_H

#include "cluster/fleet/expiry_list.h"

/* Adds those that are in use and have an end to list. records were read with want_times, and
 * include the refunds and receipts. Other keys are skipped. */
void invitation_use_collect(const struct kv_range_result *records, struct expiry_list *list);

#endif
