/* Clears the bytes of chunks that no value uses: what was overwritten in place or truncated, and
 * uploads that were not published (proto/pieces.h). All sizes and revisions stay the same.
 *
 * A chunk is immutable in a running store, so this is only for the private copy from which a backup
 * without history is written.
 */
#ifndef MVCC_UNUSED_BYTES_H
#define MVCC_UNUSED_BYTES_H

#include "mvcc/backend/batch.h"
#include "mvcc/index/revision.h"

/* backend is compacted at revision, its newest one. batch is its empty batch. Errors: CORRUPT, IO,
 * NO_SPACE. */
enum err_code unused_bytes_clear(struct backend *backend, struct batch *batch, kv_rev revision,
                                 struct err *err) MUST_USE;

#endif
