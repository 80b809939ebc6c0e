#include "cluster/fleet/rollout/folder.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/fleet/rollout/kept_states.h"
#include "cluster/fleet/rollout/steps.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "proto/hook_output.h"

#define RETRY_MS 500
#define PROGRESS_PAUSE_MS 1000
#define ENDED_KEPT_MS 600000 /* for commands that wait for its result */
#define UNDO_MESSAGE "rollback of revision %" PRId64 ": "

enum job { JOB_WRITE, JOB_COMPARE, JOB_RESTORE, JOB_IDENTIFY };

/* What is known about the attempt to undo the target. */
enum undo {
    UNDO_OPEN,
    UNDO_RESTORED,   /* if that has changed the folder, the mark shows it */
    UNDO_IMPOSSIBLE, /* undo_error says why */
    UNDO_MARKED,     /* the first change after the target is the restore */
    UNDO_OVERTAKEN,  /* it is somebody's edit */
};

struct rollout_folder {
    const struct rollouts_options *options;
    struct buf name;
    struct kept_states kept;
    struct task task;
    enum job job;
    struct buf announcement; /* is logged when the write has succeeded */
    kv_rev written;          /* older copies of the keys lack the last write */
    int64_t pause_until_ms, written_ms;

    kv_rev first_change, last_change; /* of the mark, and when each was first seen */
    int64_t first_change_ms, last_change_ms;

    kv_rev target; /* that the rest is about; 0: none */
    struct steps_clock clock;
    struct extent extent;
    enum undo undo;
    kv_rev restored;  /* the revision of the response to the restore */
    bool lacks_space; /* for the last attempt */
    char undo_error[ROLLOUT_TEXT_SIZE / 2];
};

/* One turn. record is changed, and then written. */
struct work {
    struct rollout_folder *folder;
    const struct folder_stored *stored;
    struct folder_turn *turn;
    struct rollout_record record;
};

static struct history_scope scope_of(const struct rollout_folder *folder)
{
    return history_scope_of_directory(buf_bytes(&folder->name));
}

/* Returns the last revision before the changes that wait. */
static kv_rev unchanged_through(const struct work *work)
{
    const struct kv_item *changed = work->stored->changed;
    return changed ? changed->create_revision - 1 : work->stored->revision;
}

/* Returns revision, or after a compaction the pin with that name if there is one. */
static kv_rev readable(const struct work *work, kv_rev revision, kv_rev name)
{
    kv_rev pin = kept_states_find(&work->folder->kept, name);
    return pin && revision < work->turn->status->compact_revision ? pin : revision;
}

/* ---- writing ---- */

static void put_own(struct rollout_folder *folder, const char *prefix, const struct buf *value)
{
    struct buf key = {0};
    rollout_key(prefix, buf_bytes(&folder->name), &key);
    fleet_txn_put(&folder->task.txn, buf_bytes(&key), buf_bytes(value));
    buf_release(&key);
}

static void require_unchanged(struct rollout_folder *folder, const struct kv_item *item)
{
    fleet_txn_require(&folder->task.txn, item->key, KV_COMPARE_MOD, KV_EQUAL, item->mod_revision);
}

static void delete_mark(struct work *work)
{
    struct buf key = {0};
    const struct kv_item *changed = work->stored->changed;
    rollout_key(ROLLOUT_CHANGED_PREFIX, buf_bytes(&work->folder->name), &key);
    fleet_txn_require(&work->folder->task.txn, buf_bytes(&key), KV_COMPARE_MOD, KV_EQUAL,
                      changed ? changed->mod_revision : 0);
    fleet_txn_delete(&work->folder->task.txn, buf_bytes(&key));
    buf_release(&key);
}

static void delete_admitted(struct work *work)
{
    if (work->stored->admitted)
        fleet_txn_delete(&work->folder->task.txn, work->stored->admitted->key);
}

static void delete_from_list(struct work *work)
{
    const struct kv_item *folders = work->stored->folders;
    struct buf rest = {0};
    struct bytes name;
    if (!folders)
        return;
    for (struct cursor list = cursor_of(folders->value); rollout_folders_next(&list, &name);)
        if (!bytes_equal(name, buf_bytes(&work->folder->name)))
            rollout_folders_append(name, &rest);
    require_unchanged(work->folder, folders);
    if (rest.size)
        fleet_txn_put(&work->folder->task.txn, folders->key, buf_bytes(&rest));
    else
        fleet_txn_delete(&work->folder->task.txn, folders->key);
    buf_release(&rest);
}

