/* Compares states of the folder, one page in a turn. */
#include "cluster/fleet/rollout/folder_internal.h"

kv_rev folder_readable(const struct folder_work *work, kv_rev revision)
{
    const struct rollout_record *record = &work->record;
    kv_rev unchanged = folder_unchanged_through(work), pin = 0;
    if (revision <= (record->base ? record->base : unchanged))
        pin = kept_states_find(&work->folder->kept, record->confirmed);
    else if (rollout_has_target(record) && record->target <= revision && revision <= unchanged)
        pin = kept_states_find(&work->folder->kept, record->target);
    return pin && folder_is_compacted(work, revision) ? pin : revision;
}

void folder_diff_release(struct folder_diff *diff)
{
    extent_release(&diff->extent);
    *diff = (struct folder_diff){0};
}

/* Returns the differences from the revision from to any revision between least and most. It reuses
 * diff if that fits, and otherwise begins again with most. Until the result is complete, it
 * requests the next page and returns NULL. */
static const struct change_extent *compare(struct folder_work *work, struct folder_diff *diff,
                                           kv_rev from, kv_rev least, kv_rev most)
{
    struct rollout_folder *folder = work->folder;
    const struct change_extent *extent = &diff->extent;
    bool is_outdated = extent->is_complete && diff->to < least;
    if (diff->from != from || diff->to > most || is_outdated) {
        folder_diff_release(diff);
        *diff = (struct folder_diff){.from = from,
                                     .to = most,
                                     .is_to_newest = most == work->stored->revision,
                                     .began_ms = work->turn->now_ms};
    }
    if (extent->is_complete)
        return extent;
    if (folder_is_compacted(work, from) && !work->are_pins_known)
        return NULL;
    folder->request = FOLDER_COMPARE;
    folder->comparing = diff;
    task_query(&folder->task, (struct history_query){.kind = HISTORY_DIFF,
                                                     .scope = folder_scope(folder),
                                                     .revision = folder_readable(work, from),
                                                     .other = folder_readable(work, diff->to),
                                                     .after = buf_bytes(&extent->last),
                                                     .has_after = extent->kind != EXTENT_NOTHING ||
                                                                  extent->last.size,
                                                     .want_digests = true});
    return NULL;
}

const struct change_extent *folder_compare_target(struct folder_work *work)
{
    CHECK(rollout_has_target(&work->record));
    return compare(work, &work->folder->change, work->record.base, 0,
                   folder_unchanged_through(work));
}

const struct change_extent *folder_compare_others(struct folder_work *work)
{
    kv_rev last = work->edits.last_of_others;
    CHECK(work->record.base && work->record.base < last);
    return compare(work, &work->folder->others, work->record.base, last, last);
}

const struct change_extent *folder_compare_later(struct folder_work *work, kv_rev least,
                                                 kv_rev most)
{
    CHECK(work->record.base);
    return compare(work, &work->folder->later, work->record.base, least, most);
}

const struct change_extent *folder_compare_waiting(struct folder_work *work, kv_rev least)
{
    kv_rev from = folder_unchanged_through(work);
    CHECK(work->stored->changed);
    if (from < work->record.base)
        from = work->record.base; /* the mark's first change is a rollback that is confirmed */
    return compare(work, &work->folder->waiting, from, least, work->stored->revision);
}

/* Returns true if the query has failed because a compaction came after its revisions were chosen,
 * and a pin or a newer revision may be readable instead. */
static bool was_overtaken(const struct folder_work *work, const struct folder_diff *diff)
{
    const struct task *task = &work->folder->task;
    return task->code == ERR_COMPACTED &&
           (task->query.revision != folder_readable(work, diff->from) ||
            task->query.other != folder_readable(work, diff->to) ||
            (diff->is_to_newest && folder_is_compacted(work, diff->to)));
}

void folder_on_compared(struct folder_work *work)
{
    struct rollout_folder *folder = work->folder;
    const struct task *task = &folder->task;
    if (was_overtaken(work, folder->comparing)) {
        folder_diff_release(folder->comparing);
        work->turn->has_written = true; /* for a newer stored->revision */
    } else if (!task_may_retry(task)) {
        extent_add(&folder->comparing->extent, buf_bytes(&folder->name),
                   task->code ? NULL : task->request.history);
    }
}
