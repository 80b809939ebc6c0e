#include "cluster/member/kv/reads.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "mvcc/backend/findings.h"
#include "proto/base/mem.h"

#define READ_ROUND_PATIENCE_NS (500 * NS_PER_MS) /* then it is asked again, with a new id */
#define READ_ROUND_MAX_NS (2 * NS_PER_S)         /* of an earlier round, that is added to it */
#define PENDING_BYTES_MAX ((size_t)32 * MIB)     /* above it, reads of clients run one at a time */

static struct kv_request *request_of(struct list *link)
{
    return container_of(link, struct kv_request, link);
}

/* kv_request.stage of reads; the proposer has its own numbers below these. */
enum { STAGE_READ = 16, STAGE_READ_JOB };

void reads_init(struct reads *reads)
{
    list_init(&reads->starting);
    list_init(&reads->waiting);
    list_init(&reads->asking);
    list_init(&reads->confirmed);
    list_init(&reads->early);
    list_init(&reads->lengthy);
    list_init(&reads->damaged);
}

static void release(void *part)
{
    struct reads *reads = part;
    blob_unref(reads->context);
}

/* ---- reading ---- */

/* Reads a lease. now: wall clock; the time left is an estimate, for people. */
static enum err_code read_lease(struct store *store, struct kv_request *request, kv_time now)
{
    struct kv_lease_result *leased = &request->leased;
    if (now < store_clock(store))
        now = store_clock(store);
    enum err_code code =
        store_lease(store, request->lease.id, request->lease.want_keys, now, &request->arena,
                    leased, &leased->ttl_s, &request->revision, &request->err);
    if (code)
        *leased = (struct kv_lease_result){.id = request->lease.id, .ttl_s = -1};
    return code;
}

static enum err_code list_leases(struct store *store, struct kv_request *request)
{
    enum err_code code = store_lease_list(store, request->lease.owner, &request->arena,
                                          &request->leased, &request->revision, &request->err);
    return code || !request->client ? code
                                    : store_lease_permit(store, request->client, &request->err);
}

/* steps: see store_read. */
static enum err_code read_now(struct store *store, struct kv_request *request, kv_time now,
                              size_t steps)
{
    switch (request->kind) {
    case KV_RANGE:
    case KV_LOOKUP:
    case KV_LIST:
    case KV_HISTORY_QUERY:
        return store_read(store, request, steps);
    case KV_LEASE_TIME_TO_LIVE:
        return read_lease(store, request, now);
    case KV_LEASE_LIST:
        return list_leases(store, request);
    default:
        request->revision = store_revision(store);
        return ERR_OK;
    }
}

/* Reads within steps, and counts the result in ret_size. Returns BUSY for a read that must wait
 * among the long ones, so that a burst of reads cannot fill the memory with results. */
static enum err_code read_short(struct reads *reads, struct kv_request *request, kv_time now,
                                size_t steps, size_t *ret_size)
{
    *ret_size = 0;
    if (request->is_guest && request->kind == KV_RANGE && reads->pending_bytes > PENDING_BYTES_MAX)
        return ERR_BUSY;
    enum err_code code = read_now(reads->common->store, request, now, steps);
    *ret_size = request->arena.taken;
    reads->pending_bytes += *ret_size;
    return code;
}

struct read_job {
    struct worker_job job;
    struct reads *reads;
    struct kv_request *request;
    kv_time now;
    size_t steps; /* 0: it is the long one */
    enum err_code code;
    size_t size;      /* in pending_bytes */
    uint64_t repairs; /* common->repair.count before it ran */
};

static void read_run(struct worker_job *base)
{
    struct read_job *job = container_of(base, struct read_job, job);
    job->code = job->steps ? read_short(job->reads, job->request, job->now, job->steps, &job->size)
                           : read_now(job->reads->common->store, job->request, job->now, 0);
}