static void submit_write(struct work *work)
{
    require_unchanged(work->folder, work->stored->record);
    work->folder->job = JOB_WRITE;
    work->folder->written_ms = work->turn->now_ms;
    task_write(&work->folder->task);
}

static void write_record(struct work *work)
{
    struct buf value = {0};
    struct rollout_record checked;
    rollout_record_encode(&work->record, &value);
    CHECK(rollout_record_decode(buf_bytes(&value), &checked));
    put_own(work->folder, ROLLOUT_RECORD_PREFIX, &value);
    buf_release(&value);
    submit_write(work);
}

/* ---- transitions ---- */

static void add_result(struct work *work, enum rollout_outcome outcome, kv_rev undo)
{
    static const char *const texts[] = {"is confirmed", "was promoted",
                                        "was undone: ", "has failed, and was not undone: "};
    struct rollout_record *record = &work->record;
    struct rollout_result *result = &record->results[0];
    record->result_count += record->result_count < ROLLOUT_RESULTS_MAX;
    memmove(record->results + 1, record->results,
            (record->result_count - 1) * sizeof *record->results);
    *result = rollout_result_so_far(record);
    result->outcome = outcome;
    result->undo = undo;
    result->time = clock_wall_ns(work->folder->options->clock);
    if (outcome < ROLLOUT_UNDONE)
        result->cause[0] = '\0';
    record->confirmed_total += outcome < ROLLOUT_UNDONE;
    record->failed_total += outcome >= ROLLOUT_UNDONE;
    /* No scrub reaches the log, so it gets no output of commands. */
    struct bytes cause = hook_output_omit(bytes_of_text(result->cause));
    bool lacks_undo_error = result->cause[cause.size] && work->folder->undo == UNDO_IMPOSSIBLE;
    buf_append_format(&work->folder->announcement, "the rollout of revision %" PRId64 " %s%.*s%s",
                      record->target, texts[outcome], (int)cause.size, result->cause,
                      lacks_undo_error ? work->folder->undo_error : "");
}

static void enter_idle(struct work *work)
{
    struct rollout_record *record = &work->record;
    record->state = ROLLOUT_IDLE;
    record->first = record->target = 0;
    record->step = 0;
    record->progress = (struct rollout_progress){0};
    record->cause[0] = '\0';
    delete_admitted(work);
}

/* The folder is good as of revision. A policy for one change stays while others wait. */
static void confirm(struct work *work, kv_rev revision, bool is_unset)
{
    struct rollout_record *record = &work->record;
    const struct kv_item *changed = work->stored->changed;
    bool is_marked = changed && changed->create_revision <= revision;
    bool has_later = changed && changed->mod_revision > revision;
    bool ends_policy = is_unset || (record->policy.is_once && !has_later);
    CHECK(revision >= record->confirmed && !(ends_policy && has_later));
    enter_idle(work);
    record->confirmed = revision;
    record->base = is_marked && has_later ? revision : 0;
    if (ends_policy || (is_marked && !has_later))
        delete_mark(work);
    if (ends_policy) {
        record->state = ROLLOUT_ENDED;
        delete_from_list(work);
    }
    write_record(work);
}

/* Adds the changes that wait to the target. The mark is the caller's to delete. */
static void take_changes(struct work *work)
{
    struct rollout_record *record = &work->record;
    const struct kv_item *changed = work->stored->changed;
    if (!record->base)
        record->base = changed->create_revision - 1;
    if (!rollout_has_target(record))
        record->first =
            changed->create_revision > record->base ? changed->create_revision : record->base + 1;
    record->target = changed->mod_revision;
    record->state = ROLLOUT_RUNNING;
    record->step = 0;
    record->progress = (struct rollout_progress){0};
}

static void start_rollout(struct work *work)
{
    take_changes(work);
    delete_mark(work);
    delete_admitted(work);
    write_record(work);
}

