#include "cluster/write/propose.h"

#include "cluster/write/deadline.h"
#include "cluster/write/setting_units.h"
#include "proto/base/limits.h"
#include "proto/base/mutant.h"
#include "proto/level.h"

#include <inttypes.h>
#include <stdlib.h>

static_assert(PROPOSE_RING_SIZE > SESSION_OPEN_MAX, "every open number has a slot");

/* kv_request.stage */
enum { STAGE_WAITING = 1, STAGE_OPEN, STAGE_ANSWERED, STAGE_CROWDED, STAGE_DEFERRED };

#define SESSION_OPEN_PATIENCE_NS 500000000LL   /* an opening unanswered so long is tried again */

static struct proposal *slot(struct proposer *proposer, uint64_t number)
{
    return &proposer->ring[number & (PROPOSE_RING_SIZE - 1)];
}

static struct kv_request *request_of(struct list *link)
{
    return container_of(link, struct kv_request, link);
}

static bool is_of_lease(const struct kv_request *request)
{
    return request->kind == KV_LEASE_GRANT || request->kind == KV_LEASE_REVOKE ||
           request->kind == KV_LEASE_KEEP_ALIVE;
}

void proposer_init(struct proposer *proposer, kv_time last_stamp, struct trace *trace)
{
    *proposer = (struct proposer){.next_number = 1, .lowest_open = 1, .last_stamp = last_stamp,
                                  .trace = trace};
    list_init(&proposer->waiting);
    list_init(&proposer->crowded);
    list_init(&proposer->deferred);
    list_init(&proposer->answered);
}

void proposer_release(struct proposer *proposer)
{
    CHECK(list_is_empty(&proposer->waiting) && list_is_empty(&proposer->answered) &&
          list_is_empty(&proposer->crowded) && list_is_empty(&proposer->deferred));
    for (size_t i = 0; i < PROPOSE_RING_SIZE; i++)
        blob_unref(proposer->ring[i].payload);
}

void proposer_done(struct proposer *proposer, struct kv_request *request, enum err_code code)
{
    request->stage = STAGE_ANSWERED;
    if (code != ERR_OK && request->err.code != code)
        err_set(&request->err, code, "%s", err_text(code));
    request->err.code = code;
    list_push_back(&proposer->answered, &request->link);
}

bool proposer_takes(const struct kv_request *request)
{
    return request->kind == KV_TXN || request->kind == KV_COMPACT || request->kind == KV_AUTH ||
           request->kind == KV_ALARM || request->kind == KV_HISTORY_CHANGE || request->kind == KV_BACKUP_SAVED ||
           is_of_lease(request);
}

static size_t values_size(const struct kv_txn *txn)
{
    size_t size = 0;
    for (size_t i = 0; i < txn->success_count + txn->failure_count; i++) {
        const struct kv_op *op = i < txn->success_count ? &txn->success[i] : &txn->failure[i - txn->success_count];
        size += op->kind == KV_OP_PUT ? op->put.value.size : op->kind == KV_OP_TXN ? values_size(&op->txn) : 0;
    }
    return size;
}

/* Returns the bytes of a large request's values; 0 for a small one. */
static size_t bulk_size(const struct kv_request *request)
{
    size_t size = request->kind == KV_TXN              ? values_size(&request->txn)
                  : request->kind == KV_HISTORY_CHANGE ? request->change->edits.size : 0;
    return size > BULK_REQUEST_BYTES ? size : 0;
}

static void add_waiting(struct proposer *proposer, struct kv_request *request)
{
    request->stage = STAGE_WAITING;
    list_push_back(&proposer->waiting, &request->link);
    proposer->waiting_count++;
}

void proposer_submit(struct proposer *proposer, struct kv_request *request)
{
    CHECK(proposer_takes(request));
    if (proposer->waiting_count + proposer->deferred_count >= PROPOSE_WAITING_MAX) {
        proposer_done(proposer, request, ERR_BUSY);
    } else if (proposer->bulk_half_life_ns && bulk_size(request)) {
        request->stage = STAGE_DEFERRED;
        list_push_back(&proposer->deferred, &request->link);
        proposer->deferred_count++;
    } else {
        add_waiting(proposer, request);
    }
}

