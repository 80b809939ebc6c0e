/* The transitions of a record, and their writes. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/fleet/rollout/folder_internal.h"
#include "cluster/fleet/rollout/losses.h"
#include "proto/hook_output.h"
#include "proto/rollout_pause.h"

#define PROGRESS_PAUSE_MS 1000 /* between two writes that only update the progress */

/* ---- writing ---- */

bool folder_is_stored(const struct folder_work *work)
{
    struct buf value = {0};
    rollout_record_encode(&work->record, &value);
    bool is_equal = bytes_equal(buf_bytes(&value), work->stored->record->value);
    buf_release(&value);
    return is_equal;
}

bool folder_is_progress_due(const struct folder_work *work)
{
    return work->turn->now_ms - work->folder->written_ms >= PROGRESS_PAUSE_MS &&
           !folder_is_stored(work);
}

static void put(struct rollout_folder *folder, const char *prefix, const struct buf *value)
{
    struct buf key = {0};
    rollout_key(prefix, buf_bytes(&folder->name), &key);
    fleet_txn_put(&folder->task.txn, buf_bytes(&key), buf_bytes(value));
    buf_release(&key);
}

void folder_put_admitted(struct rollout_folder *folder, const struct rollout_admitted *admitted)
{
    struct buf value = {0};
    rollout_admitted_encode(admitted, &value);
    put(folder, ROLLOUT_ADMITTED_PREFIX, &value);
    buf_release(&value);
}

void folder_require_unchanged(struct rollout_folder *folder, const struct kv_item *item)
{
    fleet_txn_require(&folder->task.txn, item->key, KV_COMPARE_MOD, KV_EQUAL, item->mod_revision);
}

void folder_delete_mark(struct folder_work *work)
{
    struct buf key = {0};
    const struct kv_item *changed = work->stored->changed;
    rollout_key(ROLLOUT_CHANGED_PREFIX, buf_bytes(&work->folder->name), &key);
    fleet_txn_require(&work->folder->task.txn, buf_bytes(&key), KV_COMPARE_MOD, KV_EQUAL,
                      changed ? changed->mod_revision : 0);
    fleet_txn_delete(&work->folder->task.txn, buf_bytes(&key));
    buf_release(&key);
    work->record.ignored = 0;
}

void folder_delete_admitted(struct folder_work *work)
{
    if (work->stored->admitted && !rollout_is_going_back(&work->record))
        fleet_txn_delete(&work->folder->task.txn, work->stored->admitted->key);
}

static void delete_from_list(struct folder_work *work)
{
    const struct kv_item *folders = work->stored->folders;
    struct buf rest = {0};
    struct bytes name;
    if (!folders)
        return;
    for (struct cursor list = cursor_of(folders->value); rollout_folders_next(&list, &name);)
        if (!bytes_equal(name, buf_bytes(&work->folder->name)))
            rollout_folders_append(name, &rest);
    folder_require_unchanged(work->folder, folders);
    if (rest.size)
        fleet_txn_put(&work->folder->task.txn, folders->key, buf_bytes(&rest));
    else
        fleet_txn_delete(&work->folder->task.txn, folders->key);
    buf_release(&rest);
}

void folder_submit(struct folder_work *work)
{
    const struct kv_item *pauses = work->stored->pauses;
    folder_require_unchanged(work->folder, work->stored->record);
    fleet_txn_require(&work->folder->task.txn, BYTES_LITERAL(ROLLOUT_PAUSED_KEY), KV_COMPARE_MOD,
                      KV_EQUAL, pauses ? pauses->mod_revision : 0);
    work->folder->request = FOLDER_WRITE;
    work->folder->written_ms = work->turn->now_ms;
    task_write(&work->folder->task);
}

void folder_write_record(struct folder_work *work)
{
    struct buf value = {0};
    struct rollout_record checked;
    rollout_record_encode(&work->record, &value);
    CHECK(rollout_record_decode(buf_bytes(&value), &checked));
    put(work->folder, ROLLOUT_RECORD_PREFIX, &value);
    buf_release(&value);
    folder_submit(work);
}

/* ---- transitions ---- */