static void start_undo(struct work *work, const char *cause)
{
    work->record.state = ROLLOUT_UNDOING;
    (void)snprintf(work->record.cause, sizeof work->record.cause, "%s", cause);
    delete_admitted(work);
    write_record(work);
}

/* An undo would remove the changes that have waited. Without their mark, no rollout follows. */
static void stop_without_undo(struct work *work)
{
    (void)snprintf(work->record.cause, sizeof work->record.cause,
                   "aborted; an undo would also remove later changes");
    delete_mark(work);
    add_result(work, ROLLOUT_FAILED, 0);
    enter_idle(work);
    write_record(work);
}

/* A failed rollout that could not be undone has left its changes unconfirmed. */
static bool resume_failed(struct rollout_record *record)
{
    const struct rollout_result *last = rollout_unconfirmed_failure(record);
    if (!last || last->first > last->target)
        return false;
    record->state = ROLLOUT_RUNNING;
    record->first = last->first;
    record->target = last->target;
    return true;
}

static void follow_request(struct work *work)
{
    struct rollout_record *record = &work->record;
    enum rollout_request request = record->request;
    record->request = ROLLOUT_REQUEST_NONE;
    if (record->state == ROLLOUT_ENDED) {
        write_record(work);
        return;
    }
    bool was_running = record->state == ROLLOUT_RUNNING;
    bool takes = work->stored->changed &&
                 (request != ROLLOUT_REQUEST_ABORT || record->state != ROLLOUT_UNDOING);
    if (takes)
        take_changes(work);
    bool has_target = rollout_has_target(record) || resume_failed(record);
    if (request != ROLLOUT_REQUEST_ABORT) {
        if (has_target)
            add_result(work, ROLLOUT_PROMOTED, 0);
        confirm(work, has_target ? record->target : record->confirmed,
                request == ROLLOUT_REQUEST_UNSET);
    } else if (was_running && takes) {
        stop_without_undo(work);
    } else if (record->state == ROLLOUT_RUNNING) {
        if (takes)
            delete_mark(work);
        start_undo(work, "aborted");
    } else {
        write_record(work);
    }
}

/* ---- IDLE and ENDED ---- */

static bool is_quiet(const struct work *work)
{
    const struct rollout_folder *folder = work->folder;
    int64_t now_ms = work->turn->now_ms;
    return work->stored->changed && (now_ms - folder->last_change_ms >= FOLDER_QUIET_MS ||
                                     now_ms - folder->first_change_ms >= FOLDER_QUIET_MAX_MS);
}

static void work_idle(struct work *work)
{
    const struct rollout_record *record = &work->record;
    if (is_quiet(work))
        start_rollout(work);
    else if (record->policy.is_once && !record->base && !work->stored->changed &&
             work->turn->now_ms - work->folder->clock.began_ms >= FOLDER_ONCE_MS)
        confirm(work, record->confirmed, false);
}

/* Once history begins after confirmed, a returning host gets a seed anyway. */
static void work_ended(struct work *work)
{
    if (work->turn->status->compact_revision <= work->record.confirmed ||
        work->turn->now_ms - work->folder->clock.began_ms < ENDED_KEPT_MS)
        return;
    fleet_txn_delete(&work->folder->task.txn, work->stored->record->key);
    submit_write(work);
}

/* ---- RUNNING ---- */

static void compare_states(struct work *work)
{
    struct rollout_folder *folder = work->folder;
    const struct rollout_record *record = &work->record;
    folder->job = JOB_COMPARE;
    task_query(&folder->task,
               (struct history_query){
                   .kind = HISTORY_DIFF,
                   .scope = scope_of(folder),
                   .revision = readable(work, record->base, record->confirmed),
                   .other = readable(work, unchanged_through(work), record->target),
                   .after = buf_bytes(&folder->extent.last),
                   .has_after = folder->extent.kind != EXTENT_NOTHING || folder->extent.last.size});
}

