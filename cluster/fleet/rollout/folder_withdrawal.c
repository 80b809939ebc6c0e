/* Ends an attempt whose change was taken back. After new edits, it compares two extents: from the
 * base to the target, and from the base to the newest revision (extent_fate_in). An attempt always
 * ends if all of its change is gone. If only a part is, it may go on (examine_edits). */
#include "cluster/fleet/rollout/folder_internal.h"
#include "proto/base/mutant.h"

#define COMPARE_PAUSE_MS 500
/* Each new edit forces a comparison before the attempt may advance. After this many in a row, plain
 * saves no longer force one, so that saves that never pause cannot hold the attempt back. */
#define RACES_MAX 8

/* Returns the last edit that must be examined, because it ends the attempt if it has taken a change
 * back; or 0. */
static kv_rev last_possible_withdrawal(const struct folder_work *work)
{
    if (!work->are_edits_recorded || MUTANT(ROLLOUT_IGNORES_WITHDRAWAL))
        return 0;
    return work->folder->races < RACES_MAX ? work->edits.last : work->edits.last_command;
}

static void note_withdrawn(struct folder_work *work)
{
    struct rollout_result *withdrawn = &work->record.withdrawn;
    *withdrawn = rollout_result_so_far(&work->record);
    withdrawn->outcome = ROLLOUT_WITHDRAWN;
    withdrawn->undo = work->edits.last;
    withdrawn->time = clock_wall_ns(work->folder->options->clock);
    withdrawn->cause[0] = '\0';
}

/* Ends the attempt as withdrawn. A withdrawal by plain saves gets no result, since the saves may
 * only have removed a temporary file. record->first then stays set, so the result of the next
 * attempt covers these revisions too. */
static void withdraw(struct folder_work *work, bool has_result)
{
    struct rollout_record *record = &work->record;
    kv_rev first = record->first;
    (void)folder_end_attempt(work);
    if (has_result)
        folder_add_result(work, ROLLOUT_WITHDRAWN, work->edits.last_command);
    else if (record->progress.admitted)
        note_withdrawn(work);
    folder_enter_idle(work);
    record->first = has_result ? 0 : first;
    if (!extent_has_edits(&work->folder->later.extent))
        record->reverted = work->folder->later.to;
    folder_write_record(work);
}

/* Reads the notes of the new revisions, to find an undo or restore of the running change.
 * edits/FOLDER only has the revision of the last command: it does not tell a publish from an undo,
 * nor which revision was undone. */
static void read_commands(struct rollout_folder *folder)
{
    kv_rev count = folder->later.to - folder->examined;
    folder->request = FOLDER_READ_COMMANDS;
    task_query(&folder->task,
               (struct history_query){.kind = HISTORY_LOG,
                                      .scope = folder_scope(folder),
                                      .revision = folder->later.to,
                                      .limit = count < HISTORY_PAGE_MAX ? (uint32_t)count : 0,
                                      .want_notes = true});
}

void folder_on_commands_read(struct rollout_folder *folder)
{
    struct task *task = &folder->task;
    if (task_may_retry(task))
        return;
    folder->commands_read = task->query.revision;
    for (size_t i = 0; !task->code && i < task->request.history->count; i++) {
        const struct history_point *point = &task->request.history->points[i];
        struct note note;
        bool is_reversal = note_decode(point->note, &task->request.arena, &note) &&
                           history_action_is_reversal(note.action);
        if (is_reversal && note.source <= folder->target && point->revision > folder->last_reversal)
            folder->last_reversal = point->revision;
    }
}

/* Examines the edits after folder->examined. Returns true if that has ended the turn. */
static bool examine_edits(struct folder_work *work)
{
    struct rollout_folder *folder = work->folder;
    struct rollout_record *record = &work->record;
    const struct change_extent *change = &folder->change.extent;
    const struct change_extent *later =
        folder_compare_later(work, folder->examined + 1, work->stored->revision);
    if (!later)
        return true;
    bool is_by_command = work->edits.last_command > folder->examined;
    enum extent_fate fate = extent_fate_in(change, later);
    if (fate == EXTENT_OVERWRITTEN && is_by_command && !MUTANT(ROLLOUT_IGNORES_UNDO)) {
        if (folder->commands_read < folder->later.to) {
            read_commands(folder);
            return true;
        }
        if (folder->last_reversal > folder->examined)
            fate = EXTENT_PARTLY_WITHDRAWN;
    }
    /* Once all hosts have the target, a partial withdrawal does not end the attempt. Ending it
     * would keep the change from no further host, and would make all hosts give up the part that
     * remains. */
    bool has_reached_all = rollout_has_reached_all(record) && record->progress.admitted &&
                           !MUTANT(ROLLOUT_WITHDRAWS_LATE);
    bool may_end_for_part =
        !has_reached_all && (is_by_command || record->withdrawals < FOLDER_WITHDRAWALS_MAX);
    if (fate == EXTENT_WITHDRAWN || (fate == EXTENT_PARTLY_WITHDRAWN && may_end_for_part)) {
        bool is_certain = change->kind != EXTENT_UNKNOWN && later->kind != EXTENT_UNKNOWN;
        record->withdrawals += fate == EXTENT_PARTLY_WITHDRAWN && !is_by_command;
        withdraw(work, is_by_command && is_certain);
        return true;
    }
    folder->examined = folder->later.to;
    return false;
}

static bool is_examination_due(const struct folder_work *work)
{
    const struct rollout_folder *folder = work->folder;
    bool has_begun = folder->later.to > folder->examined;
    bool may_begin = work->edits.last_command > folder->examined ||
                     work->turn->now_ms - folder->later.began_ms >= COMPARE_PAUSE_MS;
    return has_begun || (may_begin && last_possible_withdrawal(work) > folder->examined);
}

bool folder_seek_withdrawal(struct folder_work *work)
{
    return is_examination_due(work) && examine_edits(work);
}

bool folder_exclude_withdrawal(struct folder_work *work)
{
    struct rollout_folder *folder = work->folder;
    if (last_possible_withdrawal(work) > folder->examined) {
        folder->races++;
        (void)examine_edits(work);
        return false;
    }
    if (work->are_edits_recorded && folder->races < RACES_MAX)
        folder_require_unchanged(folder, work->stored->edits);
    return true;
}