/* Ends a read, on the loop: the lessor belongs to it. Observers hear of a change before any answer
 * that shows it: a read of what the apply thread has just written is served again when they
 * have. */
static void read_end(struct reads *reads, struct kv_request *request, enum err_code code)
{
    struct common *common = reads->common;
    /* The read has met damage that peers may repair, so it waits for that. */
    if (code && !common->is_alone && !common->repair.is_stuck &&
        findings_explain(store_backend(common->store)->findings, code)) {
        request->stage = STAGE_READ;
        list_push_back(&reads->damaged, &request->link);
        return;
    }
    if (!applier_has_told(reads->applier, request->revision)) {
        raft_index applied = store_applied(reads->common->store);
        if (applied > reads->index) /* the store may be opened again, with less in it */
            reads->index = applied;
        request->stage = STAGE_READ;
        request->err = (struct err){0};
        list_push_back(&reads->early, &request->link);
        return;
    }
    if (request->kind == KV_LEASE_TIME_TO_LIVE && code == ERR_OK)
        leases_fill(reads->leases, common_now(reads->common), &request->leased);
    proposer_done(reads->proposer, request, code);
}

/* Queues a read among the long ones, which run one at a time. The store may be reopened at an
 * earlier index while it waits, so it runs only when the present index is applied. */
static void read_is_lengthy(struct reads *reads, struct kv_request *request)
{
    raft_index applied = store_applied(reads->common->store);
    if (applied > reads->lengthy_index)
        reads->lengthy_index = applied;
    request->stage = STAGE_READ;
    list_push_back(&reads->lengthy, &request->link);
}

static void read_done(struct worker_job *base)
{
    struct read_job *job = container_of(base, struct read_job, job);
    struct reads *reads = job->reads;
    reads->jobs--;
    reads->ended_bytes += job->size;
    if (job->code == ERR_CORRUPT && job->repairs < reads->repairs)
        reads->repairs = job->repairs; /* a repair has ended meanwhile: makes follow_repair retry */
    if (!job->steps)
        reads->has_lengthy = false;
    if (job->code == ERR_BUSY)
        read_is_lengthy(reads, job->request);
    else
        read_end(reads, job->request, job->code);
    free(job);
    common_wake(reads->common);
}

static void read_submit(struct reads *reads, struct kv_request *request, kv_time now, size_t steps)
{
    struct read_job *job = mem_xzalloc(sizeof *job);
    *job = (struct read_job){
        {.run = read_run, .done = read_done}, reads, request, now, steps, ERR_OK, 0,
        reads->common->repair.count};
    request->stage = STAGE_READ_JOB;
    reads->jobs++;
    worker_submit(reads->common->worker, WORKER_READ, &job->job);
}

static void serve_lengthy(struct reads *reads)
{
    struct common *common = reads->common;
    if (reads->has_lengthy || common_store_is_held(common) || list_is_empty(&reads->lengthy) ||
        store_applied(common->store) < reads->lengthy_index)
        return;
    reads->has_lengthy = true;
    read_submit(reads, request_of(list_pop_front(&reads->lengthy)), 0, 0);
}

static bool is_long_query(const struct history_query *query)
{
    switch (query->kind) {
    case HISTORY_TIMES:
        return query->time_count != 1;
    case HISTORY_LOG:
    case HISTORY_DIFF:
    case HISTORY_PLAN:
    case HISTORY_UNDO_PLAN:
    case HISTORY_PIN_PLAN:
    case HISTORY_EVENTS:
    case HISTORY_LIST:
    case HISTORY_EFFECT:
    case HISTORY_EFFECTS:
    case HISTORY_ERASE_PLAN:
    case HISTORY_ERASE_SEARCH:
    case HISTORY_ERASE_FOUND_PLAN:
    case HISTORY_CONTENTS:
    case HISTORY_LOCKS:
        return true;
    case HISTORY_PINS:
    case HISTORY_FEED:
        break;
    }
    return false;
}

