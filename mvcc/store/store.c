/* Ties the parts together: opening, one entry after the other into a batch, the batch into the backend,
 * and then what readers may see (reading.c).
 *
 * An entry changes three things outside the batch's rows: the writer's state (struct store_state), and
 * the counters of quota, sessions and settings. All of them go into the same batch at commit, so that
 * what is found after a crash is the state after some whole batch, with the index to go on from.
 */
#include "mvcc/store/store.h"

#include <stdlib.h>

#include "mvcc/backend/values.h"
#include "mvcc/store/erase.h"
#include "mvcc/store/lease_rows.h"
#include "mvcc/store/links.h"
#include "mvcc/store/publishers.h"
#include "mvcc/store/restore.h"
#include "mvcc/store/store_internal.h"
#include "proto/base/check.h"
#include "proto/base/hash.h"
#include "proto/base/mem.h"
#include "proto/kv_pb.h"

#define STATE_SIZE 64
#define STATE_SIZE_BARE 48              /* without a hash: as programs wrote it that knew none */
#define IDENTITY_SIZE 28
#define FIRST_REVISION 1
#define CHANGES_KEPT 16384              /* room for more is given back after a batch */

/* ---- opening ---- */

void store_state_put(struct store *store)
{
    const struct store_state *state = &store->state;
    uint8_t *place = batch_put_place(store->batch, BYTES_LITERAL(META_STATE), STATE_SIZE);
    store->writes++;
    put_le64(place, state->applied);
    put_le64(place + 8, state->term);
    put_le64(place + 16, (uint64_t)state->revision);
    put_le64(place + 24, (uint64_t)state->floor);
    put_le64(place + 32, (uint64_t)state->floor_time);
    put_le64(place + 40, (uint64_t)state->clock);
    put_le64(place + 48, state->hash);
    put_le64(place + 56, state->since);
}

static enum err_code row_missing(const char *name, struct err *err)
{
    return err_set(err, ERR_CORRUPT, "row '%s' of the store is missing or damaged", name);
}

enum err_code store_state_found(enum err_code found, struct bytes row, struct store_state *ret,
                                struct err *err)
{
    if (found)
        return found == ERR_NOT_FOUND ? row_missing(META_STATE, err) : found;

    struct cursor cursor = cursor_of(row);
    struct store_state state;
    bool has_hash = row.size != STATE_SIZE_BARE;
    state.applied = cursor_le64(&cursor);
    state.term = cursor_le64(&cursor);
    state.revision = (kv_rev)cursor_le64(&cursor);
    state.floor = (kv_rev)cursor_le64(&cursor);
    state.floor_time = (kv_time)cursor_le64(&cursor);
    state.clock = (kv_time)cursor_le64(&cursor);
    state.hash = has_hash ? cursor_le64(&cursor) : 0;
    state.since = has_hash ? cursor_le64(&cursor) : state.applied;
    bool is_sane = state.revision >= FIRST_REVISION && state.floor >= 0 &&
                   state.floor <= state.revision && state.since <= state.applied;
    if (cursor.failed || cursor.rest.size || !is_sane)
        return row_missing(META_STATE, err);
    *ret = state;
    return ERR_OK;
}

static enum err_code state_load(struct store *store, struct err *err)
{
    struct bytes row = {0};
    enum err_code code = batch_get(store->batch, BYTES_LITERAL(META_STATE), &row, err);
    return store_state_found(code, row, &store->state, err);
}