/* Returns the part of the applied bytes that counts as recent. Entries that travel in one message are applied at once,
 * however long that took. */
static uint64_t recent_applied_bytes(const struct proposer *proposer, int64_t now_ns)
{
    uint64_t took_ms = (uint64_t)((now_ns - proposer->bulk_applied_sent_ns) / NS_PER_MS);
    uint64_t recent_ms = (uint64_t)(2 * proposer->bulk_half_life_ns / NS_PER_MS);
    return took_ms > recent_ms ? proposer->bulk_applied_bytes * recent_ms / took_ms : proposer->bulk_applied_bytes;
}

uint64_t proposer_bulk_bytes(const struct proposer *proposer, int64_t now_ns)
{
    if (!proposer->bulk_half_life_ns)
        return 0;
    uint64_t recent = recent_applied_bytes(proposer, now_ns) +
                      flight_allowance(&proposer->bulk_flight, proposer->bulk_half_life_ns, now_ns);
    /* A long link may also be narrow. */
    return BULK_BYTES_MIN + recent + (2 * recent < proposer->bulk_distance_bytes ? 2 * recent : proposer->bulk_distance_bytes);
}

/* Moves the deferred requests that fit a limit to the waiting ones. 0: no limit. */
static void admit_deferred(struct proposer *proposer, uint64_t limit)
{
    for (uint64_t open = proposer->bulk_open_bytes; proposer->deferred_count; proposer->deferred_count--) {
        size_t size = bulk_size(request_of(proposer->deferred.next));
        if (limit && open && open + size > limit)
            return;
        open += size;
        add_waiting(proposer, request_of(list_pop_front(&proposer->deferred)));
    }
}

static void note_applied_bulk(struct proposer *proposer, int64_t now_ns)
{
    if (proposer->bulk_applied_bytes && proposer->bulk_half_life_ns)
        flight_note_delivery(&proposer->bulk_flight, recent_applied_bytes(proposer, now_ns), proposer->bulk_half_life_ns, now_ns);
    proposer->bulk_applied_bytes = 0;
}

static void free_slot(struct proposer *proposer, struct proposal *proposal)
{
    if (proposal->is_bulk)
        proposer->bulk_open_bytes -= proposal->payload->size;
    blob_unref(proposal->payload);
    *proposal = (struct proposal){0};
}

/* The number is answered: its slot is free, and the lowest open one may rise. */
static void close_number(struct proposer *proposer, uint64_t number)
{
    struct proposal *proposal = slot(proposer, number);
    if (proposal->is_bulk) {
        proposer->bulk_applied_bytes += proposal->payload->size;
        proposer->bulk_applied_sent_ns = proposal->sent_ns;
    }
    free_slot(proposer, proposal);
    proposer->open_count--;
    while (proposer->lowest_open < proposer->next_number &&
           !slot(proposer, proposer->lowest_open)->payload)
        proposer->lowest_open++;
}

void proposer_cancel(struct proposer *proposer, struct kv_request *request)
{
    if (request->stage == STAGE_ANSWERED)
        return;
    if (request->stage == STAGE_WAITING) {
        list_remove(&request->link);
        proposer->waiting_count--;
    } else if (request->stage == STAGE_CROWDED) {
        list_remove(&request->link);
        proposer->crowded_count--;
    } else if (request->stage == STAGE_DEFERRED) {
        list_remove(&request->link);
        proposer->deferred_count--;
    } else {
        CHECK(slot(proposer, request->number)->request == request);
        slot(proposer, request->number)->request = NULL;
    }
    proposer_done(proposer, request, ERR_CANCELED);
}

void proposer_stamp(struct proposer *proposer, struct blob *payload, kv_time wall_ns)
{
    kv_time stamp = wall_ns > proposer->last_stamp ? wall_ns : proposer->last_stamp + 1;
    proposer->last_stamp = stamp;
    entry_stamp_set(payload, stamp);
    entry_time_set(payload, stamp - wall_ns > CLOCK_TOLERANCE_MS * NS_PER_MS ? wall_ns : stamp);
}

