/* Decompresses gzip (RFC 1952) with zlib. Any thread. */
#ifndef CLUSTER_RPC_GZIP_H
#define CLUSTER_RPC_GZIP_H

#include "proto/base/bytes.h"
#include "proto/base/err.h"

/* Appends the content of from to ret, which the caller releases also after an error.
 * Errors: TOO_BIG ret would exceed size_max; INVALID from is damaged or incomplete. */
enum err_code gzip_inflate(struct bytes from, size_t size_max, struct buf *ret) MUST_USE;

#endif