/* A pin serves only hosts that have nothing but the folder, and none of 0.3. */
static bool is_target_lost(const struct work *work, const struct roster_view *roster)
{
    struct bytes name = buf_bytes(&work->folder->name);
    if (unchanged_through(work) >= work->turn->status->compact_revision)
        return false;
    for (size_t i = 0; i < roster->count; i++) {
        const struct roster_host *host = &roster->hosts[i];
        const struct report_entry *entry = host->presence.entry;
        bool is_old =
            entry && bytes_starts_with(bytes_of_text(entry->report.version), BYTES_LITERAL("0.3."));
        if (host->number && rollout_overlaps(name, host->prefix) &&
            (is_old || host->prefix.size < name.size))
            return true;
    }
    return !kept_states_find(&work->folder->kept, work->record.target);
}

static bool is_stored(const struct work *work)
{
    struct buf value = {0};
    rollout_record_encode(&work->record, &value);
    bool is_equal = bytes_equal(buf_bytes(&value), work->stored->record->value);
    buf_release(&value);
    return is_equal;
}

static void continue_rollout(struct work *work, const struct steps_decision *decision,
                             bool has_advanced)
{
    struct buf value = {0};
    if (decision->hosts.size) {
        rollout_admitted_encode(&(struct rollout_admitted){.target = work->record.target,
                                                           .hosts = buf_bytes(&decision->hosts)},
                                &value);
        put_own(work->folder, ROLLOUT_ADMITTED_PREFIX, &value);
    }
    if (decision->hosts.size || has_advanced ||
        (work->turn->now_ms - work->folder->written_ms >= PROGRESS_PAUSE_MS && !is_stored(work)))
        write_record(work);
    buf_release(&value);
}

static void work_running(struct work *work)
{
    struct rollout_folder *folder = work->folder;
    struct rollout_record *record = &work->record;
    const struct folder_stored *stored = work->stored;
    struct steps_input input = {.folder = buf_bytes(&folder->name),
                                .folders = stored->folders ? stored->folders->value : BYTES_EMPTY,
                                .record = record,
                                .extent = &folder->extent,
                                .roster = roster_view(work->turn->roster, work->turn->now_ms),
                                .now = clock_wall_ns(folder->options->clock)};
    struct steps_decision decision;
    if (!folder->extent.is_complete)
        compare_states(work);
    if (!folder->extent.is_complete || !input.roster)
        return;
    if (!stored->admitted || !rollout_admitted_decode(stored->admitted->value, &input.admitted) ||
        input.admitted.target != record->target)
        input.admitted = (struct rollout_admitted){0};
    steps_decide(&input, &folder->clock, &decision);
    bool has_advanced = decision.step != record->step;
    record->step = decision.step;
    record->progress = decision.progress;
    if (decision.verdict == STEPS_FAIL) {
        start_undo(work, decision.cause);
    } else if (decision.verdict == STEPS_CONFIRM) {
        add_result(work, ROLLOUT_CONFIRMED, 0);
        confirm(work, record->target, false);
    } else if (is_quiet(work) &&
               (decision.progress.wait == ROLLOUT_WAIT_HOSTS ||
                folder->extent.kind == EXTENT_SCRATCH || is_target_lost(work, input.roster))) {
        start_rollout(work);
    } else {
        continue_rollout(work, &decision, has_advanced);
    }
    buf_release(&decision.hosts);
}

/* ---- UNDOING ---- */

static void restore(struct work *work)
{
    struct rollout_folder *folder = work->folder;
    const struct rollout_record *record = &work->record;
    struct buf message = {0};
    buf_append_format(&message, UNDO_MESSAGE "%s", record->target, record->cause);
    folder->job = JOB_RESTORE;
    task_change(&folder->task,
                (struct history_change){
                    .action = HISTORY_RESTORE,
                    .scope = scope_of(folder),
                    .revision = readable(work, record->base, record->confirmed),
                    .may_be_empty = true,
                    .has_new_times = true,
                    .unchanged_since = MUTANT(ROLLOUT_UNDOES_EDITS) ? 0 : work->stored->revision,
                    .message = buf_bytes(&message)});
    buf_release(&message);
}

/* The restore may be that of an earlier leader, or have outlived its timeout. */
static void identify_change(struct work *work)
{
    work->folder->job = JOB_IDENTIFY;
    task_query(&work->folder->task,
               (struct history_query){.kind = HISTORY_LOG,
                                      .scope = scope_of(work->folder),
                                      .revision = work->stored->changed->create_revision,
                                      .limit = 1,
                                      .want_notes = true});
}

