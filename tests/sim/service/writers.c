/* What users and commands write. All writers are root on one host, in sessions of their own. */
#include <stdio.h>

#include "cluster/fleet/fleet_txn.h"
#include "proto/history_edit.h"
#include "proto/kv_pb.h"
#include "proto/revision_set.h"
#include "proto/rollout_pause.h"
#include "tests/sim/service/site.h"

#define LEASE 1                  /* of the heartbeat key */
#define JOB_PAUSE_MS SECONDS(15) /* after a longer pause, a save begins a new job */

static const char *const keys[FILE_COUNT] = {FOLDER "f0", FOLDER "f1", FOLDER "f2", FOLDER "f3"};

/* The last character of a key is the number of its file, and the value is its version. */
struct files folder_files_at(struct store *store, kv_rev revision)
{
    struct kv_range range = {.key = BYTES_LITERAL(FOLDER "f"),
                             .range_end = BYTES_LITERAL(FOLDER "g"),
                             .revision = revision};
    struct arena arena = {0};
    struct kv_range_result found;
    struct files files = {0};
    CHECK(store_range(store, &range, &arena, &found, &revision, NULL) == ERR_OK);
    for (const struct kv_item *item = found.items; found.count--; item++)
        files.versions[item->key.data[item->key.size - 1] - '0'] = item->value.data[0];
    arena_release(&arena);
    return files;
}

static void apply(struct site *site, struct entry_request request, uint32_t session)
{
    struct buf author = {0};
    struct store_result result = {0};
    note_encode(&(struct note){.host = BYTES_LITERAL("admin"),
                               .author = {.has_uid = true, .program = "cp", .session = session}},
                &author);
    request.privileged = true;
    request.author = buf_bytes(&author);
    kv_direct_apply(&site->store, entry_request_encode(&request), &result);
    promises_require(site, result.code == ERR_OK, result.err.text);
    arena_release(&result.arena);
    buf_release(&author);
}

static void commit(struct site *site, struct fleet_txn *txn, uint32_t session)
{
    apply(site, (struct entry_request){.kind = ENTRY_TXN, .txn = txn->txn}, session);
    fleet_txn_release(txn);
}

/* Commits a write that changes no file of a service, in a session that no writer has. */
static void commit_other(struct site *site, struct fleet_txn *txn)
{
    commit(site, txn, WRITER_COUNT + 1);
    promises_note_write(site, ORIGIN_OTHER, 0, 0);
}

/* ---- files ---- */

static uint32_t session_of(const struct site *site, const struct writer *writer)
{
    return (uint32_t)(writer - site->writers) + 1;
}

/* Saves one file, or deletes it if version is 0. */
static void save(struct site *site, struct writer *writer, size_t file, uint8_t version)
{
    struct fleet_txn txn = {0};
    if (!version && !site->folder.versions[file])
        return;
    if (version)
        fleet_txn_put(&txn, bytes_of_text(keys[file]), bytes_of(&version, 1));
    else
        fleet_txn_delete(&txn, bytes_of_text(keys[file]));
    commit(site, &txn, session_of(site, writer));
    if (!writer->job || site->store.clock - writer->saved > JOB_PAUSE_MS * NS_PER_MS)
        writer->job = ++site->job_count;
    writer->saved = site->store.clock;
    promises_note_write(site, ORIGIN_SAVE, writer->job, 1U << file);
}

static void publish(struct site *site, struct writer *writer, struct files files)
{
    struct buf edits = {0};
    unsigned written = 0;
    for (size_t i = 0; i < FILE_COUNT; i++) {
        const uint8_t *version = &files.versions[i];
        if (*version == site->folder.versions[i])
            continue;
        written |= 1U << i;
        history_edit_append(
            &(struct history_edit){.key = bytes_of_text(keys[i]),
                                   .kind = *version ? HISTORY_EDIT_BYTES : HISTORY_EDIT_DELETE,
                                   .data = bytes_of(version, *version != 0)},
            &edits);
    }
    if (!written)
        return;
    struct history_change change = {.action = HISTORY_PUBLISH,
                                    .scope = history_scope_of_directory(BYTES_LITERAL(FOLDER)),
                                    .unchanged_since = store_revision(site->store.store),
                                    .edits = buf_bytes(&edits),
                                    .skips_leases = true};
    apply(site, (struct entry_request){.kind = ENTRY_HISTORY, .change = change},
          session_of(site, writer));
    buf_release(&edits);
    promises_note_write(site, ORIGIN_PUBLISH, ++site->job_count, written);
}