/* The leader's node stamps what it appends; whoever forwards leaves the slot empty. */
static void stamp(struct proposer *proposer, struct raft *raft, kv_time wall_ns, struct blob *payload)
{
    if (raft_role(raft) == RAFT_LEADER)
        proposer_stamp(proposer, payload, wall_ns);
    else
        entry_stamp_set(payload, 0);
}

/* Encodes a request by the rules of the cluster's level. */
static struct blob *encode_entry(const struct proposer *proposer, const struct entry_request *request)
{
    struct entry_request with = *request;
    with.time = proposer->level >= LEVEL_TIMES ? ENTRY_TIME_OPEN : 0;
    return entry_request_encode(&with);
}

static bool gets_note(const struct proposer *proposer, const struct kv_request *request)
{
    bool changes_keys = request->kind == KV_TXN || request->kind == KV_HISTORY_CHANGE || request->kind == KV_LEASE_REVOKE;
    bool is_anonymous = request->client && request->client->user.size == 0;
    return changes_keys && !is_anonymous && proposer->host && proposer->level >= LEVEL_MOUNTS;
}

static struct blob *encode(const struct proposer *proposer, const struct kv_request *request)
{
    struct arena arena = {0};
    struct entry_request entry = {
        .session = proposer->session,
        .number = request->number,
        .lowest_open = proposer->lowest_open,
        .privileged = request->privileged,
        .publisher = request->publisher,
        .quota_base = proposer->level >= LEVEL_HISTORY_SPACE ? proposer->quota_base : 0,
        .has_client = request->client && proposer->level >= LEVEL_ACCESS,
    };
    if (entry.has_client)
        entry.client = *request->client;
    if (is_of_lease(request) && proposer->level >= LEVEL_MOUNTS)
        entry.lease_owner = request->lease.owner;
    struct buf author = {0};
    if (gets_note(proposer, request)) {
        struct note note = {.host = bytes_of_text(proposer->host),
                            .author = request->author ? *request->author : (struct author){0}};
        const struct history_change *change = request->kind == KV_HISTORY_CHANGE ? request->change : NULL;
        if (change && change->action == HISTORY_RESTORE)
            note.author.restore = change->ends_guard ? AUTHOR_GUARDED_ROLLBACK : change->has_new_times ? AUTHOR_ROLLBACK : AUTHOR_USER_RESTORE;
        note_encode(&note, &author);
    }
    entry.author = buf_bytes(&author);
    switch (request->kind) {
    case KV_HISTORY_CHANGE:
        entry.kind = ENTRY_HISTORY;
        entry.change = *request->change;
        entry.change.skips_leases = proposer->level >= LEVEL_UNDO;
        break;
    case KV_TXN:
        entry.kind = ENTRY_TXN;
        entry.txn = setting_units_convert_txn(&request->txn, &arena);
        break;
    case KV_COMPACT:
        entry.kind = ENTRY_COMPACT;
        entry.compact = request->compact;
        break;
    case KV_AUTH:
        entry.kind = ENTRY_AUTH;
        entry.auth = request->auth;
        break;
    case KV_ALARM:
        entry.kind = ENTRY_CLIENT_ALARM;
        entry.alarm = request->alarm;
        break;
    case KV_BACKUP_SAVED:
        entry.kind = ENTRY_BACKUP_SAVED;
        break;
    case KV_LEASE_GRANT:
        entry.kind = ENTRY_LEASE_GRANT;
        entry.lease = (struct kv_lease){.id = request->leased.id, .ttl_s = request->lease.ttl_s};
        break;
    default:
        entry.kind =
            request->kind == KV_LEASE_REVOKE ? ENTRY_LEASE_REVOKE : ENTRY_LEASE_RENEW;
        entry.lease.id = request->lease.id;
    }
    struct blob *payload = encode_entry(proposer, &entry);
    buf_release(&author);
    arena_release(&arena);
    return payload;
}

