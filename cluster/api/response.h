/* Encodes kv results in etcd's wire format. Each byte is written once, into a buffer of the right
 * size. Any thread. */
#ifndef CLUSTER_API_RESPONSE_H
#define CLUSTER_API_RESPONSE_H

#include "proto/base/limits.h"
#include "proto/kv.h"

/* A KeyValue. */
size_t item_size(const struct kv_item *item);
uint8_t *item_write(uint8_t *to, const struct kv_item *item);

/* ---- the answer to a request: RangeResponse, PutResponse, DeleteRangeResponse, TxnResponse,
 * RenameResponse ---- */

/* Returns the size of the whole response, including header, which is an encoded reply_header or
 * empty. revision is that of the store after the request. */
size_t response_size(const struct kv_op_result *result, struct bytes header, kv_rev revision);

/* A txn that is being written, and the index of its next result. */
struct response_frame {
    const struct kv_txn_result *txn;
    size_t next;
};

/* Determines the revision in the header of each response inside a txn. */
struct response_place {
    kv_rev before;    /* revision of the store before the txn */
    bool has_changed; /* one of the operations so far has changed the store */
};

/* The position in a response that is written in parts. Borrows result and header. */
struct response_writer {
    const struct kv_op_result *result; /* until it has begun */
    struct bytes header;
    struct response_place place;
    struct response_frame frames[TXN_DEPTH_MAX];
    size_t depth;
    const struct kv_item *items;
    size_t items_left;
    uint32_t items_field;
    /* the range whose "more" and count follow the items; or NULL */
    const struct kv_range_result *tail;
};

void response_begin(struct response_writer *writer, const struct kv_op_result *result,
                    struct bytes header, kv_rev revision);
/* Writes the next part, which ends with the key and value that reaches size. The caller has the one
 * reference. */
struct blob *response_next(struct response_writer *writer, size_t size);

#endif