static bool is_own_restore(struct rollout_folder *folder)
{
    const struct history_result *found = folder->task.request.history;
    struct buf message = {0};
    struct note note;
    if (folder->task.code || found->count == 0 ||
        !note_decode(found->points[0].note, &folder->task.request.arena, &note))
        return false;
    buf_append_format(&message, UNDO_MESSAGE, folder->target);
    bool is_own = note.action == HISTORY_RESTORE && !note.author.has_uid &&
                  bytes_starts_with(note.message, buf_bytes(&message));
    buf_release(&message);
    return is_own;
}

static void end_failed(struct work *work)
{
    struct rollout_record *record = &work->record;
    if (work->folder->undo == UNDO_IMPOSSIBLE) {
        size_t size = strnlen(record->cause, sizeof record->cause / 2 - 1);
        (void)snprintf(record->cause + size, sizeof record->cause - size, "%s",
                       work->folder->undo_error);
    }
    add_result(work, ROLLOUT_FAILED, 0);
    enter_idle(work);
    write_record(work);
}

static void work_undoing(struct work *work, bool are_pins_known)
{
    struct rollout_folder *folder = work->folder;
    const struct kv_item *changed = work->stored->changed;
    /* At a full quota, the note of the restore may be compacted before it can be read. */
    if (changed && folder->undo == UNDO_RESTORED && changed->create_revision == folder->restored)
        folder->undo = UNDO_MARKED;
    if (folder->undo == UNDO_OVERTAKEN || folder->undo == UNDO_IMPOSSIBLE) {
        end_failed(work);
    } else if (changed && folder->undo != UNDO_MARKED &&
               (folder->undo != UNDO_OPEN || !MUTANT(ROLLOUT_UNDOES_EDITS))) {
        identify_change(work);
    } else if (folder->undo != UNDO_OPEN) {
        kv_rev undo = changed ? changed->create_revision : work->record.target;
        add_result(work, ROLLOUT_UNDONE, undo);
        confirm(work, undo, false);
    } else if (folder->lacks_space && work->record.progress.wait != ROLLOUT_WAIT_SPACE) {
        folder->lacks_space = false; /* this write may fail too, and must not replace the undo */
        work->record.progress.wait = ROLLOUT_WAIT_SPACE;
        write_record(work);
    } else if (are_pins_known || work->record.base >= work->turn->status->compact_revision) {
        restore(work);
    }
}

/* ---- turns ---- */

static void end_restore(struct work *work)
{
    struct rollout_folder *folder = work->folder;
    const struct task *task = &folder->task;
    /* A compaction may have come after the sources were chosen. */
    bool was_overtaken =
        task->code == ERR_COMPACTED &&
        (task->change.unchanged_since < work->turn->status->compact_revision ||
         task->change.revision != readable(work, task->change.revision, work->record.confirmed));
    folder->lacks_space = task->code == ERR_NO_SPACE;
    if (!task->code) {
        folder->undo = UNDO_RESTORED;
        folder->restored = task->request.revision;
    } else if (task->code != ERR_CONFLICT && !was_overtaken && !task_may_retry(task)) {
        folder->undo = UNDO_IMPOSSIBLE;
        (void)snprintf(folder->undo_error, sizeof folder->undo_error,
                       "; the confirmed state cannot be restored: %.140s", task->request.err.text);
    }
}

static void end_job(struct work *work)
{
    struct rollout_folder *folder = work->folder;
    struct task *task = &folder->task;
    if (folder->job == JOB_WRITE || folder->job == JOB_RESTORE) {
        kv_rev newest = work->turn->status->revision;
        folder->written =
            task->code || task->request.revision < newest ? newest : task->request.revision;
        work->turn->has_written = true;
    }
    if (folder->job == JOB_RESTORE)
        end_restore(work);
    else if (folder->job == JOB_COMPARE && !task_may_retry(task))
        extent_add(&folder->extent, buf_bytes(&folder->name),
                   task->code ? NULL : task->request.history);
    else if (folder->job == JOB_IDENTIFY && !task_may_retry(task))
        folder->undo = is_own_restore(folder) ? UNDO_MARKED : UNDO_OVERTAKEN;
    if (folder->announcement.size && !task->code && task->request.result.txn.succeeded)
        rollouts_announce(folder->options, buf_bytes(&folder->name),
                          buf_bytes(&folder->announcement));
    if (task->code)
        folder->pause_until_ms = work->turn->now_ms + RETRY_MS;
    buf_clear(&folder->announcement);
    task_reset(task);
}