/* Stamps an entry and gives it to the core. Takes the payload, which nobody else holds. */
static enum err_code propose_one(struct proposer *proposer, struct raft *raft, struct blob *payload,
                                 kv_time wall_ns)
{
    stamp(proposer, raft, wall_ns, payload);
    struct entry entry = {.type = ENTRY_NORMAL, .payload = payload};
    enum err_code code = raft_propose(raft, &entry, 1);
    blob_unref(payload);
    return code;
}

enum err_code proposer_propose_own(struct proposer *proposer, struct raft *raft,
                                   const struct entry_request *request, kv_time wall_ns)
{
    return propose_one(proposer, raft, encode_entry(proposer, request), wall_ns);
}

enum err_code proposer_propose_again(struct proposer *proposer, struct raft *raft,
                                     const struct blob *payload, kv_time wall_ns)
{
    return propose_one(proposer, raft, blob_copy(blob_bytes(payload)), wall_ns);
}

/* Whether it stands in the log, and will be told here. Of a member that follows that is so only as long as its
 * log is the leader's. */
static bool is_held(const struct proposer *proposer, const struct raft *raft, struct blob *payload)
{
    struct entry entry = {.type = ENTRY_NORMAL, .payload = payload};
    return proposer->pending && pending_holds(proposer->pending, &entry, raft_applied(raft));
}

static bool dropped(enum err_code code) { return code == ERR_NO_LEADER || code == ERR_BUSY; }

static enum err_code open_session(struct proposer *proposer, struct raft *raft, kv_time wall_ns,
                                  uint64_t nonce)
{
    if (proposer->nonce && wall_ns >= proposer->opening_since_ns &&
        wall_ns - proposer->opening_since_ns < SESSION_OPEN_PATIENCE_NS)
        return ERR_OK;
    struct entry_request request = {.kind = ENTRY_SESSION_OPEN,
                                    .number = proposer->nonce ? proposer->nonce : nonce};
    struct blob *payload = encode_entry(proposer, &request);
    enum err_code code = ERR_OK;
    if (is_held(proposer, raft, payload)) {
        blob_unref(payload);
    } else {
        code = propose_one(proposer, raft, payload, wall_ns);
        if (code == ERR_OK)
            TRACE(proposer->trace, "propose session-open");
    }
    if (code == ERR_OK) {
        proposer->nonce = request.number;
        proposer->opening_since_ns = wall_ns;
    }
    return dropped(code) ? ERR_OK : code;
}

/* A request whose encoding no entry can hold is answered here. */
static bool too_big(struct proposer *proposer, struct kv_request *request, struct blob *payload)
{
    if (payload->size <= REQUEST_SIZE_MAX + ENTRY_STAMP_SIZE + KEY_SIZE_MAX)
        return false;
    err_set(&request->err, ERR_TOO_BIG, "the request has %u bytes, more than %d", payload->size,
            REQUEST_SIZE_MAX);
    request->session = request->number = 0;     /* the next one gets it */
    proposer_done(proposer, request, ERR_TOO_BIG);
    return true;
}

static void take_back(struct proposer *proposer, struct kv_request **requests, size_t count)
{
    while (count-- > 0) {
        free_slot(proposer, slot(proposer, requests[count]->number));
        proposer->open_count--;
        proposer->next_number--;
        requests[count]->stage = STAGE_WAITING;
        list_push_front(&proposer->waiting, &requests[count]->link);
        proposer->waiting_count++;
    }
}

static bool is_refused(const struct proposer *proposer, const struct kv_request *request)
{
    return proposer->refusal && !proposer->admits(request);
}

static void refuse(struct proposer *proposer, struct kv_request *request)
{
    proposer_done(proposer, request,
                  err_set(&request->err, proposer->refusal_code, "%s", proposer->refusal));
}

