#include "fs/open/save_times.h"

#include "fs/open/handles.h"

/* The largest tolerated difference between this host's clock and the leader's. A folder can have
 * files with times from both clocks, so make(1) can misjudge their order by this much. */
#define CLOCK_OFFSET_MAX_NS (5 * NS_PER_S)

/* Returns true if the save makes the very version whose times were shown. */
static bool saves_shown_version(const struct image *image)
{
    const struct save *save = &image->save;
    return save->puts_content && save->scope == SAVE_ALL && image->shown_time == image->touched &&
           !staging_is_live(&image->staging);
}

/* Returns true if the time of the last write is too old for the new version. make(1) and
 * incremental backups take a file for unchanged if its times precede their last run. Such a run may
 * have happened since that write, if another save came between or the write was long ago. */
static bool would_hide_change(const struct image *image)
{
    const struct save *save = &image->save;
    return save->newest.mod_revision != image->file.mod_revision ||
           (!image_is_new(image) && save->submit_time - image->touched > CLOCK_OFFSET_MAX_NS);
}

bool save_times_keep(struct image *image)
{
    struct meta *meta = &image->save.meta;
    image->save.submit_time = image_now();
    if (image->handles->is_clock_off || !saves_shown_version(image) || would_hide_change(image) ||
        !save_can_afford_records(image, 1))
        return false;
    if (!meta->has_mtime)
        meta->mtime = image->touched;
    if (!meta->has_atime)
        meta->atime = layout_time(image->file.attr.st_atim);
    meta->has_mtime = meta->has_atime = true;
    meta->write_time = image->touched;
    return true;
}

bool save_times_correct(struct image *image, kv_time leader_time)
{
    const struct save *save = &image->save;
    if (!save->puts_content)
        return false;
    image->handles->is_clock_off = leader_time < save->submit_time - CLOCK_OFFSET_MAX_NS ||
                                   leader_time > image_now() + CLOCK_OFFSET_MAX_NS;
    if (!image->handles->is_clock_off || !save->meta.write_time || staging_is_live(&image->staging))
        return false;
    const struct staged_attributes *requested = &image->staging.frozen.attributes;
    struct staged_attributes *staged = &image->staging.live.attributes;
    staged->mtime = requested->has_mtime ? save->meta.mtime : leader_time;
    staged->atime = requested->has_atime ? save->meta.atime : leader_time;
    staged->has_mtime = staged->has_atime = true;
    return true;
}
