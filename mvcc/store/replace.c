/* A backend in the place of a store's own: another one, after a snapshot was installed, or the same one again,
 * after the disk was full. */
#include "mvcc/backend/findings.h"
#include "mvcc/store/store_internal.h"
#include "proto/base/check.h"
#include "proto/base/limits.h"

#define REPLAY_BATCH_BYTES (1 * MIB)    /* of payloads; well under the write buffer with all that they write */
#define REPLAY_ENTRY_BYTES 64           /* of an entry without one */

/* What the writer keeps beside the backend. */
void store_writer_new(struct store *store)
{
    store->batch = batch_new(store->backend);
    store->sessions = sessions_new(store->backend, store->batch);
    store->clock_steps = (struct clock_steps){.lock = PTHREAD_MUTEX_INITIALIZER};
}

void store_writer_free(struct store *store)
{
    sessions_free(store->sessions);
    batch_free(store->batch);
    spans_free(store->spans);
    dead_runs_free(store->dead_runs);
    buf_release(&store->clock_steps.list);
    store->sessions = NULL;
    store->batch = NULL;
    store->spans = NULL;
    store->dead_runs = NULL;
}

void store_detach(struct store *store)
{
    CHECK(!store->is_open);
    store_writer_free(store);
    backend_close(store->backend);
    store->backend = NULL;
    store->change_count = 0;
}

enum err_code store_attach(struct store *store, const struct store_options *options, struct err *err)
{
    CHECK(!store->backend);
    store->backend = options->backend;
    store_writer_new(store);
    store->death = ERR_OK;
    store->has_configuration = false;
    store->walks = store->figures = store->refused_bytes = 0;
    checkpoint_restart(store);
    enum err_code code = store_load_own(store, options, err);
    batch_clear(store->batch);
    if (code)
        return store_die(store, code);
    store->spans = spans_new(store->state.revision, SPAN_LIMITS_DEFAULT);
    store->dead_runs = options->is_unordered ? NULL : dead_runs_new(store->state.revision);
    store_publish(store);
    store->durable = store->state.applied;
    TRACE(store->trace, "store attach applied=%llu revision=%lld",
          (unsigned long long)store->state.applied, (long long)store->state.revision);
    return ERR_OK;
}

struct backend *store_backend(struct store *store) { return store->backend; }

/* ---- room again ---- */

static enum err_code entry_again(struct store *store, const struct entry *entry,
                                 struct bytes configuration, struct err *err)
{
    struct store_result result;
    if (entry->type != ENTRY_NORMAL)
        return store_apply_configuration(store, entry, configuration, err);
    enum err_code code = store_apply(store, entry, false, &result, err);
    if (!code)
        arena_release(&result.arena);
    return code;
}

static enum err_code batch_again(struct store *store, const struct store_replay *replay, size_t *at,
                                 struct err *err)
{
    enum err_code code = ERR_OK, end;
    size_t bytes = 0;
    store_begin(store);
    for (; !code && *at < replay->count && bytes < REPLAY_BATCH_BYTES; ++*at) {
        const struct entry *entry = &replay->entries[*at];
        if (store->entries && entry->type == ENTRY_NORMAL && entry_request_erases(blob_bytes(entry->payload)))
            break;
        bytes += REPLAY_ENTRY_BYTES + blob_bytes(entry->payload).size;
        if (entry->index > store->state.applied)
            code = entry_again(store, entry, replay->configurations[*at], err);
    }
    end = store_commit(store, code ? NULL : err);
    return code ? code : end;
}

/* Hashes of other beginnings say nothing of each other. */
static bool is_position(const struct store_position *have, const struct store_position *want)
{
    return have->index == want->index && (have->since != want->since || have->hash == want->hash);
}

/* A store on the backend alone, which is what `as` was when it is done. */
static enum err_code replay_into(struct store *store, const struct store_options *options,
                                 const struct store_replay *replay, struct store *as,
                                 raft_index *ret_durable, struct err *err)
{
    struct store_position want = store_position(as);
    enum err_code code = store_load_own(store, options, err);
    batch_clear(store->batch);
    if (code)
        return code;
    raft_index tables = store->state.applied;
    raft_index first = replay->count ? replay->entries[0].index : want.index + 1;
    if (tables > want.index || tables + 1 < first)
        return err_set(err, ERR_CORRUPT,
                       "cannot replay the log: the store ends at entry %llu and must reach entry "
                       "%llu, but the log begins at entry %llu",
                       (unsigned long long)tables, (unsigned long long)want.index,
                       (unsigned long long)first);
    store_publish(store);
    code = store_forget_logs(store, err);
    for (size_t at = 0; !code && at < replay->count && !MUTANT(REOPEN_LOSES_ROWS);)
        code = batch_again(store, replay, &at, err);
    struct store_position have = store_position(store);
    if (!code && !is_position(&have, &want) && !MUTANT(REOPEN_LOSES_ROWS))
        code = err_set(err, ERR_CORRUPT,
                       "replaying the log gave a different state: entry %llu has hash %016llx, but "
                       "%016llx was expected at entry %llu",
                       (unsigned long long)have.index, (unsigned long long)have.hash,
                       (unsigned long long)want.hash, (unsigned long long)want.index);
    *ret_durable = tables;
    return code;
}

enum err_code store_reattach(struct store *store, const struct store_options *options,
                             const struct store_replay *replay, bool *ret_is_damage, struct err *err)
{
    CHECK(!store->backend);
    raft_index durable = 0;
    struct store *again = store_new(options->backend);
    enum err_code code = replay_into(again, options, replay, store, &durable, err);
    *ret_is_damage = findings_explain(options->backend->findings, code);
    if (!code)
        again->backend = NULL;          /* store has it from here on */
    store_close(again);
    if (code)
        return code;
    code = store_attach(store, options, err);
    *ret_is_damage = findings_explain(options->backend->findings, code);
    if (code)
        store_detach(store);
    else
        store->durable = durable;
    return code;
}

enum err_code store_catch_up(struct store *store, const struct store_options *options, const struct store_replay *replay,
                             struct err *err)
{
    raft_index durable;
    struct store *other = store_new(options->backend);
    enum err_code code = replay_into(other, options, replay, store, &durable, err);
    if (!code && !MUTANT(DAMAGE_CATCH_UP_NOT_DURABLE))
        code = store_checkpoint(other, err);
    other->backend = NULL;              /* borrowed */
    store_close(other);
    return code;
}