static enum err_code fill_batch(struct proposer *proposer, struct raft *raft, int64_t now_ns,
                                kv_time wall_ns, size_t *ret_count)
{
    struct entry entries[PROPOSE_BATCH_MAX];
    struct kv_request *requests[PROPOSE_BATCH_MAX];
    size_t count = 0;
    LIST_FOR_EACH_SAFE(link, &proposer->waiting) {
        if (count == PROPOSE_BATCH_MAX ||
            proposer->next_number - proposer->lowest_open >= SESSION_OPEN_MAX)
            break;
        struct kv_request *request = request_of(link);
        if (is_refused(proposer, request) && !proposer->refuses_at_once)
            continue;
        list_remove(link);
        proposer->waiting_count--;
        if (is_refused(proposer, request)) {
            refuse(proposer, request);
            continue;
        }
        request->number = proposer->next_number;
        request->session = proposer->session;
        struct blob *payload = encode(proposer, request);
        if (too_big(proposer, request, payload)) {
            blob_unref(payload);
            continue;
        }
        stamp(proposer, raft, wall_ns, payload);
        request->stage = STAGE_OPEN;
        bool is_bulk = payload->size > BULK_REQUEST_BYTES;
        *slot(proposer, proposer->next_number) =
            (struct proposal){.request = request, .payload = payload, .is_bulk = is_bulk, .sent_ns = now_ns};
        proposer->bulk_open_bytes += is_bulk ? payload->size : 0;
        proposer->next_number++;
        proposer->open_count++;
        TRACE(proposer->trace, "propose number=%" PRIu64 " bytes=%u", request->number,
              payload->size);
        entries[count] = (struct entry){.type = ENTRY_NORMAL, .payload = payload};
        requests[count++] = request;
    }
    *ret_count = count;
    if (count == 0)
        return ERR_OK;
    enum err_code code = raft_propose(raft, entries, count);
    if (code != ERR_OK) {
        take_back(proposer, requests, count);
        *ret_count = 0;
    } else {
        proposer->used_ns = now_ns;
    }
    return dropped(code) ? ERR_OK : code;
}

/* If a request meets an expired session and has to be repeated, as after an election, its outcome is unknown. */
static bool needs_fresh_session(const struct proposer *proposer, int64_t now_ns)
{
    bool has_requests = proposer->waiting_count || proposer->deferred_count;
    return has_requests && !proposer->open_count && now_ns - proposer->used_ns > SESSION_IDLE_NS / 2;
}

enum err_code proposer_fill(struct proposer *proposer, struct raft *raft, int64_t now_ns,
                            kv_time wall_ns, uint64_t nonce)
{
    note_applied_bulk(proposer, now_ns);
    if (raft_leader(raft) == RAFT_NOBODY)
        return ERR_OK;
    if (!proposer->session || needs_fresh_session(proposer, now_ns)) {
        proposer->session = 0;
        proposer->used_ns = now_ns;
        return open_session(proposer, raft, wall_ns, nonce);
    }
    enum err_code code = ERR_OK;
    size_t count = 1;
    while (code == ERR_OK && count > 0)
        code = fill_batch(proposer, raft, now_ns, wall_ns, &count);
    if (code != ERR_OK || proposer->waiting_count || !proposer->deferred_count)
        return code;
    admit_deferred(proposer, proposer_bulk_bytes(proposer, now_ns));
    return proposer->waiting_count ? proposer_fill(proposer, raft, now_ns, wall_ns, nonce) : ERR_OK;
}

static bool is_due(const struct proposal *proposal, bool leads, int64_t before_ns)
{
    return before_ns == 0 || proposal->refused || (!leads && proposal->sent_ns <= before_ns);
}

enum err_code proposer_repeat(struct proposer *proposer, struct raft *raft, int64_t now_ns,
                              int64_t before_ns, kv_time wall_ns)
{
    bool leads = raft_role(raft) == RAFT_LEADER;
    if (!before_ns)
        proposer->opening_since_ns = 0;
    enum err_code code = ERR_OK;
    for (uint64_t number = proposer->lowest_open;
         code == ERR_OK && number < proposer->next_number; number++) {
        struct proposal *proposal = slot(proposer, number);
        if (!proposal->payload || !is_due(proposal, leads, before_ns))
            continue;
        proposal->refused = false;
        if ((leads || before_ns) && is_held(proposer, raft, proposal->payload))
            continue;
        proposal->sent_ns = now_ns;
        code = proposer_propose_again(proposer, raft, proposal->payload, wall_ns);
        proposal->refused = dropped(code);
        proposal->repeated |= !proposal->refused;
        if (proposal->refused)
            code = ERR_OK;
    }
    return code;
}