void folder_add_result(struct folder_work *work, enum rollout_outcome outcome, kv_rev undo)
{
    static const char *const texts[] = {"is confirmed", "was promoted", "was undone: ",
                                        "has failed, and was not undone: ", "was withdrawn"};
    struct rollout_record *record = &work->record;
    struct rollout_result *result = &record->results[0];
    record->result_count += record->result_count < ROLLOUT_RESULTS_MAX;
    memmove(record->results + 1, record->results,
            (record->result_count - 1) * sizeof *record->results);
    *result = rollout_result_so_far(record);
    record->departed = record->shutdowns = 0;
    record->ending = (struct rollout_action){0};
    /* A promotion in waves can still be aborted or withdrawn. The result must then not name the
     * promotion as its cause. */
    if (result->action.kind == ROLLOUT_ACTION_PROMOTE && outcome != ROLLOUT_PROMOTED)
        result->action = (struct rollout_action){0};
    if (result->admitted && result->target > record->withdrawn.undo)
        record->withdrawn = (struct rollout_result){0};
    result->outcome = outcome;
    result->undo = undo;
    result->time = clock_wall_ns(work->folder->options->clock);
    if (outcome != ROLLOUT_CONFIRMED)
        result->silent = 0;
    if (outcome != ROLLOUT_UNDONE && outcome != ROLLOUT_FAILED && !result->silent)
        result->cause[0] = '\0';
    if (outcome < ROLLOUT_UNDONE) {
        record->repeats = (struct rollout_repeats){0};
        if (outcome == ROLLOUT_PROMOTED || result->applied)
            losses_confirm(&record->losses);
    }
    record->confirmed_total += outcome < ROLLOUT_UNDONE;
    record->failed_total += outcome >= ROLLOUT_UNDONE;
    /* The output of hooks may quote a secret, and a scrub cannot remove it from the member's log.
     * So the log line omits it. */
    struct bytes cause = hook_output_omit(bytes_of_text(result->cause));
    buf_append_format(&work->folder->announcement, "the rollout of revision %" PRId64 " %s%.*s",
                      record->target,
                      result->silent ? "is confirmed, although hosts are silent: " : texts[outcome],
                      (int)cause.size, result->cause);
}

void folder_enter_idle(struct folder_work *work)
{
    struct rollout_record *record = &work->record;
    record->state = ROLLOUT_IDLE;
    record->first = record->target = 0;
    record->step = 0;
    record->progress = (struct rollout_progress){0};
    record->cause[0] = '\0';
    record->is_aborted = record->is_promoted = false;
    record->overridden_pauses = 0;
    record->ending = (struct rollout_action){0};
    record->untested = (struct rollout_result){0};
    folder_delete_admitted(work);
}

/* A policy for one change (is_once) ends here, unless later changes wait. If the mark
 * (changed/FOLDER) spans both confirmed and later changes, the mark has to stay, and base then
 * tells where the later changes begin. */
void folder_confirm(struct folder_work *work, kv_rev revision, bool is_unset)
{
    struct rollout_record *record = &work->record;
    const struct kv_item *changed = work->stored->changed;
    bool is_marked = changed && changed->create_revision <= revision;
    bool has_later = changed && changed->mod_revision > revision;
    bool ends_policy = is_unset || (record->policy.is_once && !has_later);
    CHECK(revision >= record->confirmed && !(ends_policy && has_later));
    record->way_back = (struct rollout_way_back){0};
    folder_enter_idle(work);
    record->confirmed = revision;
    record->withdrawals = 0;
    record->reverted = 0;
    record->base = is_marked && has_later ? revision : 0;
    if (ends_policy || (is_marked && !has_later))
        folder_delete_mark(work);
    if (ends_policy) {
        record->state = ROLLOUT_ENDED;
        delete_from_list(work);
        if (work->stored->edits)
            fleet_txn_delete(&work->folder->task.txn, work->stored->edits->key);
    }
    folder_write_record(work);
}

/* If no changes wait, as for a retry, the target is the newest revision. It has the same files as
 * the last target, but its number tells the two attempts apart. */
void folder_take_changes(struct folder_work *work)
{
    struct rollout_record *record = &work->record;
    const struct kv_item *changed = work->stored->changed;
    kv_rev unchanged = folder_unchanged_through(work);
    CHECK(changed || record->first);
    if (!record->base)
        record->base = unchanged;
    if (record->first <= record->base)
        record->first = (unchanged > record->base ? unchanged : record->base) + 1;
    record->target = changed ? changed->mod_revision : work->stored->revision;
    record->state = ROLLOUT_RUNNING;
    record->cause[0] = '\0';
    record->step = 0;
    record->progress = (struct rollout_progress){0};
}

void folder_start_attempt(struct folder_work *work)
{
    folder_take_changes(work);
    folder_delete_mark(work);
    folder_delete_admitted(work);
    folder_write_record(work);
}

void folder_start_undo(struct folder_work *work, const char *cause)
{
    work->record.state = ROLLOUT_UNDOING;
    if (work->record.progress.wait >= ROLLOUT_WAIT_PAUSED)
        work->record.progress.wait = ROLLOUT_WAIT_RESULTS;
    work->record.untested = (struct rollout_result){0};
    (void)snprintf(work->record.cause, sizeof work->record.cause, "%s", cause);
    folder_delete_admitted(work);
    folder_write_record(work);
}
