/* Decides whether a server is healthy, for "health" and "status".
 *
 * A member is healthy if it serves a read that a quorum has confirmed, and has no alarm, no error,
 * and no lost lock that stops its mount. A client is healthy if its copy is recent, and it has no
 * alarm.
 */
#ifndef CLUSTER_COMMAND_HEALTH_CHECK_H
#define CLUSTER_COMMAND_HEALTH_CHECK_H

#include "cluster/client/client.h"

#define HEALTH_TIMEOUT_MS 3000 /* these two are the defaults */
#define HEALTH_AGE_MAX_MS 60000
#define HEALTH_LINE_SIZE 1024

struct health_demands {
    int timeout_ms, age_max_ms;
    bool needs_all; /* it waits for encrypted connections to and from each other member */
};

struct health_verdict {
    bool is_healthy;
    char reason[HEALTH_LINE_SIZE]; /* not escaped */
    char advice[HEALTH_LINE_SIZE]; /* names the log of a daemon that has ended, or is empty */
    struct buf fields;             /* values of the status, as members of a JSON object */
};

/* Returns within timeout_ms. It forks, because a frozen mount blocks each process that accesses it.
 * The caller releases ret->fields. It fails only if the child cannot be started. */
enum err_code health_check(const struct remote_options *where, const struct health_demands *demands,
                           struct health_verdict *ret, struct err *err) MUST_USE;
/* The same, but it checks all endpoints of a list at once, not only the first that responds. The
 * reason names each unhealthy one, or else all; the fields are those of the first that it names. */
enum err_code health_check_each(const struct remote_options *where,
                                const struct health_demands *demands, struct health_verdict *ret,
                                struct err *err) MUST_USE;

#endif
