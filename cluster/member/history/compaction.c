/* Runs the steps of compactions (compaction.h). A "walk" is the scan that deletes the rows of
 * one compaction. Afterwards the store "owes" the freed bytes to the quota, until the leader's
 * ENTRY_COMPACTED has "credited" them. */
#include "cluster/member/history/compaction.h"

#define COMPACTED_REPEAT_NS NS_PER_S        /* far longer than an entry takes to be applied */
#define OBSERVER_REPEAT_NS (10 * NS_PER_MS) /* between two requests for its consent */

void compaction_init(struct compaction *compaction)
{
    list_init(&compaction->waiting);
}

/* Returns true if the compaction at this revision, which was applied, has been walked here and is
 * credited. */
static bool is_credited(struct store *store, kv_rev revision)
{
    kv_rev walking = store_compact_next(store), owed;
    uint64_t bytes;
    return (!walking || walking > revision) &&
           (!store_compact_owes(store, &owed, &bytes) || owed > revision);
}

bool compaction_takes(struct compaction *compaction, struct kv_request *request)
{
    struct common *common = compaction->common;
    /* Only a successful physical compaction waits, until its space is credited. Nothing waits on a
     * member that is stopping. */
    if (request->kind != KV_COMPACT || !request->compact.physical || request->err.code != ERR_OK ||
        is_credited(common->store, request->compact.revision) || common->stopping ||
        compaction->is_over)
        return false;
    request->freed_bytes = 0;
    list_push_back(&compaction->waiting, &request->link);
    return true;
}

static void step_run(struct worker_job *job)
{
    struct compaction *compaction = container_of(job, struct compaction, job);
    struct common *common = compaction->common;
    compaction->code = store_compact_step(common->store, &compaction->done, &compaction->walked,
                                          &compaction->walked_bytes, &compaction->err);
}

static enum err_code propose_compacted(struct compaction *compaction, kv_rev revision,
                                       uint64_t bytes)
{
    struct common *common = compaction->common;
    struct entry_request request = {
        .kind = ENTRY_COMPACTED,
        .compact.revision = revision,
        .compacted_bytes = bytes,
    };
    return proposer_propose_own(compaction->proposer, common->raft, &request,
                                clock_wall_ns(common->clock));
}

/* Proposes, as a leader, the freed bytes that the store still owes. */
static void tell_owed(struct compaction *compaction)
{
    struct common *common = compaction->common;
    raft_term term = raft_current_term(common->raft);
    int64_t now = common_now(common);
    kv_rev revision;
    uint64_t bytes;
    if (raft_role(common->raft) != RAFT_LEADER ||
        !store_compact_owes(common->store, &revision, &bytes))
        return;
    bool is_on_its_way = revision == compaction->told_revision && term == compaction->told_term &&
                         now < compaction->tell_again_ns;
    if (is_on_its_way || propose_compacted(compaction, revision, bytes) != ERR_OK)
        return;
    compaction->told_revision = revision;
    compaction->told_term = term;
    compaction->tell_again_ns = now + COMPACTED_REPEAT_NS;
}

static struct kv_request *request_of(struct list *link)
{
    return container_of(link, struct kv_request, link);
}

static void note_freed(struct compaction *compaction)
{
    if (compaction->walked)
        LIST_FOR_EACH(link, &compaction->waiting)
            if (request_of(link)->compact.revision == compaction->walked)
                request_of(link)->freed_bytes = compaction->walked_bytes;
}

static void answer(struct compaction *compaction, struct kv_request *request, enum err_code code)
{
    list_remove(&request->link);
    request->compact.physical = false;
    proposer_done(compaction->proposer, request, code);
}

static void answer_credited(struct compaction *compaction)
{
    LIST_FOR_EACH_SAFE(link, &compaction->waiting)
        if (is_credited(compaction->common->store, request_of(link)->compact.revision))
            answer(compaction, request_of(link), ERR_OK);
}

bool compaction_cancel(struct compaction *compaction, struct kv_request *request)
{
    LIST_FOR_EACH(link, &compaction->waiting) {
        if (request_of(link) == request) {
            answer(compaction, request, ERR_CANCELED);
            return true;
        }
    }
    return false;
}

/* Returns when the waiting requests end without a quorum, which the credit needs. */
static int64_t patience_end_ns(const struct compaction *compaction)
{
    const struct common *common = compaction->common;
    return list_is_empty(&compaction->waiting) || common->leader_lost_ns == 0
               ? INT64_MAX
               : common->leader_lost_ns + common->timeo_ns;
}