/* Returns true if the loop need not try: many rows are asked for, and are not known already. */
static bool is_long(struct store *store, const struct kv_request *request)
{
    if (request->kind == KV_RANGE && request->range.known_revision &&
        store_revision(store) - request->range.known_revision < RANGE_CHUNK_ROWS)
        return false;
    if (request->kind == KV_HISTORY_QUERY)
        return is_long_query(request->query);
    if (request->kind == KV_LEASE_LIST || request->kind == KV_LEASE_TIME_TO_LIVE)
        return request->kind == KV_LEASE_LIST || request->lease.want_keys;
    if (request->kind != KV_RANGE || request->range.range_end.size == 0)
        return request->kind == KV_LIST && request->list.limit > RANGE_CHUNK_ROWS;
    return request->range.limit == 0 || request->range.limit > RANGE_CHUNK_ROWS ||
           request->range.sort_order != KV_SORT_NONE;
}

static void serve(struct reads *reads, struct kv_request *request)
{
    struct common *common = reads->common;
    int64_t now = request->kind == KV_CURRENT ? 0 : common_now(common);
    kv_time wall = request->kind == KV_LEASE_TIME_TO_LIVE ? clock_wall_ns(common->clock) : 0;
    /* A read of one key is tried on the loop even after a slow read. */
    bool point =
        request->kind != KV_LIST && !(request->kind == KV_RANGE && request->range.range_end.size);
    if (is_long(common->store, request) || (!point && now < reads->slow_until_ns)) {
        /* A full page of history exceeds READ_SHORT_STEPS, and that attempt would be wasted. So a
         * query takes the place of the long read at once if nobody else wants it. */
        bool is_the_long_one = request->kind == KV_HISTORY_QUERY && !reads->has_lengthy &&
                               list_is_empty(&reads->lengthy);
        reads->has_lengthy |= is_the_long_one;
        read_submit(reads, request, wall, is_the_long_one ? 0 : READ_SHORT_STEPS);
        return;
    }
    size_t size;
    enum err_code code = read_short(reads, request, wall, READ_LOOP_STEPS, &size);
    reads->ended_bytes += size;
    if (now) {
        int64_t end = common_now(common);
        if (end - now > READ_SLOW_NS)
            reads->slow_until_ns = end + NS_PER_S;
    }
    if (code == ERR_BUSY)
        read_submit(reads, request, wall, READ_SHORT_STEPS);
    else
        read_end(reads, request, code);
}

/* Returns true if the local state is as new as any answer given before, without a round: this
 * member is alone and leads, and has applied all that was committed with the first entry of its
 * term. After a restart that is the end of the replay. */
static bool is_current(struct reads *reads)
{
    struct common *common = reads->common;
    if (!common->is_alone || raft_role(common->raft) != RAFT_LEADER)
        return false;
    raft_term term = raft_current_term(common->raft);
    if (reads->current_term != term) {
        if (!raft_committed_in_term(common->raft))
            return false;
        reads->current_term = term;
        reads->current_from = raft_committed(common->raft);
    }
    return store_applied(common->store) >= reads->current_from;
}

static void serve_list(struct reads *reads, struct list *list)
{
    struct list *link;
    while ((link = list_pop_front(list)))
        serve(reads, request_of(link));
}

/* Lets the reads of the round in flight wait for the next one. A late response is ignored. */
static void drop_round(struct reads *reads)
{
    blob_unref(reads->context);
    reads->context = NULL;
    list_splice_back(&reads->waiting, &reads->asking);
}

static void ask(struct reads *reads)
{
    struct common *common = reads->common;
    uint8_t id[READ_CONTEXT_ID_SIZE];
    put_le64(id, common->identity.generation ^ rand_u64(&common->rand));
    put_le64(id + 8, ++reads->context_count);
    struct blob *context = read_context_new(id, read_lease_request(&reads->lease, common));
    blob_unref(reads->context);
    reads->context = read_grants_decide(reads->grants, common->identity.member_id, context);
    blob_unref(context);
    reads->asked_ns = common_now(common);
    reads->asked_term = raft_current_term(common->raft);
    if (raft_read_index(common->raft, reads->context) != ERR_OK)
        drop_round(reads); /* no leader: the next turn tries again */
}

