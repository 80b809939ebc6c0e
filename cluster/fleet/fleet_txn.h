/* Builds a txn on the records of the fleet. All keys and values are copied. */
#ifndef CLUSTER_FLEET_TXN_H
#define CLUSTER_FLEET_TXN_H

#include "proto/kv.h"

#define FLEET_TXN_OPS_MAX 64
#define FLEET_TXN_COMPARES_MAX 5

/* Zeroed memory is empty. */
struct fleet_txn {
    struct kv_txn txn;
    struct arena arena;
    struct kv_op *ops;
    struct kv_compare *compares;
};

/* Afterwards it is empty. */
void fleet_txn_release(struct fleet_txn *txn);

/* A missing key has 0 as its revisions and its version. */
void fleet_txn_require(struct fleet_txn *txn, struct bytes key, enum kv_compare_target target,
                       enum kv_compare_result result, int64_t number);
void fleet_txn_put(struct fleet_txn *txn, struct bytes key, struct bytes value);
void fleet_txn_delete(struct fleet_txn *txn, struct bytes key);
/* Lets the last put or delete run only if its key was last changed at mod_revision. The other
 * operations run in any case. */
void fleet_txn_guard_last(struct fleet_txn *txn, kv_rev mod_revision);
/* The same for the last count operations together. The key of the last one is compared. */
void fleet_txn_guard_several(struct fleet_txn *txn, size_t count, kv_rev mod_revision);

#endif
