/* Decodes requests from etcd's wire format and enforces limits on them. Keys and values point into
 * the input; everything else is allocated in the decoder's arena. The caller must zero the output
 * struct first. The only error is CORRUPT: malformed input, an exceeded limit, or an unknown field.
 * In client requests (is_of_client), unknown fields and our own are skipped instead, and an
 * operation that is left empty is INVALID. */
#ifndef PROTO_REQUEST_H
#define PROTO_REQUEST_H

#include "proto/base/limits.h"
#include "proto/base/wire.h"
#include "proto/kv.h"

#define OPS_TOTAL_MAX (4 * TXN_OPS_MAX)

/* What one request may still hold, over all its levels. */
struct decoder {
    struct arena *arena;
    struct err *err;
    size_t ops_left, compares_left;
    bool is_too_wide; /* decoding has failed because one of those two ran out */
    bool is_entry;    /* of the log: it may have what only mounts ask for */
    /* unknown fields are passed over; an unknown sort option is left to kv_validate_range, which
     * says so */
    bool is_of_client;
};

static inline struct decoder decoder_of(struct arena *arena, struct err *err)
{
    return (struct decoder){arena, err, OPS_TOTAL_MAX, OPS_TOTAL_MAX, false, false, false};
}

static inline struct decoder decoder_of_client(struct arena *arena, struct err *err)
{
    struct decoder ret = decoder_of(arena, err);
    ret.is_of_client = true;
    return ret;
}

static inline enum err_code broken(struct decoder *decoder, const char *what)
{
    return err_set(decoder->err, ERR_CORRUPT, "%s does not decode", what);
}

enum err_code range_decode(struct decoder *decoder, struct bytes from,
                           struct kv_range *ret) MUST_USE;
enum err_code put_decode(struct decoder *decoder, struct bytes from, struct kv_put *ret) MUST_USE;
enum err_code delete_decode(struct decoder *decoder, struct bytes from,
                            struct kv_delete *ret) MUST_USE;
/* depth: 1 for the outermost. */
enum err_code txn_decode(struct decoder *decoder, struct bytes from, unsigned depth,
                         struct kv_txn *ret) MUST_USE;
enum err_code compact_decode(struct decoder *decoder, struct bytes from,
                             struct kv_compact *ret) MUST_USE;

#endif
