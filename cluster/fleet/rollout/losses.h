/* Remembers the hosts that failed attempts have left broken, so that a repeated change does not
 * break one more host each time.
 *
 *   - If an attempt ends unconfirmed before it has reached all hosts, its admitted hosts are listed
 *     in a *loss*. Damage may show later, so the list includes hosts that look healthy, unless
 *     their --check has rejected the target or they are unaffected. Hosts that have stopped cleanly
 *     are listed only if repeated stops have failed the rollout (steps.h). A host is in at most one
 *     loss.
 *   - A host leaves the list when it has recovered or is revoked. It does not recover while it is
 *     admitted, because its success with a target counts only after the bake. An admitted host that
 *     the target leaves unaffected is the exception.
 *   - A listed host must succeed before other hosts are admitted in two cases: the target contains
 *     the whole change of that host's loss, or there have been two losses since the last
 *     confirmation. Only hosts that can be admitted to the target count for this.
 *   - A host that was failing before its admission may only have been starting up, so it is listed
 *     too. A loss with only such hosts is *unattributed*: it counts towards the two losses, but is
 *     not compared with later targets. The same holds for the loss of an attempt that changed only
 *     times and swap files, because every target would contain that empty change.
 *
 * Pure.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_LOSSES_H
#define CLUSTER_FLEET_ROLLOUT_LOSSES_H

#include "cluster/fleet/rollout/census.h"

/* Why a lost host must succeed first. */
enum losses_demand { LOSSES_NO_DEMAND, LOSSES_SAME_CHANGE, LOSSES_TWO_ATTEMPTS };

/* Returns whether a lost host must succeed before others are admitted, and why. Sets is_lost in the
 * census entries of all hosts that can give this success. */
enum losses_demand losses_mark(struct census *census);

/* Adds the attempt of input, which ends unconfirmed, to losses. input->roster may be NULL. */
void losses_add(struct rollout_losses *losses, const struct steps_input *input);
/* Removes the hosts that have recovered or are revoked, and updates the fields for display. input
 * needs no extent and no running attempt. */
void losses_review(struct rollout_losses *losses, const struct steps_input *input);
/* Forgets all hosts, for "rollout retry". */
void losses_retry(struct rollout_losses *losses);
/* Call it when a change is promoted, or hosts have confirmed it. */
void losses_confirm(struct rollout_losses *losses);

#endif