static enum err_code configuration_load(struct store *store, struct err *err)
{
    struct bytes found;
    enum err_code code =
        batch_get(store->batch, BYTES_LITERAL(META_CONFIGURATION), &found, err);
    store->level = LEVEL_FIRST;
    if (!code) {
        buf_assign(&store->configuration, found);
        store->level = level_of(found);
    }
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

/* The identity row: format, cluster id, member id, generation. */
void store_identity_put(struct store *store, const struct store_options *options)
{
    uint8_t *place = batch_put_place(store->batch, BYTES_LITERAL(META_IDENTITY), IDENTITY_SIZE);
    put_le32(place, level_format(store));
    put_le64(place + 4, options->cluster_id);
    put_le64(place + 12, options->member_id);
    put_le64(place + 20, options->generation);
}

enum err_code store_identity_matches(const char *what, uint64_t have, uint64_t want,
                                     struct err *err)
{
    if (have == want)
        return ERR_OK;
    return err_set(err, ERR_CORRUPT,
                   "the store belongs to %s %016llx, but the data folder belongs to %016llx", what,
                   (unsigned long long)have, (unsigned long long)want);
}

static enum err_code identity_check(const struct store_identity *identity,
                                    const struct store_options *options, struct err *err)
{
    enum err_code code =
        store_identity_matches("cluster", identity->cluster_id, options->cluster_id, err);
    if (!code)
        code = store_identity_matches("member", identity->member_id, options->member_id, err);
    return code ? code
                : store_identity_matches("generation", identity->generation, options->generation,
                                         err);
}

static enum err_code identity_decode(struct bytes row, struct store_identity *ret, struct err *err)
{
    struct cursor cursor = cursor_of(row);
    uint32_t format = cursor_le32(&cursor);
    struct store_identity identity;
    identity.cluster_id = cursor_le64(&cursor);
    identity.member_id = cursor_le64(&cursor);
    identity.generation = cursor_le64(&cursor);
    if (cursor.failed || cursor.rest.size)
        return row_missing(META_IDENTITY, err);
    if (format != STORE_FORMAT && format != STORE_FORMAT_LEVELS)
        return err_set(err, ERR_CORRUPT,
                       "the store has format %u, but this program supports formats %d and %d: use "
                       "the version of concordfs that wrote it",
                       format, STORE_FORMAT, STORE_FORMAT_LEVELS);
    *ret = identity;
    return ERR_OK;
}

static enum err_code is_empty(struct backend *backend, bool *ret, struct err *err)
{
    struct backend_iterator *iterator = backend->ops->iterator_new(backend, NULL);
    iterator->ops->seek(iterator, BYTES_LITERAL("\0"));
    *ret = !iterator->ops->valid(iterator);
    enum err_code code = iterator->ops->status(iterator, err);
    iterator->ops->free(iterator);
    return code;
}

enum err_code store_identity_load(struct store *store, struct store_identity *ret, struct err *err)
{
    struct bytes found;
    bool empty;
    enum err_code code = batch_get(store->batch, BYTES_LITERAL(META_IDENTITY), &found, err);
    if (!code)
        return identity_decode(found, ret, err);
    if (code == ERR_NOT_FOUND)
        code = is_empty(store->backend, &empty, err);
    if (code)
        return code;
    return empty ? err_set(err, ERR_NOT_FOUND, "the store is empty")
                 : row_missing(META_IDENTITY, err);
}

static enum err_code create(struct store *store, const struct store_options *options,
                            struct err *err)
{
    store->state = (struct store_state){.revision = FIRST_REVISION};
    store_identity_put(store, options);
    store_state_put(store);
    enum err_code code = batch_write(store->batch, err);
    batch_clear(store->batch);
    /* No entry of the log rebuilds these rows. */
    return code ? code : store_checkpoint(store, err);
}

enum err_code store_load_state(struct store *store, struct err *err)
{
    enum err_code code = state_load(store, err);
    return code ? code : configuration_load(store, err);
}

enum err_code store_load(struct store *store, struct err *err)
{
    enum err_code code = store_load_state(store, err);
    if (!code)
        code = alarm_load(store, err);
    if (!code)
        code = default_quota_load(store, err);
    if (!code)
        code = last_backup_load(store, err);
    if (!code)
        code = clients_load(store, err);
    if (!code)
        code = erase_load(store, err);
    if (!code)
        code = quota_load(store->quota, store->backend, err);
    if (!code)
        code = sessions_load(store->sessions, err);
    if (!code)
        code = compact_load(store, err);
    if (!code)
        code = scrub_load(store, err);
    if (!code)
        code = history_load(store, err);
    if (code)
        return code;
    struct view view = view_open(store->backend);
    config_set_level(store->config, store->level);
    code = config_load(store->config, &view, store->state.revision, err);
    if (!code)
        code = auth_load(store->auth, &view, err);
    if (!code)
        code = links_exist(&view, &store->has_links, err);
    if (!code)
        code = rollout_marks_load(&view, store->state.revision, &store->rollout_folders, err);
    view_release(&view);
    return code;
}

static enum err_code origin_load(struct store *store, uint64_t cluster_id, struct err *err)
{
    struct bytes found;
    enum err_code code = batch_get(store->batch, BYTES_LITERAL(META_ORIGIN), &found, err);
    if (!code && found.size != 8)
        return row_missing(META_ORIGIN, err);
    store->origin = code ? cluster_id : get_le64(found.data);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

uint64_t store_origin(struct store *store) { return store->origin; }

/* Whose it is is checked first. */
enum err_code store_load_own(struct store *store, const struct store_options *options,
                          struct err *err)
{
    struct store_identity identity;
    enum err_code code = store_identity_load(store, &identity, err);
    if (code == ERR_NOT_FOUND && options->create)
        code = create(store, options, err);
    else if (!code)
        code = identity_check(&identity, options, err);
    if (!code)
        code = origin_load(store, options->cluster_id, err);
    if (!code)
        code = store_load(store, err);
    return code ? code : level_check(store->level, options->level, err);
}

/* Readers: revision before floor, see store_range. */
void store_publish(struct store *store)
{
    const struct store_state *state = &store->state;
    quota_publish(store->quota);
    config_publish(store->config);
    auth_publish(store->auth);
    store->is_guarded = auth_current(store->auth)->is_enabled;
    store->hides_client_keys = store->is_guarded || config_current(store->config)->has_private_keys;
    pthread_mutex_lock(&store->lock);
    if (store->has_configuration)
        buf_assign(&store->configuration, buf_bytes(&store->new_configuration));
    store->position = (struct store_position){state->applied, state->since, state->hash};
    store->state_published = *state;
    store->writes_published = store->writes;
    store->owed_published = store->owed;
    pthread_mutex_unlock(&store->lock);
    store->has_configuration = false;
    store->walking_published = store->walking;
    store->walks_published = store->walks;
    store->reason_published = store->reason;
    store->refused_published = store->refused_bytes;
    alarm_publish(store);
    store->client_floor_published = store->client_floor;
    store->term = state->term;
    store->clock = state->clock;
    store->last_backup_published = store->last_backup;
    store->floor_time = state->floor_time;
    store->revision = state->revision;
    store->floor = state->floor;
    store->applied = state->applied;
    scrub_publish(store);
    if (store->level >= LEVEL_MOUNTS)
        values_enable(store->backend);
}

struct store *store_new(struct backend *backend)
{
    struct store *store = mem_xzalloc(sizeof(*store));
    store->backend = backend;
    store->writes = 1;                  /* nothing is published yet */
    store_writer_new(store);
    store->quota = quota_new();
    store->config = config_new();
    store->auth = auth_new();
    checkpoint_init(store);
    return store;
}

enum err_code store_open(struct store **ret, const struct store_options *options, struct err *err)
{
    struct store *store = store_new(options->backend);
    store->trace = options->trace;
    enum err_code code = store_load_own(store, options, err);
    batch_clear(store->batch);
    if (code) {
        store_close(store);
        return code;
    }
    if (!options->is_unordered) {
        store->spans = spans_new(store->state.revision, SPAN_LIMITS_DEFAULT);
        store->dead_runs = dead_runs_new(store->state.revision);
    }
    store_publish(store);
    store->durable = store->state.applied;  /* it was read from tables alone */
    TRACE(store->trace, "store open applied=%llu revision=%lld",
          (unsigned long long)store->state.applied, (long long)store->state.revision);
    *ret = store;
    return ERR_OK;
}

void store_close(struct store *store)
{
    if (!store)
        return;
    store_writer_free(store);
    quota_free(store->quota);
    config_free(store->config);
    auth_free(store->auth);
    backend_close(store->backend);
    checkpoint_release(store);
    buf_release(&store->gaps);
    buf_release(&store->note);
    buf_release(&store->rollout_folders);
    buf_release(&store->configuration);
    buf_release(&store->new_configuration);
    arena_release(&store->arena);
    arena_release(&store->scratch);
    free(store->changes);
    written_release(&store->written);
    free(store);
}

enum err_code store_die(struct store *store, enum err_code code)
{
    store->death = code;
    return code;
}

enum err_code store_dead(const struct store *store, struct err *err)
{
    return err_set(err, store->death, "an earlier write to the store failed: %s",
                   err_text(store->death));
}

/* ---- what a core starts from ---- */

raft_index store_applied(struct store *store)
{
    return store->applied;
}

raft_term store_applied_term(struct store *store)
{
    return store->term;
}

kv_rev store_revision(struct store *store)
{
    return store->revision;
}

kv_rev store_compact_revision(struct store *store)
{
    return store->floor;
}

kv_time store_clock(struct store *store)
{
    return store->clock;
}

struct auth_table *store_auth_get(struct store *store) { return auth_get(store->auth); }

bool store_is_guarded(struct store *store) { return store->is_guarded; }

bool store_hides_client_keys(struct store *store) { return store->hides_client_keys; }

void store_configuration(struct store *store, struct buf *ret)
{
    pthread_mutex_lock(&store->lock);
    buf_assign(ret, buf_bytes(&store->configuration));
    pthread_mutex_unlock(&store->lock);
}

/* ---- applying ---- */

/* Forgets what the last batch changed, and the room for many changes. */
static void changes_clear(struct store *store)
{
    store->change_count = 0;
    arena_clear(&store->arena);
    if (store->change_capacity <= CHANGES_KEPT)
        return;
    free(store->changes);
    store->changes = NULL;
    store->change_capacity = 0;
}

void store_begin(struct store *store)
{
    CHECK(!store->is_open);
    store->is_open = true;
    store->entries = store->response_bytes = store->erased_bytes = 0;
    changes_clear(store);
    written_begin(&store->written, store->state.revision);
}

/* What a session remembers of an answer: the code, whether the compares held, whether there is a new
 * revision, and why users and roles refused it (enum auth_refusal). */
#define STATUS_CODE 0xff
#define STATUS_SUCCEEDED 0x100
#define STATUS_CHANGED 0x200
#define STATUS_REFUSAL_SHIFT 12

static uint32_t status_of(const struct store_result *result, bool changed)
{
    uint32_t status = result->code;
    if (!result->code && result->result.kind == KV_OP_TXN && result->result.txn.succeeded)
        status |= STATUS_SUCCEEDED;
    if (result->code)
        status |= (uint32_t)auth_refusal_of(&result->err) << STATUS_REFUSAL_SHIFT;
    return status | (changed ? STATUS_CHANGED : 0);
}

static bool is_of_lease(enum entry_request_kind kind)
{
    return kind == ENTRY_LEASE_GRANT || kind == ENTRY_LEASE_RENEW || kind == ENTRY_LEASE_REVOKE;
}

/* The sentence of a code alone: what a repeated answer can still say. */
static void status_text(enum entry_request_kind kind, enum err_code code, struct err *err)
{
    if (is_of_lease(kind) && code == ERR_NOT_FOUND)
        err_set(err, code, "requested lease not found");
    else if (is_of_lease(kind) && code == ERR_EXISTS)
        err_set_cause(err, code, ERR_CAUSE_LEASE_EXISTS, "lease already exists");
    else if (is_of_lease(kind) && code == ERR_TOO_BIG)
        err_set_cause(err, code, ERR_CAUSE_LEASE_TOO_LONG, "too large lease TTL");
    else if (code == ERR_COMPACTED)
        kv_refuse_compacted(err);
    else if (code == ERR_FUTURE)
        err_set(err, code, "mvcc: required revision is a future revision");
    else if (code == ERR_NO_SPACE)
        err_set(err, code, STORE_NO_SPACE);
    else
        err_set(err, code, "%s", code == ERR_TOO_BIG ? "request is too large" : err_text(code));
}

static struct txn txn_start(struct store *store, const struct entry_request *request)
{
    struct txn txn = {.batch = store->batch,
                      .view = {.backend = store->backend, .batch = store->batch, .dead_runs = store->dead_runs},
                      .config = store->config,
                      .quota = store->quota,
                      .store = store,
                      .main = store->state.revision + 1,
                      .floor = store->state.floor,
                      .time = request->time ? request->time : store->state.clock,
                      .privileged = request->has_client ? auth_current(store->auth)->is_enabled &&
                                                              request->privileged
                                                        : request->privileged,
                      .is_of_client = request->has_client && store->level >= LEVEL_MOUNTS,
                      .quota_base = request->quota_base,
                      .arena = store->scratch};
    store->scratch = (struct arena){0};
    if (request->author.size) {
        txn.note = &store->note;
        buf_assign(txn.note, request->author);
        txn_note(&txn, &(struct note){.api_user = request->client.user});
    }
    return txn;
}

/* Ends txn, which went as code says. Returns that, or a fault. */
static enum err_code txn_end(struct store *store, struct txn *txn, enum err_code code, struct err *err)
{
    if (!code)
        code = txn_settle(txn, err);
    quota_overdraft_end(store->quota);
    hash_table_release(&txn->touched_by_id);
    store->scratch = txn->arena;
    if (txn->sub > 0)
        store->state.revision = txn->main + (MUTANT(REVISION_PER_OPERATION) ? txn->sub - 1 : 0);
    return code;
}

/* RESULT codes go into the answer; FAULT kinds are returned. */
static enum err_code answer(struct store_result *ret, enum err_code code, struct err *err)
{
    if (err_kind(code) == ERR_KIND_FAULT) {
        if (err)
            *err = ret->err;
        return code;
    }
    ret->code = code;
    return ERR_OK;
}

/* Ends txn, whose outcome is code, and fills in the result. */
static enum err_code answer_txn(struct txn *txn, enum err_code code, struct store_result *ret, struct err *err)
{
    ret->fits_compacted = code == ERR_NO_SPACE && txn->fits_compacted;
    return answer(ret, txn_end(txn->store, txn, code, &ret->err), err);
}

static enum err_code apply_txn(struct store *store, const struct entry_request *request, bool want,
                               struct store_result *ret, struct err *err)
{
    struct txn txn = txn_start(store, request);
    if (MUTANT(APPLY_SEES_WAITER))
        txn.time += want;
    struct arena *arena = want ? &ret->arena : &txn.arena;
    ret->result.kind = KV_OP_TXN;
    enum err_code code = kv_validate_txn(&request->txn, &ret->err);
    if (!code)
        code = publishers_admit(&txn, request, &ret->err);
    if (!code)
        code = txn_apply(&txn, &request->txn, want, arena, &ret->result.txn, &ret->err);
    ret->is_response_lost = txn.is_response_lost;
    if (txn.is_response_lost) {
        ret->result.txn = (struct kv_txn_result){.succeeded = ret->result.txn.succeeded};
        arena_release(&ret->arena);
    }
    store->response_bytes += ret->arena.taken;
    return answer_txn(&txn, code, ret, err);
}

static enum err_code apply_history(struct store *store, const struct entry_request *request, struct store_result *ret,
                                   struct err *err)
{
    struct txn txn = txn_start(store, request);
    enum err_code code = publishers_admit(&txn, request, &ret->err);
    if (!code)
        code = history_change_apply(&txn, &request->change, &ret->err);
    ret->result = (struct kv_op_result){.kind = KV_OP_TXN, .txn = {.succeeded = txn.sub > 0 || txn.has_saves}};
    return answer_txn(&txn, code, ret, err);
}

static enum err_code apply_lease(struct store *store, const struct entry *entry,
                                 const struct entry_request *request, struct store_result *ret,
                                 struct err *err)
{
    struct txn txn = txn_start(store, request);
    const struct kv_lease *lease = &request->lease;
    enum err_code code = publishers_admit(&txn, request, &ret->err);
    if (code)
        return answer_txn(&txn, code, ret, err);
    if (request->kind == ENTRY_LEASE_GRANT)
        code = lease_rows_grant(&txn, lease, request->lease_owner, entry->index, &ret->lease, &ret->err);
    else if (request->kind == ENTRY_LEASE_RENEW)
        code = lease_rows_renew(&txn, lease->id, request->lease_owner, entry->index, &ret->lease, &ret->err);
    else if (request->kind == ENTRY_LEASE_REVOKE)
        code = lease_rows_revoke(&txn, lease->id, request->lease_owner, &ret->lease, &ret->err);
    else
        code = lease_rows_expire(&txn, lease->id, request->lease_renewed, &ret->lease, &ret->err);
    return answer_txn(&txn, code, ret, err);
}

static enum err_code apply_auth(struct store *store, const struct entry_request *request,
                                struct store_result *ret, struct err *err)
{
    const struct auth_client *client = request->has_client ? &request->client : NULL;
    enum auth_refusal refusal = auth_apply(store->auth, store->batch, client, &request->auth);
    if (!refusal && request->auth.action == AUTH_TOKEN) {
        struct store_token *token = ARENA_NEW(&ret->arena, struct store_token);
        token->client = (struct auth_client){arena_copy(&ret->arena, client->user), client->revision};
        token->digest = arena_copy(&ret->arena, request->auth.digest);
        token->stamp = store->state.clock;
        ret->token = token;
    }
    return answer(ret, auth_refuse(refusal, &ret->err), err);
}

static enum err_code apply_request(struct store *store, const struct entry *entry,
                                   const struct entry_request *request, bool want,
                                   struct store_result *ret, struct err *err)
{
    enum err_code denied = request->has_client ? permit_entry(store, request, &ret->err) : ERR_OK;
    if (denied)
        return answer(ret, denied, err);
    if (request->kind == ENTRY_AUTH)
        return apply_auth(store, request, ret, err);
    if (request->kind == ENTRY_CLIENT_ALARM)
        return answer(ret, alarm_apply_client(store, &request->alarm, &ret->err), err);
    if (request->kind == ENTRY_BACKUP_SAVED) {
        last_backup_apply(store, request->time);
        return ERR_OK;
    }
    if (request->kind == ENTRY_TXN)
        return apply_txn(store, request, want, ret, err);
    if (request->kind == ENTRY_HISTORY)
        return apply_history(store, request, ret, err);
    if (request->kind != ENTRY_COMPACT)
        return apply_lease(store, entry, request, ret, err);
    if (request->compact.scrub)
        return answer(ret, scrub_apply(store, entry->index, request, &ret->err), err);
    if (request->compact.for_clients)
        return answer(ret, clients_compact(store, request->compact.revision, &ret->err), err);
    enum err_code code = compact_announce(store, request->compact.revision, &ret->err);
    if (!code)
        history_cut(store, request->session ? KV_HISTORY_ASKED : request->number);
    return answer(ret, code, err);
}

static enum err_code repeat_txn(struct store *store, const struct entry_request *request,
                                uint32_t status, kv_rev revision, struct store_result *ret,
                                struct err *err)
{
    struct txn txn = txn_start(store, request);
    kv_rev before = status & STATUS_CHANGED ? revision - 1 : revision;
    ret->result.kind = KV_OP_TXN;
    enum err_code code =
        txn_repeat(&txn, &request->txn, status & STATUS_SUCCEEDED, before, revision, &ret->arena,
                   &ret->result.txn, &ret->err);
    return answer(ret, txn_end(store, &txn, code, &ret->err), err);
}

static enum err_code repeat_lease(struct store *store, const struct entry_request *request,
                                  struct store_result *ret, struct err *err)
{
    struct txn txn = txn_start(store, request);
    enum err_code code =
        lease_rows_repeat(&txn, &request->lease, request->kind == ENTRY_LEASE_GRANT, &ret->lease,
                          &ret->err);
    return answer(ret, txn_end(store, &txn, code, &ret->err), err);
}

static enum err_code apply_repeated(struct store *store, const struct entry_request *request,
                                    bool want, uint32_t status, kv_rev revision,
                                    struct store_result *ret, struct err *err)
{
    ret->repeated = true;
    ret->revision = revision;
    ret->code = (enum err_code)(status & STATUS_CODE);
    ret->fits_compacted = ret->code == ERR_NO_SPACE && history_hinders(store);
    if (status >> STATUS_REFUSAL_SHIFT)
        (void)auth_refuse((enum auth_refusal)(status >> STATUS_REFUSAL_SHIFT), &ret->err);
    else if (ret->code)
        status_text(request->kind, ret->code, &ret->err);
    else if (request->kind == ENTRY_HISTORY)
        ret->result = (struct kv_op_result){.kind = KV_OP_TXN, .txn = {.succeeded = status & STATUS_SUCCEEDED}};
    else if (want && request->kind == ENTRY_TXN)
        return repeat_txn(store, request, status, revision, ret, err);
    else if (want && (request->kind == ENTRY_LEASE_GRANT || request->kind == ENTRY_LEASE_RENEW))
        return repeat_lease(store, request, ret, err);
    return ERR_OK;
}

static enum err_code apply_in_session(struct store *store, const struct entry *entry,
                                      const struct entry_request *request, bool want,
                                      struct store_result *ret, struct err *err)
{
    enum session_verdict verdict;
    uint32_t status;
    kv_rev revision, before = store->state.revision;
    enum err_code code =
        sessions_begin(store->sessions, request->session, request->number, request->lowest_open,
                       store->state.clock, &verdict, &status, &revision, err);
    if (code)
        return code;
    if (verdict == SESSION_REPEATED)
        return apply_repeated(store, request, want, status, revision, ret, err);
    if (verdict == SESSION_UNKNOWN) {
        ret->is_session_unknown = true;
        ret->code = err_set(&ret->err, ERR_SESSION_LOST, "the session has expired");
        return ERR_OK;
    }
    code = apply_request(store, entry, request, want, ret, err);
    if (!code)
        sessions_finish(store->sessions, request->session, request->number,
                        status_of(ret, store->state.revision != before), store->state.revision);
    return code;
}

static enum err_code apply_kind(struct store *store, const struct entry *entry,
                                const struct entry_request *request, bool want,
                                struct store_result *ret, struct err *err)
{
    ret->session = request->session;
    ret->number = request->number;
    switch (request->kind) {
    case ENTRY_TXN:
    case ENTRY_COMPACT:
    case ENTRY_LEASE_GRANT:
    case ENTRY_LEASE_RENEW:
    case ENTRY_LEASE_REVOKE:
    case ENTRY_AUTH:
    case ENTRY_CLIENT_ALARM:
    case ENTRY_BACKUP_SAVED:
    case ENTRY_HISTORY:
        return request->session ? apply_in_session(store, entry, request, want, ret, err)
                                : apply_request(store, entry, request, want, ret, err);
    case ENTRY_LEASE_EXPIRE:
        return apply_lease(store, entry, request, ret, err);
    case ENTRY_COMPACTED:
        return compact_credit(store, request->compact.revision, request->compacted_bytes, err);
    case ENTRY_SESSION_OPEN:
        ret->session = entry->index;
        ret->is_session_open = true;
        return sessions_open(store->sessions, entry->index, request->number, store->state.clock,
                             err);
    case ENTRY_SESSION_CLOSE:
        return sessions_close(store->sessions, request->session, err);
    case ENTRY_QUOTA:
        default_quota_apply(store, request->default_quota);
        return ERR_OK;
    case ENTRY_ALARM:
        alarm_apply(store, request->alarm_raised);
        return ERR_OK;
    }
    ret->code = err_set(&ret->err, ERR_INVALID, "unknown kind of entry");
    return ERR_OK;
}

static bool needs_level_mounts(const struct entry_request *request)
{
    return request->lease_owner || request->author.size || request->kind == ENTRY_CLIENT_ALARM ||
           (request->kind == ENTRY_COMPACT && request->compact.scrub);
}

static bool may_have_publisher(const struct store *store, enum entry_request_kind kind)
{
    return store->level >= LEVEL_GENERATIONS && (kind == ENTRY_TXN || kind == ENTRY_HISTORY || kind == ENTRY_LEASE_GRANT ||
                                                 kind == ENTRY_LEASE_RENEW || kind == ENTRY_LEASE_REVOKE);
}

static enum err_code apply_payload(struct store *store, const struct entry *entry, bool want,
                                   struct store_result *ret, struct err *err)
{
    struct entry_request request;
    struct bytes payload = blob_bytes(entry->payload);
    kv_time stamp = entry_stamp(payload);
    if (stamp > store->state.clock)
        store->state.clock = stamp;
    enum err_code code = sessions_expire(store->sessions, store->state.clock, err);
    if (code)
        return code;
    code = entry_request_decode(payload, &store->scratch, &request, &ret->err);
    bool is_early = !code && ((request.time && store->level < LEVEL_TIMES) ||
                              (request.kind == ENTRY_QUOTA && store->level < LEVEL_FILES) ||
                              (request.kind == ENTRY_BACKUP_SAVED && store->level < LEVEL_BACKUPS) ||
                              (store->level < LEVEL_MOUNTS && needs_level_mounts(&request)) ||
                              (request.quota_base && store->level < LEVEL_HISTORY_SPACE) ||
                              (request.publisher.id && !may_have_publisher(store, request.kind)) ||
                              (request.kind == ENTRY_HISTORY && store->level < history_change_level(&request.change)) ||
                              ((request.has_client || request.kind == ENTRY_AUTH) && store->level < LEVEL_ACCESS));
    if (code || is_early) {
        /* Every member refuses it alike. */
        ret->code = ERR_INVALID;
        ret->err.code = ERR_INVALID;
        return ERR_OK;
    }
    return apply_kind(store, entry, &request, want, ret, err);
}

/* S1, S2: whatever it did, the entry counts. */
static void entry_done(struct store *store, const struct entry *entry, uint64_t answer)
{
    store->state.applied = entry->index;
    store->state.term = entry->term;
    store->entries++;
    store->entry_bytes += blob_bytes(entry->payload).size;
    position_fold(store, answer);
}

/* All but the room for an error's text: it is larger than the rest, and one thread writes what another
 * reads. */
static void result_init(struct store_result *ret)
{
    memset(ret, 0, offsetof(struct store_result, err));
    ret->err.code = ERR_OK;
    ret->err.text[0] = 0;
    ret->err.cause = ERR_CAUSE_NONE;
}

enum err_code store_apply(struct store *store, const struct entry *entry, bool want,
                          struct store_result *ret, struct err *err)
{
    CHECK(store->is_open);
    result_init(ret);
    if (store->death)
        return store_dead(store, err);
    CHECK(entry->index > store->state.applied);
    enum err_code code = ERR_OK;
    if (store->walks && entry_request_erases(blob_bytes(entry->payload)) && !MUTANT(ERASURE_SKIPS_WALK))
        code = compact_finish_walks(store, err);
    if (!code && blob_bytes(entry->payload).size)
        code = apply_payload(store, entry, want, ret, err);
    arena_clear(&store->scratch);
    if (!want && ret->result.kind == KV_OP_TXN) {
        ret->result.txn.results = NULL;         /* stood in scratch */
        ret->result.txn.count = 0;
    }
    if (code) {
        arena_release(&ret->arena);
        return store_die(store, code);
    }
    entry_done(store, entry, ret->repeated ? POSITION_REPEATED : ret->code);
    ret->hash = store->state.hash;
    if (!ret->repeated)
        ret->revision = store->state.revision;
    ret->stamp = store->state.clock;
    return ERR_OK;
}

enum err_code store_apply_configuration(struct store *store, const struct entry *entry,
                                        struct bytes configuration, struct err *err)
{
    CHECK(store->is_open);
    if (store->death)
        return store_dead(store, err);
    CHECK(entry->index > store->state.applied);
    enum err_code code = level_apply(store, configuration, err);
    if (code)
        return store_die(store, code);
    batch_put(store->batch, BYTES_LITERAL(META_CONFIGURATION), configuration);
    buf_assign(&store->new_configuration, configuration);
    store->has_configuration = true;
    entry_done(store, entry, hash_bytes(0, configuration));
    return ERR_OK;
}

enum err_code store_commit(struct store *store, struct err *err)
{
    CHECK(store->is_open);
    store->is_open = false;
    if (store->death) {
        batch_clear(store->batch);
        return store_dead(store, err);
    }
    if (store->entries == 0)
        return ERR_OK;
    sessions_flush(store->sessions);
    quota_flush(store->quota, store->batch);
    if (MUTANT(INDEX_APART) && batch_write(store->batch, err) == ERR_OK)
        batch_clear(store->batch);
    store_state_put(store);
    size_t bytes = batch_bytes(store->batch);
    enum err_code code = batch_write(store->batch, err);
    batch_clear(store->batch);
    if (code)
        return store_die(store, code);
    store_publish(store);
    checkpoint_note(store, bytes);
    if (store->erased_bytes)
        compact_note_deleted(store, store->erased_bytes);
    return ERR_OK;
}