static bool has_read_of_strict_mount(struct list *list)
{
    LIST_FOR_EACH(link, list)
        if (request_of(link)->is_of_strict_mount)
            return true;
    return false;
}

void reads_state(struct reads *reads, const struct raft_read_state *state)
{
    if (!reads->context || !read_context_matches(reads->context, state->context))
        return;
    reads->round_ns = common_now(reads->common) - reads->asked_ns;
    if (has_read_of_strict_mount(&reads->asking))
        read_advice_on_round(&reads->advice, reads->common, reads->round_ns);
    startup_confirm(reads->startup, state->index);
    read_lease_on_response(&reads->lease, reads->common, state);
    blob_unref(reads->context);
    reads->context = NULL;
    if (list_is_empty(&reads->asking)) /* a renewal, or the round of the start */
        return;
    if ((list_is_empty(&reads->confirmed) && list_is_empty(&reads->early)) ||
        state->index > reads->index)
        reads->index = state->index;
    list_splice_back(&reads->confirmed, &reads->asking);
}

/* Returns true if the round in flight counts as lost. A response to it would be ignored from then
 * on, so the next one gets more time. */
static bool give_up_round(struct reads *reads)
{
    const struct common *common = reads->common;
    if (common->leader == RAFT_NOBODY)
        reads->round_ns = 0;
    if (!reads->context)
        return false;
    int64_t age_ns = common_now(common) - reads->asked_ns;
    int64_t earlier_ns = reads->round_ns < READ_ROUND_MAX_NS ? reads->round_ns : READ_ROUND_MAX_NS;
    return age_ns > READ_ROUND_PATIENCE_NS + 2 * common->speed.round_trip_ns + earlier_ns;
}

static void fail_list(struct reads *reads, struct list *list, enum err_code code)
{
    struct list *link;
    while ((link = list_pop_front(list)))
        proposer_done(reads->proposer, request_of(link), code);
}

static int64_t expire_list(struct reads *reads, struct list *list, int64_t now_ns);

/* Ends or repeats the reads that damage holds up. */
static void follow_repair(struct reads *reads)
{
    struct common *common = reads->common;
    if (reads->repairs != common->repair.count) {
        reads->repairs = common->repair.count;
        LIST_FOR_EACH(link, &reads->damaged) {
            arena_clear(&request_of(link)->arena);
            request_of(link)->err = (struct err){0};
        }
        list_splice_back(&reads->confirmed, &reads->damaged);
    }
    if (!list_is_empty(&reads->damaged)) /* a deadline may have passed on a worker */
        (void)expire_list(reads, &reads->damaged, common_now(common));
    if (!common->repair.is_stuck)
        return;
    fail_list(reads, &reads->damaged, MUTANT(DAMAGE_READ_SUCCEEDS) ? ERR_OK : ERR_CORRUPT);
    if (common->is_alone && reads->applier->is_damaged && raft_committed_in_term(common->raft) &&
        !is_current(reads))
        fail_list(reads, &reads->waiting, ERR_CORRUPT); /* the replay of its log has stalled */
}

/* Serves a serializable read, or lets it wait. The mount of a store that cannot be repaired is the
 * last way to copy its files, so it gets whatever state there is. */
static void submit_local(struct reads *reads, struct kv_request *request)
{
    bool is_salvage = reads->startup->state == STARTUP_DAMAGED;
    request->stage = STAGE_READ;
    if (is_salvage && request->is_guest)
        proposer_done(reads->proposer, request, ERR_CORRUPT);
    else if (!is_salvage && !startup_is_done(reads->startup))
        list_push_back(&reads->starting, &request->link);
    else if (common_store_is_held(reads->common))
        list_push_back(&reads->confirmed, &request->link);
    else
        serve(reads, request);
}