static uint8_t new_version(struct site *site, enum harm harm)
{
    static const char *const names[HARM_COUNT] = {"",     "typo",     "crash",  "greed",
                                                  "halt", "firewall", "network"};
    CHECK(++site->version_count < VERSIONS_MAX);
    struct version *version = &site->versions[site->version_count];
    if (harm) {
        *version = (struct version){harm, ALL_MODELS};
        /* A third of the harms other than typos hit only some models. Each random mask keeps about
         * half of them. */
        bool is_selective = harm != HARM_TYPO && draw(site, 3) == 0;
        for (int64_t halvings = is_selective ? 1 + draw(site, 2) : 0; halvings > 0; halvings--)
            version->victims &= (unsigned)draw(site, ALL_MODELS);
        site_trace(site, "version %zu: %s on %#x", site->version_count, names[harm],
                   version->victims);
    }
    return (uint8_t)site->version_count;
}

/* Gives the files of the writer's change the versions of source, at once or in a slow copy. */
static void begin_job(struct site *site, struct writer *writer, struct files source)
{
    writer->copied = site->folder;
    writer->unsaved = 0;
    writer->next_save_ms = site->now_ms;
    for (size_t i = 0; i < FILE_COUNT; i++) {
        if (!writer->change.versions[i])
            continue;
        writer->copied.versions[i] = source.versions[i];
        writer->unsaved |= 1U << i;
    }
    if (draw(site, 2)) {
        writer->unsaved = 0;
        publish(site, writer, writer->copied);
    }
}

void writer_change(struct site *site, struct writer *writer, enum harm harm)
{
    writer->change = (struct files){0};
    /* The version with the harm comes last, so that no harmless one replaces it. */
    for (int64_t others = draw(site, 2) ? 0 : 1 + draw(site, 2); others >= 0; others--) {
        uint8_t version = new_version(site, others ? HARM_NONE : harm);
        writer->change.versions[draw(site, FILE_COUNT)] = version;
    }
    writer_repeat(site, writer);
}

void writer_change_file(struct site *site, struct writer *writer, size_t file, enum harm harm)
{
    writer->change = (struct files){0};
    writer->change.versions[file] = new_version(site, harm);
    writer_repeat(site, writer);
}

void writer_repeat(struct site *site, struct writer *writer)
{
    begin_job(site, writer, writer->change);
}

void writer_revert(struct site *site, struct writer *writer)
{
    begin_job(site, writer, site->confirmed);
}

void writer_undo(struct site *site, struct writer *writer)
{
    struct buf undone = {0};
    struct history_change change = {.action = HISTORY_UNDO,
                                    .scope = history_scope_of_directory(BYTES_LITERAL(FOLDER))};
    /* There is nothing to take back if the edit is confirmed, or its effect is gone already. */
    if (site->last_edit <= site->record.confirmed ||
        files_equal(site->folder, folder_files_at(site->store.store, site->last_edit - 1)))
        return;
    if (draw(site, 2)) {
        revision_set_encode(&site->last_edit, 1, &undone);
        change.undone = buf_bytes(&undone);
    } else {
        change.action = HISTORY_RESTORE;
        change.revision = site->last_edit - 1;
        change.skips_leases = true;
    }
    apply(site, (struct entry_request){.kind = ENTRY_HISTORY, .change = change},
          session_of(site, writer));
    buf_release(&undone);
    promises_note_write(site, ORIGIN_UNDO, ++site->job_count, 0);
}

/* Continues the slow copies. Each saves its lowest unsaved file, and pauses too briefly to end its
 * job. */
void writers_tick(struct site *site)
{
    for (struct writer *writer = site->writers; writer < site->writers + WRITER_COUNT; writer++) {
        if (!writer->unsaved || site->now_ms < writer->next_save_ms)
            continue;
        size_t file = (size_t)__builtin_ctz(writer->unsaved);
        writer->unsaved &= writer->unsaved - 1;
        writer->next_save_ms = site->now_ms + (draw(site, 2) ? 0 : draw(site, JOB_PAUSE_MS));
        save(site, writer, file, writer->copied.versions[file]);
    }
}

void write_files(struct site *site, struct files files)
{
    publish(site, site->writers, files);
}

void write_correction(struct site *site)
{
    struct files files;
    for (size_t i = 0; i < FILE_COUNT; i++)
        files.versions[i] = new_version(site, HARM_NONE);
    write_files(site, files);
}

void write_heartbeat(struct site *site)
{
    struct fleet_txn txn = {0};
    fleet_txn_put(&txn, BYTES_LITERAL(FOLDER "heartbeat"),
                  bytes_of(&site->now_ms, sizeof site->now_ms));
    txn.ops[0].put.lease = LEASE;
    commit_other(site, &txn);
}

void write_swap_file(struct site *site)
{
    struct fleet_txn txn = {0};
    struct bytes key = BYTES_LITERAL(FOLDER ".f0.swp");
    if (draw(site, 3))
        fleet_txn_put(&txn, key, bytes_of(&site->now_ms, sizeof site->now_ms));
    else
        fleet_txn_delete(&txn, key);
    commit_other(site, &txn);
}

