/* Writes what a kv answers in etcd's wire form: each byte once, into memory of the right size. Any thread. */
#ifndef CLUSTER_API_RESULT_H
#define CLUSTER_API_RESULT_H

#include "proto/base/limits.h"
#include "proto/kv.h"

/* A KeyValue. */
size_t item_size(const struct kv_item *item);
uint8_t *item_write(uint8_t *to, const struct kv_item *item);

/* ---- the answer to a request: RangeResponse, PutResponse, DeleteRangeResponse, TxnResponse, RenameResponse ---- */

/* Behind its header. revision: of the store, after it. */
size_t result_size(const struct kv_op_result *result, struct bytes header, kv_rev revision);

struct result_frame {
    const struct kv_txn_result *txn;
    size_t next;
};

/* What the header of an answer inside of a txn says. */
struct result_place {
    kv_rev before;                      /* revision of the store before the txn */
    bool has_changed;                   /* something, up to here */
};

/* Where writing stands. Borrows result and header. */
struct result_writer {
    const struct kv_op_result *result;  /* until it has begun */
    struct bytes header;
    struct result_place place;
    struct result_frame frames[TXN_DEPTH_MAX];
    size_t depth;
    const struct kv_item *items;
    size_t items_left;
    uint32_t items_field;
    const struct kv_range_result *tail; /* behind the items */
};

void result_begin(struct result_writer *writer, const struct kv_op_result *result, struct bytes header,
                  kv_rev revision);
/* Writes the next part, which ends with the key and value that reaches size. The caller has the one reference. */
struct blob *result_next(struct result_writer *writer, size_t size);

#endif