static struct proposal *find(struct proposer *proposer, uint64_t session, uint64_t number)
{
    if (session == 0 || session != proposer->session || number < proposer->lowest_open ||
        number >= proposer->next_number || !slot(proposer, number)->payload)
        return NULL;
    return slot(proposer, number);
}

static const struct kv_request *waiter(const struct proposer *proposer, const struct entry *entry)
{
    uint64_t session = 0, number = 0;
    if (!pending_name(entry, &session, &number))
        return NULL;
    const struct proposal *proposal = find((struct proposer *)proposer, session, number);
    return proposal ? proposal->request : NULL;
}

bool proposer_wants(const struct proposer *proposer, const struct entry *entry)
{
    return waiter(proposer, entry) != NULL;
}

bool proposer_is_own(const struct proposer *proposer, const struct entry *entry)
{
    const struct kv_request *request = waiter(proposer, entry);
    return request && !request->is_guest;
}

static void session_opened(struct proposer *proposer, const struct store_result *result)
{
    if (result->number != proposer->nonce || proposer->nonce == 0)
        return;
    proposer->session = result->session;
    proposer->next_number = proposer->lowest_open = 1;
    proposer->nonce = 0;
    TRACE(proposer->trace, "session open");
}

/* The session is gone. What was sent once did not happen and is sent again in the next session; what
 * was repeated may have happened. */
static void session_lost(struct proposer *proposer)
{
    LIST_HEAD(again);
    for (uint64_t number = proposer->lowest_open; number < proposer->next_number; number++) {
        struct proposal *proposal = slot(proposer, number);
        struct kv_request *request = proposal->request;
        if (request && proposal->repeated) {
            proposer_done(proposer, request, ERR_SESSION_LOST);
        } else if (request) {
            request->stage = STAGE_WAITING;
            list_push_back(&again, &request->link);
            proposer->waiting_count++;
        }
        free_slot(proposer, proposal);
    }
    list_splice_back(&again, &proposer->waiting);   /* the older ones first */
    list_splice_back(&proposer->waiting, &again);
    proposer->open_count = 0;
    proposer->session = 0;
    proposer->next_number = proposer->lowest_open = 1;
}

static void crowd(struct proposer *proposer, struct kv_request *request)
{
    request->stage = STAGE_CROWDED;
    list_push_back(&proposer->crowded, &request->link);
    proposer->crowded_count++;
}

void proposer_retry_crowded(struct proposer *proposer)
{
    LIST_FOR_EACH(link, &proposer->crowded)
        request_of(link)->stage = STAGE_WAITING;
    list_splice_back(&proposer->waiting, &proposer->crowded);
    proposer->waiting_count += proposer->crowded_count;
    proposer->crowded_count = 0;
}

void proposer_answer(struct proposer *proposer, struct store_result *result)
{
    if (result->stamp > proposer->last_stamp)
        proposer->last_stamp = result->stamp;
    if (result->is_session_open) {
        session_opened(proposer, result);
        return;
    }
    struct proposal *proposal = find(proposer, result->session, result->number);
    if (!proposal)
        return;
    if (result->is_session_unknown) {
        session_lost(proposer);
        return;
    }
    struct kv_request *request = proposal->request;
    if (request && result->fits_compacted) {
        crowd(proposer, request);
    } else if (request) {
        request->revision = result->revision;
        if (result->code != ERR_OK)
            request->err = result->err;
        if (is_of_lease(request))
            request->leased = (struct kv_lease_result){.id = result->lease.id,
                                                       .ttl_s = result->lease.ttl_s,
                                                       .granted_ttl_s = result->lease.ttl_s};
        else
            request->result = result->result;
        arena_release(&request->arena);
        request->arena = result->arena;
        result->arena = (struct arena){0};
        TRACE(proposer->trace, "answer number=%" PRIu64 " code=%s revision=%" PRId64,
              result->number, err_name(result->code), result->revision);
        proposer_done(proposer, request,
                      result->is_response_lost ? err_set_cause(&request->err, ERR_SESSION_LOST, ERR_CAUSE_VALUE_LOST, KV_VALUE_LOST) : result->code);
    }
    close_number(proposer, result->number);
}