/* ---- commands ---- */

static void commit_record(struct site *site, const struct rollout_record *record,
                          struct fleet_txn *txn)
{
    struct buf value = {0};
    rollout_record_encode(record, &value);
    fleet_txn_put(txn, BYTES_LITERAL(ROLLOUT_RECORD_PREFIX FOLDER), buf_bytes(&value));
    buf_release(&value);
    commit_other(site, txn);
}

void write_retry(struct site *site)
{
    struct rollout_record record = site->record;
    record.request = ROLLOUT_REQUEST_RETRY;
    promises_note_retry(site);
    commit_record(site, &record, &(struct fleet_txn){0});
}

void write_restart(struct site *site)
{
    struct rollout_record record = site->record;
    if (record.request)
        return;
    site_trace(site, "rollout restart");
    record.request = ROLLOUT_REQUEST_RESTART;
    commit_record(site, &record, &(struct fleet_txn){0});
}

void write_limit(struct site *site, uint32_t count, uint32_t percent)
{
    struct rollout_record record = site->record;
    site_trace(site, "limit %u or %u%%", count, percent);
    site->totals[SITE_LIMITS]++;
    site->policy.max_parallel = count;
    site->policy.max_parallel_percent = percent;
    record.policy = site->policy;
    commit_record(site, &record, &(struct fleet_txn){0});
}

void write_pause(struct site *site, bool is_paused)
{
    struct fleet_txn txn = {0};
    struct buf list = {0};
    site_trace(site, "rollout %s", is_paused ? "pause" : "resume");
    site->totals[SITE_PAUSES] += is_paused;
    site->totals[SITE_PAUSED_ATTEMPTS] += is_paused && site->record.state == ROLLOUT_RUNNING;
    site->is_paused = is_paused;
    CHECK(rollout_pauses_put(BYTES_EMPTY, &(struct rollout_pause){.folder = BYTES_LITERAL(FOLDER)},
                             &list));
    if (is_paused)
        fleet_txn_put(&txn, BYTES_LITERAL(ROLLOUT_PAUSED_KEY), buf_bytes(&list));
    else
        fleet_txn_delete(&txn, BYTES_LITERAL(ROLLOUT_PAUSED_KEY));
    buf_release(&list);
    commit_other(site, &txn);
}

void write_enrolment(struct machine *machine, bool is_enrolled)
{
    struct fleet_host record = {.id = machine->id, .prefix = BYTES_LITERAL(FOLDER), .group = "web"};
    char space[FLEET_RECORD_KEY_SIZE];
    struct bytes key = fleet_host_key(FLEET_HOST_PREFIX, &machine->id, space);
    struct fleet_txn txn = {0};
    struct buf value = {0};
    (void)snprintf(record.name, sizeof record.name, "host%zu", machine->number);
    fleet_host_encode(&record, &value);
    if (is_enrolled)
        fleet_txn_put(&txn, key, buf_bytes(&value));
    else
        fleet_txn_delete(&txn, key);
    buf_release(&value);
    commit_other(machine->site, &txn);
}

void writers_init(struct site *site)
{
    struct rollout_policy *policy = &site->policy;
    struct fleet_txn txn = {0};
    struct buf folders = {0};
    struct files first = {0};
    apply(site,
          (struct entry_request){.kind = ENTRY_LEASE_GRANT,
                                 .lease = {.id = LEASE, .ttl_s = LEASE_TTL_MAX_S}},
          0);
    /* The last file does not exist at first. */
    for (size_t i = 0; i + 1 < FILE_COUNT; i++)
        first.versions[i] = new_version(site, HARM_NONE);
    publish(site, site->writers, first);
    policy->bake_ms = SECONDS(draw(site, 4) * 3);
    policy->steps[policy->step_count++] = (struct rollout_step){ROLLOUT_STEP_COUNT, 1, ""};
    if (draw(site, 2))
        policy->steps[policy->step_count++] = (struct rollout_step){ROLLOUT_STEP_PERCENT, 50, ""};
    policy->steps[policy->step_count++] = (struct rollout_step){ROLLOUT_STEP_PERCENT, 100, ""};
    site_trace(site, "%zu steps, bake %d ms", policy->step_count, (int)policy->bake_ms);
    rollout_folders_append(BYTES_LITERAL(FOLDER), &folders);
    fleet_txn_put(&txn, BYTES_LITERAL(ROLLOUT_FOLDERS_KEY), buf_bytes(&folders));
    buf_release(&folders);
    commit_record(
        site,
        &(struct rollout_record){.policy = *policy, .confirmed = store_revision(site->store.store)},
        &txn);
}
