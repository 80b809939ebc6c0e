/* Only members that the membership marks as lease readers get read leases (kv/read_lease.h). This
 * part keeps the mark of this member in line with its options. A member with reads=lease requests
 * the mark once it has peers. A member that starts without the option requests its removal, so that
 * elections no longer wait for it.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_LEASE_MARK_H
#define CLUSTER_LEASE_MARK_H

#include "cluster/member/ask.h"

struct lease_mark {
    struct common *common;
    struct asks *asks;
    bool is_enabled; /* node_options.read_leases */

    struct node_ask request;
    bool in_flight;
    int64_t retry_ns; /* no request is sent before */
};

extern const struct part_ops lease_mark_part;

#endif
