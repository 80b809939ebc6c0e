/* Decides when the changes that wait get an attempt. */
#include "cluster/fleet/rollout/folder_internal.h"
#include "cluster/fleet/gaps.h"

#define IGNORED_RECHECK_MS 30000 /* a host with a wider prefix may have enrolled */
/* How long a plain save's removal of a file delays the attempt. A slow writer's replacement appears
 * only a second after it is created, so FOLDER_QUIET_MS is too short. */
#define SAVED_REMOVAL_MS 3000

/* Returns true if the waiting changes may be in the middle of replacing a file (a gap,
 * cluster/fleet/gaps.h): the file was just removed, or an unfinished file has taken its place. */
static bool is_in_gap(const struct folder_work *work, const struct change_extent *waiting)
{
    struct rollout_folder *folder = work->folder;
    folder_observe(work, &folder->removals, waiting->removals);
    int64_t gap_ms = work->edits.last == work->edits.last_command ? GAP_MS : SAVED_REMOVAL_MS;
    bool has_recent_removal = waiting->removals &&
                              folder_age_ms(work, &folder->removals) < gap_ms &&
                              folder_age_ms(work, &folder->last_edit) < gap_ms;
    return has_recent_removal || waiting->fragment == EXTENT_FRAGMENT_REPLACEMENT;
}

enum readiness folder_examine_waiting(struct folder_work *work)
{
    struct rollout_folder *folder = work->folder;
    const struct kv_item *changed = work->stored->changed;
    bool is_quiet = folder_age_ms(work, &folder->last_change) >= FOLDER_QUIET_MS;
    if (!changed || (!is_quiet && folder_age_ms(work, &folder->first_change) < FOLDER_QUIET_MAX_MS))
        return READINESS_NOT_YET;
    if (!work->are_edits_recorded)
        return READINESS_READY;
    folder_observe(work, &folder->postponed, folder->first_change.value);
    if (folder_age_ms(work, &folder->postponed) >= GAP_MAX_MS)
        return READINESS_READY;
    /* Decides how recent the comparison must be. If it has found files already, only an edit can
     * alter the outcome, by opening a gap. So while changes keep coming, it need only reach the
     * last edit. If it has found only swap files and unfinished files, any change can add more, so
     * it must reach the last change. */
    bool has_files = folder->waiting.extent.kind >= EXTENT_FILES;
    const struct change_extent *waiting = folder_compare_waiting(
        work, has_files && !is_quiet ? work->edits.last : changed->mod_revision);
    if (!waiting)
        return READINESS_UNKNOWN;
    if (waiting->kind >= EXTENT_FILES || work->edits.last_command > folder->waiting.from)
        return is_in_gap(work, waiting) ? READINESS_NOT_YET : READINESS_READY;
    /* Nothing needs an attempt yet, so FOLDER_QUIET_MAX_MS and GAP_MAX_MS count from the next
     * change. */
    folder->first_change.since_ms = work->turn->now_ms;
    folder->postponed = (struct observed){0};
    return READINESS_SCRATCH;
}

static bool has_wider_host(const struct folder_work *work, const struct roster_view *roster)
{
    struct bytes name = buf_bytes(&work->folder->name);
    for (size_t i = 0; i < roster->count; i++) {
        const struct roster_host *host = &roster->hosts[i];
        if (host->number && host->prefix.size < name.size && bytes_starts_with(name, host->prefix))
            return true;
    }
    return false;
}

/* For waiting changes that have left only swap files and unfinished files, or nothing. Returns true
 * if they need an attempt all the same, because ignoring them would hold back more than those
 * files. An attempt without any difference needs no host, and is confirmed at once. */
static bool needs_attempt(const struct folder_work *work, const struct roster_view *roster)
{
    const struct rollout_record *record = &work->record;
    const struct folder_diff *waiting = &work->folder->waiting;
    /* A job's change has failed, and the same job has gone on with edits that leave no difference,
     * for example by creating and removing a temporary file. These later edits have prevented the
     * undo. The change needs another attempt, because only a new failure can bring the undo now. */
    bool has_job_continued = work->edits.last > waiting->from &&
                             !extent_has_edits(&waiting->extent) && !folder_has_several_jobs(work);
    if (record->base && record->base < waiting->from)
        return record->first || !rollout_unconfirmed_failure(record) || has_job_continued;
    if (waiting->extent.fragment == EXTENT_FRAGMENT_REPLACEMENT &&
        folder_age_ms(work, &work->folder->last_edit) < GAP_MAX_MS)
        return false;
    return waiting->extent.kind == EXTENT_NOTHING || record->base || record->policy.is_once ||
           folder_is_compacted(work, waiting->from) || has_wider_host(work, roster);
}

static void handle_scratch(struct folder_work *work)
{
    kv_rev last = work->stored->changed->mod_revision;
    const struct roster_view *roster = roster_view(work->turn->roster, work->turn->now_ms);
    if (!roster)
        return;
    if (needs_attempt(work, roster)) {
        folder_start_attempt(work);
    } else if (work->record.ignored != last) {
        work->record.ignored = last;
        folder_write_record(work);
    } else {
        work->folder->ignored_until_ms = work->turn->now_ms + IGNORED_RECHECK_MS;
    }
}

bool folder_has_waiting(const struct folder_work *work)
{
    const struct kv_item *changed = work->stored->changed;
    bool holds_compacted =
        !work->record.base && folder_is_compacted(work, folder_unchanged_through(work));
    return changed && (changed->mod_revision != work->record.ignored || holds_compacted ||
                       work->turn->now_ms >= work->folder->ignored_until_ms);
}

void folder_work_idle(struct folder_work *work)
{
    const struct rollout_record *record = &work->record;
    if (folder_defers_attempts(work))
        return;
    if (folder_has_waiting(work)) {
        enum readiness readiness = folder_examine_waiting(work);
        if (readiness == READINESS_READY)
            folder_start_attempt(work);
        else if (readiness == READINESS_SCRATCH)
            handle_scratch(work);
    } else if (work->stored->changed) {
        work->folder->first_change.since_ms = work->turn->now_ms;
    } else if (record->first) {
        folder_start_attempt(work); /* a retry was deferred */
    } else if (record->policy.is_once && !record->base &&
               work->turn->now_ms - work->folder->clock.began_ms >= FOLDER_ONCE_MS) {
        folder_confirm(work, record->confirmed, false);
    }
}