static void follow_startup(struct reads *reads)
{
    if (!startup_is_done(reads->startup) && reads->startup->state != STARTUP_DAMAGED)
        return;
    struct list *link;
    while ((link = list_pop_front(&reads->starting)))
        submit_local(reads, request_of(link));
}

/* Moves the reads through the states in reads.h: serves those whose index is applied, gives up a
 * round that is lost, and begins the next round if anything needs one. */
static bool answer(void *part)
{
    struct reads *reads = part;
    struct common *common = reads->common;
    bool served = false;
    reads->pending_bytes -= reads->ended_bytes;
    reads->ended_bytes = 0;
    follow_repair(reads);
    if (!reads->applier->is_writing)
        list_splice_back(&reads->confirmed, &reads->early);
    if (is_current(reads)) {
        list_splice_back(&reads->confirmed, &reads->asking);
        list_splice_back(&reads->confirmed, &reads->waiting);
        reads->index = 0;
        startup_confirm(reads->startup, reads->current_from);
    }
    follow_startup(reads);
    bool is_applied = store_applied(common->store) >= reads->index || MUTANT(READ_BEFORE_APPLIED);
    if (!list_is_empty(&reads->confirmed) && is_applied && !common_store_is_held(common) &&
        !reads->proposer->awaits_level) {
        serve_list(reads, &reads->confirmed);
        served = true;
    }
    serve_lengthy(reads);
    if (reads->context && reads->asked_term != raft_current_term(common->raft))
        drop_round(reads);
    bool stale = give_up_round(reads);
    if (stale)
        list_splice_back(&reads->waiting, &reads->asking);
    bool wants_round = !list_is_empty(&reads->waiting) || reads->lease.is_wanted ||
                       startup_wants_read_index(reads->startup);
    /* A member that is alone never asks: raft would answer at once, with a commit index that a
     * restart may have found too low; is_current knows better. */
    if ((!reads->context || stale) && wants_round && raft_leader(common->raft) != RAFT_NOBODY &&
        !common->is_alone) {
        if (stale && (!list_is_empty(&reads->waiting) || startup_wants_read_index(reads->startup)))
            reads->round_ns += READ_ROUND_PATIENCE_NS;
        list_splice_back(&reads->asking, &reads->waiting);
        ask(reads);
        served |= reads->context != NULL; /* so that it is sent in this turn */
    }
    return served;
}

/* Ends the reads in list that have timed out, and returns the next deadline. Unless a timeout is
 * fixed, it is extended by the progress of what the read waits for: the cluster, a repair, or
 * the start. */
static int64_t expire_list(struct reads *reads, struct list *list, int64_t now_ns)
{
    int64_t next = INT64_MAX;
    LIST_FOR_EACH_SAFE(link, list) {
        struct kv_request *request = request_of(link);
        int64_t deadline_ns =
            request->is_timeout_fixed
                ? request->deadline_ns
                : common_deadline_ns(reads->common, request->submitted_ns, request->deadline_ns);
        if (list == &reads->damaged && !request->is_timeout_fixed)
            deadline_ns = deadline_after_progress(request->submitted_ns, request->deadline_ns,
                                                  reads->common->repair.progress_ns);
        if (list == &reads->starting && !request->is_timeout_fixed &&
            startup_is_advancing(reads->startup))
            deadline_ns =
                deadline_after_progress(request->submitted_ns, request->deadline_ns, now_ns);
        if (deadline_ns <= now_ns) {
            list_remove(link);
            proposer_done(reads->proposer, request,
                          list == &reads->damaged ? ERR_CORRUPT : ERR_TIMEOUT);
        } else if (deadline_ns < next) {
            next = deadline_ns;
        }
    }
    return next;
}