static void note_stored(struct work *work)
{
    struct rollout_folder *folder = work->folder;
    const struct kv_item *changed = work->stored->changed;
    int64_t now_ms = work->turn->now_ms;
    /* Without a target, the clock tells for how long the record has been as it is. */
    kv_rev target = rollout_has_target(&work->record) ? work->record.target
                                                      : -work->stored->record->mod_revision;
    if (changed && changed->create_revision != folder->first_change) {
        folder->first_change = changed->create_revision;
        folder->first_change_ms = now_ms;
    }
    if (changed && changed->mod_revision != folder->last_change) {
        folder->last_change = changed->mod_revision;
        folder->last_change_ms = now_ms;
    }
    if (target == folder->target)
        return;
    folder->target = target;
    folder->clock = (struct steps_clock){.began_ms = now_ms, .admitted_ms = now_ms};
    folder->undo = UNDO_OPEN;
    folder->lacks_space = false;
    extent_release(&folder->extent);
}

static bool keep_states(struct work *work)
{
    const struct rollout_record *record = &work->record;
    struct kept_wish wishes[KEPT_COUNT] = {{0}};
    if (record->state != ROLLOUT_ENDED)
        wishes[KEPT_CONFIRMED] = (struct kept_wish){
            record->confirmed, record->base ? record->base : unchanged_through(work)};
    if (record->state == ROLLOUT_RUNNING)
        wishes[KEPT_TARGET] = (struct kept_wish){record->target, unchanged_through(work)};
    return kept_states_turn(&work->folder->kept, buf_bytes(&work->folder->name), wishes,
                            work->turn->now_ms);
}

void folder_turn(struct rollout_folder *folder, const struct folder_stored *stored,
                 struct folder_turn *turn)
{
    struct work work = {.folder = folder, .stored = stored, .turn = turn};
    if (!rollout_record_decode(stored->record->value, &work.record))
        return;
    enum rollout_state state = work.record.state;
    turn->is_busy |= rollout_has_target(&work.record) || stored->changed;
    if (folder->task.state == TASK_ENDED)
        end_job(&work);
    if (folder->task.state == TASK_RUNNING || stored->revision < folder->written)
        return;
    note_stored(&work);
    bool are_pins_known = keep_states(&work);
    if (turn->now_ms < folder->pause_until_ms)
        return;
    if (work.record.request)
        follow_request(&work);
    else if (state == ROLLOUT_RUNNING)
        work_running(&work);
    else if (state == ROLLOUT_UNDOING)
        work_undoing(&work, are_pins_known);
    else if (state == ROLLOUT_IDLE)
        work_idle(&work);
    else if (are_pins_known)
        work_ended(&work);
}

/* ---- life ---- */

struct rollout_folder *folder_new(const struct rollouts_options *options, struct bytes name,
                                  int64_t now_ms)
{
    struct rollout_folder *folder = mem_xzalloc(sizeof *folder);
    folder->options = options;
    folder->task = folder->kept.task =
        (struct task){.kv = options->kv, .wake = options->wake, .context = options->context};
    folder->pause_until_ms = folder->kept.pause_until_ms = now_ms;
    buf_assign(&folder->name, name);
    return folder;
}

struct bytes folder_prefix(const struct rollout_folder *folder)
{
    return buf_bytes(&folder->name);
}

bool folder_stop(struct rollout_folder *folder)
{
    task_cancel(&folder->task);
    task_cancel(&folder->kept.task);
    return folder->task.state != TASK_RUNNING && folder->kept.task.state != TASK_RUNNING;
}

void folder_free(struct rollout_folder *folder)
{
    task_reset(&folder->task);
    task_reset(&folder->kept.task);
    extent_release(&folder->extent);
    buf_release(&folder->announcement);
    buf_release(&folder->name);
    free(folder);
}
