/* Decides when a member that has just started may serve its local state, which after a crash is at
 * first that of its last checkpoint. startup.h has the rules. */
#include "cluster/member/kv/startup.h"

#include <inttypes.h>

#include "cluster/member/storage/transfer.h"

/* How long a member waits without progress, in election timeouts. */
#define PATIENCE_CONNECT 3
#define PATIENCE_ELECTION 10
#define PATIENCE_LEADER 30

/* ---- the commit index ---- */

static enum err_code store_hard_state(struct wal *wal, const struct hard_state *state,
                                      struct err *err)
{
    enum err_code code = wal_append(wal, state, NULL, 0, err);
    if (code != ERR_OK)
        return code;
    struct wal_flush_job *flush = wal_flush_begin(wal);
    CHECK(flush);
    wal_flush_run(flush);
    if (wal_flush_lacks_room(flush))
        return err_set(err, ERR_NO_SPACE, "cannot write the log: the disk is full");
    return wal_flush_end(wal, flush, err);
}

enum err_code startup_recover_commit(struct common *common, struct wal_recovery *recovery,
                                     struct err *err)
{
    raft_term term;
    raft_index applied = store_applied_before(common->store, &term);
    raft_index first = recovery->mark.index + 1;
    bool is_in_log = applied >= first && applied - first < recovery->entry_count &&
                     recovery->entries[applied - first].term == term;
    if (!is_in_log || applied <= recovery->state.commit || MUTANT(START_FORGETS_APPLIED))
        return ERR_OK;
    recovery->state.commit = applied;
    return store_hard_state(common->wal, &recovery->state, err);
}

/* ---- the decision ---- */

/* The entries between the commit index and the end of the log may have been applied just before a
 * loss of power. Only a quorum knows. */
static bool has_undecided_entries(const struct startup *startup)
{
    return store_applied(startup->common->store) < startup->applier->logged_at_start;
}

static bool hears_majority(const struct common *common)
{
    const struct membership *membership = &common->membership;
    struct peer_status peer;
    size_t heard = 0;
    for (size_t i = 0; i < membership->count; i++) {
        raft_id id = membership->members[i].id;
        heard += membership_is_voter(membership, id) &&
                 (id == common->identity.member_id || common_hears(common, id, &peer));
    }
    return 2 * heard > membership->configuration.voters.count;
}

static int64_t patience_ns(const struct startup *startup)
{
    const struct common *common = startup->common;
    int64_t election_ns = common->election_ns + common->speed.delay_ns;
    if (applier_is_stalled(startup->applier))
        return 0;
    if (raft_leader(common->raft) != RAFT_NOBODY)
        return PATIENCE_LEADER * election_ns;
    if (hears_majority(common) || has_undecided_entries(startup))
        return PATIENCE_ELECTION * election_ns;
    return PATIENCE_CONNECT * election_ns;
}

static void note_progress(struct startup *startup, int64_t now_ns)
{
    uint64_t arrived = 0, whole;
    (void)transfer_arrival(startup->transfer, &arrived, &whole);
    uint64_t progress = store_applied(startup->common->store) + arrived;
    if (progress != startup->progress || !startup->progress_ns)
        startup->progress_ns = now_ns;
    startup->progress = progress;
    startup->give_up_ns = startup->progress_ns + patience_ns(startup);
}

/* The start is done when the log is replayed and a ReadIndex is applied. After give_up_ns, the
 * replay alone is enough, unless a known leader could still decide on the rest of the log. */
static enum startup_state decide(const struct startup *startup, int64_t now_ns)
{
    const struct common *common = startup->common;
    raft_index applied = store_applied(common->store);
    bool has_state = !startup->transfer->lacks_store && common->membership.count > 0;
    bool is_replayed = has_state && applied >= startup->committed;
    bool is_current = startup->confirmed && applied >= startup->confirmed;
    bool needs_leader = raft_leader(common->raft) != RAFT_NOBODY && has_undecided_entries(startup);
    if ((is_replayed && is_current) || MUTANT(START_SERVES_AT_ONCE))
        return STARTUP_DONE;
    if (now_ns < startup->give_up_ns)
        return has_state && !is_replayed ? STARTUP_REPLAYING : STARTUP_CATCHING_UP;
    if (is_replayed && !needs_leader)
        return STARTUP_DONE;
    return startup->applier->is_damaged && common->repair.is_stuck ? STARTUP_DAMAGED
                                                                   : STARTUP_BLOCKED;
}

static bool answer(void *part)
{
    struct startup *startup = part;
    struct common *common = startup->common;
    if (startup_is_done(startup))
        return false;
    int64_t now_ns = common_now(common);
    note_progress(startup, now_ns);
    enum startup_state before = startup->state;
    startup->state = decide(startup, now_ns);
    if (startup->state == before)
        return false;
    TRACE(common->trace, "startup state=%d applied=%" PRIu64, (int)startup->state,
          store_applied(common->store));
    if (startup->state == STARTUP_DAMAGED)
        common_say(common, LOG_LEVEL_WARNING, "%s", startup_describe(startup));
    return true;
}

void startup_confirm(struct startup *startup, raft_index index)
{
    if (!startup_wants_read_index(startup))
        return;
    startup->confirmed = index;
    (void)answer(startup);
}

const char *startup_describe(const struct startup *startup)
{
    static const char *const texts[] = {
        [STARTUP_REPLAYING] = "reads wait until the log is replayed",
        [STARTUP_CATCHING_UP] = "reads wait until this member has caught up, or finds no quorum",
        [STARTUP_BLOCKED] = "reads fail until this member can bring its store up to date",
        [STARTUP_DAMAGED] = "damage stops the replay: only reads=local works, on an older state",
        [STARTUP_DONE] = NULL,
    };
    return texts[startup->state];
}

static int64_t next_wake_ns(const void *part)
{
    const struct startup *startup = part;
    return startup_is_advancing(startup) ? startup->give_up_ns : INT64_MAX;
}

const struct part_ops startup_part = {.answer = answer, .next_wake_ns = next_wake_ns};
