/* Precautions for a time that selects a revision, in a history whose times step back.
 *
 * A revision that was saved while the leader's clock was behind looks older than it is. A time can
 * therefore select a revision that follows younger ones (mvcc/history/times.h). The times alone do
 * not show which clock was wrong, so the selection stays, except where it would delete something.
 */
#ifndef CLUSTER_COMMAND_WRONG_CLOCK_H
#define CLUSTER_COMMAND_WRONG_CLOCK_H

#include "cluster/client/client.h"

/* *point is what time has selected. Moves it back to a revision that is certainly not younger: of
 * those before the first that is later than time, the one with the latest time. A time in the
 * future counts, because the clock may be behind now. Steps back of a few minutes do not. If there is none, its revision becomes 0. Reads the whole log up to *point.
 * Errors: those of client_query_history. */
enum err_code wrong_clock_spare_younger(struct client *client, kv_time time,
                                        struct history_point *point, struct err *err) MUST_USE;
/* Warns on stderr if selected follows a revision that is later than asked, but not in the future.
 * This is advice, so it reads only one page of the log, and ignores errors. If asked is 0, it does
 * nothing. */
void wrong_clock_warn(struct client *client, const char *command, kv_time asked, kv_rev selected);

#endif
