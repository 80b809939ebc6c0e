/* The store's part of a scrub (kv_compact.scrub): which one was requested last, and which one these
 * tables have completed. cluster/member/history/scrubber.h describes the work.
 *
 * A scrub is named by the index of its entry. A later scrub includes all earlier ones.
 *
 * Invariants
 *   - The request is replicated state. So it reaches every member: by the log, by a state transfer
 *     or in a backup.
 *   - The completion is one member's own row. It travels with a copy of the tables, and then proves
 *     that they are clean. It says nothing about the other files of the receiver, so it names the
 *     data folder that wrote it.
 */
#ifndef MVCC_SCRUB_H
#define MVCC_SCRUB_H

#include "mvcc/store/store.h"

struct scrub_request {
    raft_index index; /* 0: there was none */
    kv_rev floor;     /* store_content_floor after its entry */
};

struct scrub_completion {
    raft_index index; /* 0: there was none */
    uint64_t member_id, generation;
};

struct store_scrub {
    struct scrub_request requested;
    struct scrub_completion completed;
};

/* Returns the published state. Any thread. */
struct store_scrub store_scrub_get(struct store *store);
/* Returns requested.index without taking a lock. Any thread. */
raft_index store_scrub_index(struct store *store);
/* Stores completion durably. Holder of the apply token. Errors: as store_checkpoint. */
enum err_code store_scrub_complete(struct store *store, const struct scrub_completion *completion,
                                   struct err *err) MUST_USE;

#endif
