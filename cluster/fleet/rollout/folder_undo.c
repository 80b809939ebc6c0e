/* Undoes a failed attempt, if that removes nothing but the job that has failed. The undo is a
 * restore of the base. A later turn sees it in the stored keys, and records the result.
 *
 * There are two ways. If apply has recorded the edits (mvcc/store/rollout_edits.h), undo_job knows which
 * jobs made them, and whether the rollback has happened. Otherwise undo_target has only the mark
 * (changed/FOLDER), and reads the note of the first change after the target to tell the rollback
 * from somebody's edit.
 */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/fleet/rollout/folder_internal.h"
#include "proto/base/mutant.h"
#include "proto/job.h"

/* ---- requests ---- */

static void restore(struct folder_work *work, kv_rev unchanged_since, struct bytes kept_paths)
{
    struct rollout_folder *folder = work->folder;
    const struct rollout_record *record = &work->record;
    struct buf message = {0};
    buf_append_format(&message, ROLLBACK_MESSAGE "%" PRId64 ": %s", record->target, record->cause);
    if (record->ending.kind == ROLLOUT_ACTION_ABORT && record->ending.reason[0])
        buf_append_format(&message, ": %s", record->ending.reason);
    folder->request = FOLDER_RESTORE;
    task_change_for(&folder->task, bytes_of_text(record->ending.author),
                    (struct history_change){.action = HISTORY_RESTORE,
                                            .scope = folder_scope(folder),
                                            .revision = folder_readable(work, record->base),
                                            .may_be_empty = true,
                                            .has_new_times = true,
                                            .unchanged_since =
                                                MUTANT(ROLLOUT_UNDOES_EDITS) ? 0 : unchanged_since,
                                            .edits = kept_paths,
                                            .message = buf_bytes(&message)});
    buf_release(&message);
}

