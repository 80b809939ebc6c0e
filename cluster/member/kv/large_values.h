/* Completes the response to a client's transaction that requests large values by name.
 *
 * Apply puts a placeholder in the place of a value above REQUEST_SIZE_MAX (mvcc/index/large.h),
 * because reading it would stall all writes. Where the operation named a single key (a range, or
 * the previous value of a put or delete), the value is read here before the response is delivered.
 * A client never receives the placeholder for such an operation.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_LARGE_VALUES_H
#define CLUSTER_LARGE_VALUES_H

#include "cluster/member/kv/requests.h"

/* Takes an answered request if its response lacks values, and calls its callback when they have
 * been read. They may be above VALUE_BY_NAME_MAX together, or compacted by then. A transaction that
 * only reads fails with TOO_BIG or COMPACTED in that case. One that writes has been applied, and
 * fails with SESSION_LOST and KV_VALUE_LOST. */
bool large_values_take(struct requests *requests, struct kv_request *txn);

#endif
