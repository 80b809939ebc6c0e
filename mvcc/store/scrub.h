/* The store's part of a scrub (kv_compact.scrub): records the last scrub that was requested, and
 * the last that was completed on these tables. cluster/member/history/scrubber.h has the steps.
 *
 * A scrub is named by the index of its entry. A later scrub includes all earlier ones.
 *
 * Invariants
 *   - The request is replicated state. So it reaches every member: by the log, by a state transfer
 *     or in a backup.
 *   - The completion is not replicated: each member writes its own row. A state transfer copies
 *     that row with the tables, and it then proves that the tables are clean. But the receiver's
 *     other files, such as its log, may still have old data. So the row names the data folder that
 *     wrote it (member_id and generation), and the receiver can tell that it is not its own.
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
