/* RangeStream of etcdserverpb.KV: the response of a Range as a series of chunks. Only the last has
 * the header, the count and the flag "more".
 *
 * Each chunk is a read of its own, at the revision of the first, and begins when the client has
 * taken the previous one. A stream therefore holds one encoded chunk, and no snapshot of the store.
 * It ends with an error if its revision is compacted, or its user loses the permission.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_API_RANGE_STREAM_H
#define CLUSTER_API_RANGE_STREAM_H

#include "cluster/rpc/rpc.h"

/* A chunk ends with the key and value that reach this size. */
#define RANGE_STREAM_CHUNK_SIZE (128 * KIB)

/* Serves the request in message. It is the callback of a UNARY_METHOD. */
void range_stream_begin(struct rpc_call *call, struct bytes message);

#endif
