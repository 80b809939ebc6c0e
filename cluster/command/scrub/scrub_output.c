#include "cluster/command/scrub/scrub_output.h"

#include "cluster/fleet/fleet_txn.h"
#include "proto/erasure.h"
#include "proto/hook_output.h"
#include "proto/rollout.h"

#define ROUNDS 3 /* the leader may write a record meanwhile */
/* A client cannot write the note itself; it can only make a change for which the store writes a
 * newer note. A change of this key gets a note, and affects no file, pin or setting. */
#define NOTED_KEY KV_PIN_PREFIX "scrub"

struct findings {
    const struct scrub *scrub;
    struct buf records; /* of struct kv_item, whose values have the output removed */
    bool has_note;
    struct arena arena;
};

static void findings_release(struct findings *found)
{
    buf_release(&found->records);
    arena_release(&found->arena);
}

static bool has_output(const struct findings *found)
{
    return found->records.size || found->has_note;
}

/* ---- reading ---- */

static bool overlaps(const struct scrub *scrub, struct bytes directory)
{
    struct history_scope folder = history_scope_of_directory(directory);
    for (size_t i = 0; i < scrub->scope_count; i++)
        if (history_scope_contains(&folder, scrub->scopes[i].key) ||
            history_scope_contains(&scrub->scopes[i], folder.key))
            return true;
    return false;
}

static enum err_code visit_record(void *context, const struct kv_item *item)
{
    struct findings *found = context;
    struct rollout_record record;
    struct buf value = {0};
    if (!bytes_starts_with(item->key, BYTES_LITERAL(ROLLOUT_RECORD_PREFIX)) ||
        !overlaps(found->scrub, bytes_skip(item->key, sizeof ROLLOUT_RECORD_PREFIX - 1)) ||
        !rollout_record_decode(item->value, &record) || !rollout_record_cut_output(&record))
        return ERR_OK;
    rollout_record_encode(&record, &value);
    struct kv_item clean = {.key = arena_copy(&found->arena, item->key),
                            .value = arena_copy(&found->arena, buf_bytes(&value)),
                            .mod_revision = item->mod_revision};
    buf_append(&found->records, bytes_of(&clean, sizeof clean));
    buf_release(&value);
    return ERR_OK;
}

static enum err_code visit_note(void *context, const struct kv_item *item)
{
    struct findings *found = context;
    struct note note;
    found->has_note = note_decode(item->value, &found->arena, &note) &&
                      hook_output_omit(note.message).size < note.message.size;
    return ERR_OK;
}

static enum err_code search(struct client *client, kv_rev revision, struct findings *found,
                            struct err *err)
{
    struct client_header header;
    struct client_range records = {.range = {.key = BYTES_LITERAL(ROLLOUT_PREFIX),
                                             .range_end = BYTES_LITERAL(ROLLOUT_END),
                                             .revision = revision},
                                   .context = found,
                                   .each = visit_record};
    struct client_range note = {.range = {.key = BYTES_LITERAL(KV_NOTE_KEY), .revision = revision},
                                .context = found,
                                .each = visit_note};
    enum err_code code = client_range(client, &records, &header, err);
    return code ? code : client_range(client, &note, &header, err);
}

enum err_code scrub_output_find(const struct scrub *scrub, kv_rev revision, bool *ret,
                                struct err *err)
{
    struct findings found = {.scrub = scrub};
    enum err_code code = search(scrub->client, revision, &found, err);
    if (erased_is_cause(code, err)) /* one erased record fails the whole range */
        code = search(scrub->client, 0, &found, err);
    if (!code)
        *ret = has_output(&found);
    findings_release(&found);
    return code;
}

/* ---- replacing ---- */

/* Runs txn, and empties it. */
static enum err_code commit(struct client *client, struct fleet_txn *txn, kv_rev *revision,
                            struct err *err)
{
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_TXN, .txn = txn->txn};
    enum err_code code = client_call(client, &request, &response, err);
    if (!code && response.revision > *revision)
        *revision = response.revision;
    fleet_txn_release(txn);
    return code;
}

static enum err_code replace_note(struct client *client, kv_rev *revision, struct err *err)
{
    struct fleet_txn txn = {0};
    fleet_txn_put(&txn, BYTES_LITERAL(NOTED_KEY), BYTES_EMPTY);
    enum err_code code = commit(client, &txn, revision, err);
    if (code)
        return code;
    fleet_txn_delete(&txn, BYTES_LITERAL(NOTED_KEY));
    return commit(client, &txn, revision, err);
}

static enum err_code replace(struct client *client, const struct findings *found, kv_rev *revision,
                             struct err *err)
{
    const struct kv_item *records = (const void *)found->records.data;
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < found->records.size / sizeof *records && !code; i++) {
        struct fleet_txn txn = {0};
        fleet_txn_require(&txn, records[i].key, KV_COMPARE_MOD, KV_EQUAL, records[i].mod_revision);
        fleet_txn_put(&txn, records[i].key, records[i].value);
        code = commit(client, &txn, revision, err);
    }
    return code || !found->has_note ? code : replace_note(client, revision, err);
}

enum err_code scrub_output_remove(const struct scrub *scrub, kv_rev *revision, struct err *err)
{
    enum err_code code = ERR_OK;
    bool is_clean = false;
    for (int round = 0; round < ROUNDS && !code && !is_clean; round++) {
        struct findings found = {.scrub = scrub};
        code = search(scrub->client, *revision, &found, err);
        is_clean = !has_output(&found);
        if (!code)
            code = replace(scrub->client, &found, revision, err);
        findings_release(&found);
    }
    return code == ERR_NO_SPACE ? ERR_OK : code; /* the scrub frees space for the next attempt */
}