struct expiry {
    int64_t now_ns, progress_ns;
    int64_t next_ns;    /* the earliest deadline that has not passed */
};

static bool has_expired(struct expiry *expiry, const struct kv_request *request)
{
    int64_t deadline_ns = deadline_after_progress(request->submitted_ns, request->deadline_ns, expiry->progress_ns);
    if (deadline_ns > expiry->now_ns && deadline_ns < expiry->next_ns)
        expiry->next_ns = deadline_ns;
    return deadline_ns <= expiry->now_ns;
}

/* Answers what is past its deadline in a list of count requests. */
static void expire_list(struct proposer *proposer, struct list *list, size_t *count,
                        enum err_code code, struct expiry *expiry)
{
    LIST_FOR_EACH_SAFE(link, list) {
        if (!has_expired(expiry, request_of(link)))
            continue;
        list_remove(link);
        (*count)--;
        struct kv_request *request = request_of(link);
        if (is_refused(proposer, request) &&
            (proposer->refuses_at_once || request->submitted_ns >= proposer->refusal_since_ns))
            refuse(proposer, request);
        else
            proposer_done(proposer, request, code);
    }
}

int64_t proposer_expire(struct proposer *proposer, int64_t now_ns, int64_t progress_ns, bool has_leader)
{
    /* Below the level, a request has waited for a leader that raises it, not for other requests. */
    bool lacks_level = proposer->awaits_level || proposer->refusal;
    enum err_code code = has_leader && !lacks_level ? ERR_BUSY : ERR_NO_LEADER;
    struct expiry expiry = {now_ns, progress_ns, INT64_MAX};
    expire_list(proposer, &proposer->waiting, &proposer->waiting_count, code, &expiry);
    expire_list(proposer, &proposer->crowded, &proposer->crowded_count, code, &expiry);
    expire_list(proposer, &proposer->deferred, &proposer->deferred_count, code, &expiry);
    for (uint64_t number = proposer->lowest_open; number < proposer->next_number; number++) {
        struct proposal *proposal = slot(proposer, number);
        if (!proposal->request || !has_expired(&expiry, proposal->request))
            continue;
        proposer_done(proposer, proposal->request,
                      MUTANT(UNKNOWN_TOLD_AS_UNDONE) ? ERR_NO_LEADER : ERR_TIMEOUT);
        proposal->request = NULL;
    }
    return expiry.next_ns;
}

bool proposer_is_waited_for(const struct proposer *proposer)
{
    if (proposer->waiting_count || proposer->crowded_count || proposer->deferred_count)
        return true;
    for (uint64_t number = proposer->lowest_open; number < proposer->next_number; number++)
        if (proposer->ring[number & (PROPOSE_RING_SIZE - 1)].request)
            return true;
    return false;
}

void proposer_refuse_waiting(struct proposer *proposer, enum err_code code)
{
    struct list *link;
    proposer_retry_crowded(proposer);
    admit_deferred(proposer, 0);
    while ((link = list_pop_front(&proposer->waiting))) {
        proposer->waiting_count--;
        proposer_done(proposer, request_of(link), code);
    }
}

void proposer_fail(struct proposer *proposer, enum err_code code)
{
    proposer_refuse_waiting(proposer, code);
    for (uint64_t number = proposer->lowest_open; number < proposer->next_number; number++) {
        struct proposal *proposal = slot(proposer, number);
        if (proposal->request)
            proposer_done(proposer, proposal->request, ERR_TIMEOUT);
        proposal->request = NULL;
    }
}
