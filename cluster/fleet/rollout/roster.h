/* The leader's view of all hosts: their records, and what they have reported to any member.
 *
 * It costs nothing before the first roster_view, and after roster_clear.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_ROSTER_H
#define CLUSTER_FLEET_ROLLOUT_ROSTER_H

#include "cluster/fleet/roster_view.h"

struct roster;

/* reports_survey (reports.h) */
typedef const struct report_table *roster_survey(void *context, struct report_page *ret_members);

struct roster *roster_new(struct kv *kv, roster_survey *survey, void (*wake)(void *context),
                          void *context);
/* Returns the view of now_ms, which is valid until the end of the turn. Returns NULL in three
 * cases: the hosts' records are being read; a member has neither responded lately nor fallen
 * silent; or there are many hosts, and the last view was built only just now. Call again after
 * ROSTER_POLL_MS then. */
const struct roster_view *roster_view(struct roster *roster, int64_t now_ms);
void roster_end_turn(struct roster *roster);
/* Forgets the hosts, and ends the roster's requests. */
void roster_clear(struct roster *roster);
void roster_free(struct roster *roster); /* after roster_clear, once the kv calls back no more */

#define ROSTER_POLL_MS 50

#endif