static void answer_without_quorum(struct compaction *compaction)
{
    if (common_now(compaction->common) < patience_end_ns(compaction))
        return;
    LIST_FOR_EACH_SAFE(link, &compaction->waiting) {
        struct kv_request *request = request_of(link);
        err_set(&request->err, ERR_TIMEOUT,
                "revision %lld is compacted, but its space still counts against the quota, because "
                "the quorum is lost",
                (long long)request->compact.revision);
        answer(compaction, request, ERR_TIMEOUT);
    }
}

/* Returns true if the next step goes before the next batch of entries: nothing was applied since
 * the last step, or enough entries were, or as much time has passed as that step took. */
static bool is_due(const struct compaction *compaction)
{
    struct common *common = compaction->common;
    uint64_t walks = store_compact_walks(common->store);
    raft_index applied = store_applied(common->store) - compaction->ended_applied;
    return walks && (applied == 0 || applied >= COMPACT_STEP_ROWS / walks ||
                     common_now(common) >= 2 * compaction->ended_ns - compaction->began_ns);
}

static void step_done(struct worker_job *job)
{
    struct compaction *compaction = container_of(job, struct compaction, job);
    struct common *common = compaction->common;
    compaction->in_flight = false;
    token_give(&compaction->applier->token);
    compaction->ended_ns = common_now(common);
    compaction->ended_applied = store_applied(common->store);
    note_freed(compaction);
    if (compaction->code == ERR_NO_SPACE)
        applier_refused(compaction->applier);
    else if (compaction->code != ERR_OK &&
             !applier_stall_if_damaged(compaction->applier, compaction->code))
        common_fail(common, compaction->code, &compaction->err);
    common_wake(common);
}

static void step_start(struct compaction *compaction)
{
    struct common *common = compaction->common;
    compaction->in_flight = true;
    compaction->began_ns = common_now(common);
    compaction->job = (struct worker_job){.run = step_run, .done = step_done};
    token_take(&compaction->applier->token);
    worker_submit(common->worker, WORKER_APPLY, &compaction->job);
}

static bool may_walk(const struct compaction *compaction)
{
    struct common *common = compaction->common;
    return !compaction->in_flight && !applier_is_stalled(compaction->applier) &&
           !common->stopping && !common_store_is_held(common);
}

/* Returns true if the mount has copied what its open files need from the next walk. */
static bool observer_consents(struct compaction *compaction)
{
    struct common *common = compaction->common;
    struct kv_observer *observer = compaction->applier->observer;
    if (!observer || !observer->may_compact ||
        observer->may_compact(observer, store_compact_next(common->store)))
        return true;
    compaction->consent_ns = common_now(common) + OBSERVER_REPEAT_NS;
    return false;
}

static bool end(void *part)
{
    struct compaction *compaction = part;
    struct token *token = &compaction->applier->token;
    bool was_reserved = token->is_reserved;
    token->is_reserved = false;
    answer_without_quorum(compaction);
    if (may_walk(compaction)) {
        tell_owed(compaction);
        answer_credited(compaction);
        bool goes_on = is_due(compaction) && observer_consents(compaction);
        /* If the applier is busy, the reservation keeps it from starting another batch. */
        if (goes_on && token->held)
            token->is_reserved = true;
        else if (goes_on)
            step_start(compaction);
    }
    /* Another turn is needed if entries have waited for a step that is no longer due. */
    return was_reserved && !token->held;
}

static void fail(void *part)
{
    struct compaction *compaction = part;
    compaction->is_over = true;
    LIST_FOR_EACH_SAFE(link, &compaction->waiting)
        answer(compaction, request_of(link), ERR_CLOSING);
}

static int64_t next_wake_ns(const void *part)
{
    const struct compaction *compaction = part;
    bool waits = may_walk(compaction) && !compaction->applier->token.held &&
                 store_compact_pending(compaction->common->store);
    int64_t step_ns = waits ? 2 * compaction->ended_ns - compaction->began_ns : INT64_MAX;
    step_ns = step_ns > compaction->consent_ns ? step_ns : compaction->consent_ns;
    int64_t patience_ns = patience_end_ns(compaction);
    return step_ns < patience_ns ? step_ns : patience_ns;
}

static bool is_idle(const void *part)
{
    const struct compaction *compaction = part;
    return !compaction->in_flight;
}

static bool uses_store(const void *part)
{
    return !is_idle(part);
}

const struct part_ops compaction_part = {
    .end = end,
    .next_wake_ns = next_wake_ns,
    .fail = fail,
    .is_idle = is_idle,
    .uses_store = uses_store,
};