int64_t reads_expire(struct reads *reads, int64_t now_ns)
{
    struct list *lists[] = {&reads->waiting, &reads->asking,  &reads->confirmed,
                            &reads->early,   &reads->damaged, &reads->starting};
    int64_t next = INT64_MAX;
    for (size_t i = 0; i < ARRAY_COUNT(lists); i++) {
        int64_t due = expire_list(reads, lists[i], now_ns);
        next = due < next ? due : next;
    }
    return next;
}

static void fail(void *part)
{
    struct reads *reads = part;
    struct list *lists[] = {&reads->waiting, &reads->asking,  &reads->confirmed,
                            &reads->early,   &reads->lengthy, &reads->starting};
    for (size_t i = 0; i < ARRAY_COUNT(lists); i++)
        fail_list(reads, lists[i], ERR_CLOSING);
    fail_list(reads, &reads->damaged, ERR_CORRUPT);
}

/* Returns true if a linearizable read that has just arrived needs no round. */
static bool may_serve_now(struct reads *reads, bool allows_read_lease)
{
    if (reads->proposer->awaits_level)
        return false;
    if (is_current(reads))
        return list_is_empty(&reads->confirmed);
    return allows_read_lease && read_lease_admit(&reads->lease, reads->common);
}

bool reads_may_reuse(struct reads *reads, kv_rev revision, bool allows_read_lease)
{
    struct common *common = reads->common;
    if (common_is_ending(common) || common_store_is_held(common) ||
        store_revision(common->store) != revision || !may_serve_now(reads, allows_read_lease))
        return false;
    if (reads->lease.is_wanted && !reads->context)
        common_wake(common);
    /* The apply thread may have gone on. It publishes the revision before the applied index. */
    return store_revision(common->store) == revision;
}

void reads_submit(struct reads *reads, struct kv_request *request)
{
    if (kv_is_serializable(request)) {
        submit_local(reads, request);
    } else if (!common_store_is_held(reads->common) &&
               may_serve_now(reads, request->allows_read_lease)) {
        serve(reads, request);
    } else {
        request->stage = STAGE_READ;
        list_push_back(&reads->waiting, &request->link);
    }
}

bool reads_cancel(struct reads *reads, struct kv_request *request)
{
    if (request->stage != STAGE_READ)
        return request->stage == STAGE_READ_JOB;
    list_remove(&request->link);
    proposer_done(reads->proposer, request, ERR_CANCELED);
    common_wake(reads->common);
    return true;
}

static bool is_idle(const void *part)
{
    const struct reads *reads = part;
    return reads->jobs == 0;
}

static bool uses_store(const void *part)
{
    return !is_idle(part);
}

const struct part_ops reads_part = {
    .answer = answer,
    .stop = fail,
    .fail = fail,
    .is_idle = is_idle,
    .uses_store = uses_store,
    .release = release,
};

/* ---- advice on slow reads ---- */

static void advise(struct read_advice *advice, struct common *common)
{
    char text[sizeof common->notices[0].text];
    snprintf(text, sizeof text,
             "each name lookup waits for a round trip of %" PRId64 " ms; the mount option "
             "reads=lease avoids that, but saves then wait for this host",
             common->speed.distance_ns / NS_PER_MS);
    common_show_notice(common, KV_NOTICE_SLOW_READS, text);
    if (!advice->is_logged)
        common_say(common, LOG_LEVEL_NOTICE, "slow reads: %s", text);
    advice->is_logged = true;
}

void read_advice_on_round(struct read_advice *advice, struct common *common, int64_t round_ns)
{
    bool is_far = round_ns >= READ_ADVICE_FAR_NS && common->speed.distance_ns >= READ_ADVICE_FAR_NS;
    if (!is_far) {
        advice->slow_rounds = 0;
        common_end_notice(common, KV_NOTICE_SLOW_READS);
        return;
    }
    advice->slow_rounds += advice->slow_rounds < READ_ADVICE_ROUNDS;
    if (advice->slow_rounds == READ_ADVICE_ROUNDS)
        advise(advice, common);
}