void folder_on_restored(struct folder_work *work)
{
    struct rollout_folder *folder = work->folder;
    const struct task *task = &folder->task;
    /* A compaction may have come after restore chose its revisions. The next try can then succeed
     * with a pin or a newer revision. */
    bool was_overtaken = task->code == ERR_COMPACTED &&
                         (folder_is_compacted(work, task->change.unchanged_since) ||
                          task->change.revision != folder_readable(work, task->change.revision));
    folder_diff_release(&folder->later);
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

/* Reads the note of the first change after the target. That change may be the undo although no
 * response has said so: an earlier leader may have made it, or it may have outlived its timeout. */
static void identify_change(struct folder_work *work)
{
    work->folder->request = FOLDER_IDENTIFY;
    task_query(&work->folder->task,
               (struct history_query){.kind = HISTORY_LOG,
                                      .scope = folder_scope(work->folder),
                                      .revision = work->stored->changed->create_revision,
                                      .limit = 1,
                                      .want_notes = true});
}

static bool is_own_restore(struct rollout_folder *folder)
{
    const struct history_result *found = folder->task.request.history;
    struct note note;
    if (folder->task.code || found->count == 0 ||
        !note_decode(found->points[0].note, &folder->task.request.arena, &note))
        return false;
    /* The leader also rolls back guarded publishes, whose folder may overlap with this one. */
    return rollout_is_author(&note.author) && rollout_restore_of(&note) == AUTHOR_ROLLBACK;
}

void folder_on_identified(struct rollout_folder *folder)
{
    if (!task_may_retry(&folder->task))
        folder->undo = is_own_restore(folder) ? UNDO_MARKED : UNDO_OVERTAKEN;
}

/* ---- results ---- */

/* Ends the attempt as ROLLOUT_FAILED. reason says why nothing was undone, or is "". It is appended
 * to the cause, and separately to the log line, whose copy of the cause is cut where the output of
 * a hook begins. */
static void end_failed(struct folder_work *work, const char *reason)
{
    struct rollout_record *record = &work->record;
    char *cause = record->results[0].cause;
    folder_add_result(work, ROLLOUT_FAILED, 0);
    if (reason[0]) {
        size_t size = strnlen(cause, ROLLOUT_TEXT_SIZE - 1 - strlen(reason));
        (void)snprintf(cause + size, ROLLOUT_TEXT_SIZE - size, "%s", reason);
        buf_append(&work->folder->announcement, bytes_of_text(reason));
    }
    folder_enter_idle(work);
    folder_write_record(work);
}

/* Confirms the restored folder. A confirmation sends the undo to all hosts together, so during a
 * way back it waits until the last wave has ended. */
static void confirm_undo(struct folder_work *work, kv_rev undo)
{
    struct rollout_record *record = &work->record;
    if (!rollout_is_going_back(record)) {
        folder_add_result(work, ROLLOUT_UNDONE, undo);
        folder_confirm(work, undo, false);
    } else if (record->progress.wait != ROLLOUT_WAIT_WAY_BACK) {
        record->progress.wait = ROLLOUT_WAIT_WAY_BACK;
        record->way_back.undo = undo;
        folder_write_record(work);
    }
}

/* Records the result after the rollback. A rollback leaves swap files and keys with a lease as they
 * are, and these may be the cause of the failure. So the restored folder is confirmed only if it
 * equals the confirmed state. Otherwise it needs an attempt of its own. */
static void end_rolled_back(struct folder_work *work)
{
    const struct kv_item *changed = work->stored->changed;
    kv_rev undo = work->edits.last_rollback;
    bool is_last = !changed || changed->mod_revision == undo;
    const struct change_extent *rest =
        folder_compare_later(work, undo, is_last ? work->stored->revision : undo);
    if (!rest)
        return;
    /* Swap files or keys with a lease have changed between the target and the undo. Those revisions
     * had the failed files too, so the result covers them, and a wait for one of them fails. */
    if (changed && changed->create_revision < undo)
        work->record.target = undo - 1;
    /* During a long way back, later changes may follow the undo, and a compaction may remove its
     * revision. The undo can then no longer be pinned. It stays unconfirmed, so that the pin of
     * base is kept. */
    bool is_lost = !is_last && folder_is_compacted(work, undo);
    if (!extent_has_transients(rest) && !is_lost) {
        confirm_undo(work, undo);
        return;
    }
    folder_add_result(work, ROLLOUT_UNDONE, undo);
    folder_enter_idle(work);
    work->record.first = work->record.reverted = undo;
    folder_write_record(work);
}

/* The restore has succeeded without changing anything. */
static void end_unchanged(struct folder_work *work)
{
    const struct change_extent *change = folder_compare_target(work);
    if (change && extent_has_transients(change))
        end_failed(work, "; keys with a lease and swap files are not undone");
    else if (change)
        confirm_undo(work, work->record.target);
}

/* ---- turns ---- */

static void try_restore(struct folder_work *work)
{
    struct rollout_folder *folder = work->folder;
    struct rollout_record *record = &work->record;
    if (folder->lacks_space && record->progress.wait != ROLLOUT_WAIT_SPACE) {
        /* The write below may fail for lack of space too. With the flag cleared, the next turn
         * tries the undo again instead of repeating this write. */
        folder->lacks_space = false;
        record->progress.wait = ROLLOUT_WAIT_SPACE;
        folder_write_record(work);
    } else if (work->are_edits_recorded && !record->is_aborted) {
        const struct change_extent *later =
            folder_compare_later(work, record->target, work->stored->revision);
        if (later)
            restore(work, folder->later.to, buf_bytes(&later->swap_files));
    } else if (work->are_pins_known || !folder_is_compacted(work, record->base)) {
        restore(work, work->stored->revision, BYTES_EMPTY);
    }
}

bool folder_has_several_jobs(const struct folder_work *work)
{
    kv_rev other = work->edits.last_of_others;
    return other > work->record.base && other > work->record.reverted &&
           !MUTANT(ROLLOUT_UNDOES_OTHER_JOBS);
}

static bool may_job_continue(const struct folder_work *work)
{
    const struct rollout_edits *edits = &work->edits;
    return edits->last > work->record.base && edits->last != edits->last_command &&
           folder_age_ms(work, &work->folder->last_edit) <= JOB_PAUSE_NS / NS_PER_MS &&
           !MUTANT(ROLLOUT_UNDOES_RUNNING_JOB);
}

/* Undoes the attempt, unless that would remove edits of another job. Several jobs alone do not
 * prevent the undo, because the last job may have taken back all edits of the others. */
static void undo_unless_shared(struct folder_work *work)
{
    if (folder_has_several_jobs(work)) {
        const struct change_extent *change = folder_compare_target(work);
        const struct change_extent *others = change ? folder_compare_others(work) : NULL;
        if (!others)
            return;
        if (extent_shares_edits(change, others)) {
            end_failed(work, "; several jobs have made the changes");
            return;
        }
    }
    if (!may_job_continue(work)) {
        try_restore(work);
    } else if (work->record.progress.wait != ROLLOUT_WAIT_JOB) {
        work->record.progress.wait = ROLLOUT_WAIT_JOB;
        folder_write_record(work);
    }
}

static void undo_job(struct folder_work *work)
{
    struct rollout_record *record = &work->record;
    enum undo undo = work->folder->undo;
    bool has_later_edits = work->edits.last > record->target && !MUTANT(ROLLOUT_UNDOES_EDITS);
    if (work->edits.last_rollback > record->target) {
        end_rolled_back(work);
    } else if (has_later_edits || undo == UNDO_IMPOSSIBLE) {
        end_failed(work, work->folder->undo_error);
    } else if (undo == UNDO_RESTORED) {
        end_unchanged(work);
    } else if (record->is_aborted) {
        try_restore(work);
    } else {
        undo_unless_shared(work);
    }
}

/* Without recorded edits, any change after the target prevents the undo. */
static void undo_target(struct folder_work *work)
{
    struct rollout_folder *folder = work->folder;
    const struct kv_item *changed = work->stored->changed;
    /* At a full quota, the note of the restore may be compacted before it can be read. */
    if (changed && folder->undo == UNDO_RESTORED && changed->create_revision == folder->restored)
        folder->undo = UNDO_MARKED;
    if (folder->undo == UNDO_OVERTAKEN || folder->undo == UNDO_IMPOSSIBLE) {
        end_failed(work, work->folder->undo_error);
    } else if (changed && folder->undo != UNDO_MARKED &&
               (folder->undo != UNDO_OPEN || !MUTANT(ROLLOUT_UNDOES_EDITS))) {
        identify_change(work);
    } else if (folder->undo != UNDO_OPEN) {
        confirm_undo(work, changed ? changed->create_revision : work->record.target);
    } else {
        try_restore(work);
    }
}

void folder_work_undoing(struct folder_work *work)
{
    if (work->are_edits_recorded)
        undo_job(work);
    else
        undo_target(work);
}
