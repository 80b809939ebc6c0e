/* Builds the reports of a host (proto/host_report.h), and passes them to its feeder.
 *
 * A report also informs the gate of the hook's result, because the gate lets the files that were
 * last applied come back without a check. After a reload on trial, the host connects again before
 * it reports, to test its network (mirror_note_report).
 *
 * Loop thread only.
 */
#ifndef FS_HOST_REPORT_H
#define FS_HOST_REPORT_H

#include "proto/host_report.h"

struct host;

struct report_state {
    struct host_report built, sent;  /* only the second has the output's problem */
    struct hook_status test_failure; /* of the gate, when it was built */
    bool is_stale;                   /* report_invalidate was called since the last build */
    bool is_settling;                /* the output holds it back */
};

/* Sends the first report, which has no revision. */
void report_hello(struct host *host);
/* Requests a turn with a new report, because the output's hook or problem has changed. */
void report_invalidate(struct host *host);
/* Builds and sends a report, if there is news. */
void report_update(struct host *host);
/* Sends the report that was built last; see host_output.settle. */
void report_send(struct host *host);
/* Has the goodbye name the gate's rejection, for a host that ends without any accepted files. */
void report_add_rejection(struct host *host);
/* Repeats the last report as that of a stopped host, which gives no verdict. Later reports say so
 * too. */
void report_goodbye(struct host *host);

#endif
