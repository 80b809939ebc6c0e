/* Opens the store again after the disk was full, or after the writer has met damage.
 *
 * A backend that was refused room writes nothing more until it is opened again, and then has only the content of its
 * tables. The entries applied behind them are in memory, down to the last checkpoint (raftlog.h), and are applied again.
 * No waiter or watcher is notified a second time, and the store comes out at the position that was published.
 *
 *     FINE
 *       | a write of the store's was refused (apply, a step of a compaction, a checkpoint)
 *     WAITING     nothing is applied; reads go on; the log goes on while it has room itself
 *       | there is room
 *     WANTED      reads and writes of the store end, and no new one begins
 *       | the store is quiet
 *     RUNNING     detached, opened, applied again (apply thread, with the apply token)
 *       |--> WAITING, with nothing to read: there was no room after all
 *     FINE        the batch that was refused is done again
 *
 * A scrub enters WANTED from FINE (reopen_request). The job then begins with a checkpoint. So does a repair, without the
 * checkpoint (reopen_after_repair). A damaged store that does not open again is LOST: the member waits for another one.
 *
 * A store that arrives from another member meanwhile takes its place, and it is FINE.
 *
 * Any other error than NO_SPACE is a fault. A stop does not wait for room: the log has the entries.
 *
 * Cost: the entries behind the last checkpoint are applied once more, as after a kill.
 *
 * Loop thread, except the run of the job.
 */
#ifndef CLUSTER_REOPEN_H
#define CLUSTER_REOPEN_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "cluster/write/apply.h"

struct snapshotter;
struct transfer;

#define REOPEN_PERIOD_NS (1 * NS_PER_S)         /* between two looks whether there is room */

enum reopen_state { REOPEN_FINE, REOPEN_WAITING, REOPEN_WANTED, REOPEN_RUNNING, REOPEN_LOST };

struct reopen {
    struct common *common;
    struct applier *applier;            /* its token is held while RUNNING */
    struct snapshotter *snapshotter;    /* measures, and knows the configurations */
    const struct transfer *transfer;

    enum reopen_state state;
    int64_t due_ns;                     /* in WAITING */
    bool is_detached;                   /* nothing can be read */
    bool is_requested;                  /* by reopen_request; the job reads it */
    bool has_met_damage;                /* the job, after it had closed the store */
    uint64_t times;                     /* it was opened again */
    struct worker_job job;
    struct store_replay replay;         /* the job's */
    enum err_code code;
    struct err err;
};

extern const struct part_ops reopen_part;

/* Returns true if no part may begin to read the store or to write it. */
bool reopen_holds_store(const struct reopen *reopen);
/* Closes and opens the store soon, unless that is due already. times then grows. */
void reopen_request(struct reopen *reopen);
/* The same for a writer that was stalled by damage. */
void reopen_after_repair(struct reopen *reopen);
/* Ends all this: another store has taken the place of this one. */
void reopen_end(struct reopen *reopen);

#endif
