/* What a save does if the file has a newer version than its image: which changes can be merged with
 * it, and what becomes of the image's handles then. See save.h. */
#include "fs/open/catch_up.h"
#include "fs/open/handles.h"

bool save_has_same_content(const struct image *image, const struct fs_file *newest)
{
    return newest->generation <= image->file.origin &&
           newest->attr.st_size == image->file.attr.st_size;
}

enum successor_kind save_successor(const struct image *image, const struct fs_file *newest)
{
    const struct open_file *file = image->node->open;
    /* This mount has written every version after own_first up to own_last, so is_own means that no
     * other host has saved since the image's base. That is not enough for the late output of
     * orphans, which must not replace a later rewrite even by this host. */
    bool is_own = file->own_last >= newest->origin && image->file.mod_revision >= file->own_first;
    if (newest->mod_revision <= image->file.mod_revision || newest->origin <= image->file.origin ||
        save_has_same_content(image, newest) || (is_own && !image->orphans.have_outlived))
        return SUCCESSOR_OWN;
    return newest->generation <= image->file.origin ? SUCCESSOR_EXTENDS : SUCCESSOR_DIFFERS;
}

bool save_prepare_merge(struct image *image)
{
    struct save *save = &image->save;
    enum successor_kind successor = save_successor(image, &save->newest);
    if (successor == SUCCESSOR_OWN ||
        (image->merge == MERGE_LOCKED && image == image->node->open->coherent))
        return true;
    if (successor != SUCCESSOR_EXTENDS)
        return false;
    if (!save->is_output_appended && image->merge == MERGE_OUTPUT)
        save->is_output_appended =
            staging_turn_into_append(&image->staging.frozen, (uint64_t)image->file.attr.st_size);
    return save->is_output_appended;
}

void save_leave_readers(struct image *image)
{
    const struct save *save = &image->save;
    if (save->puts_content && image->staging.frozen.kind == STAGING_APPEND &&
        !layout_extends(&save->newest, &image->file))
        catch_up_leave_readers(image);
}

void save_displace_output(struct image *image)
{
    struct staging *staging = &image->staging;
    if (image->merge != MERGE_OUTPUT || staging->frozen.kind != STAGING_APPEND ||
        image->save.content.size <= staging->frozen_view.size)
        return;
    (void)staging_turn_into_append(&staging->live, staging->frozen_view.size);
    LIST_FOR_EACH(link, &image->shown_by)
        handle_displace(container_of(link, struct handle, of_image));
}
