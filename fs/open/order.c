#include "fs/open/order.h"

#include <fcntl.h>

#include "fs/open/catch_up.h"
#include "fs/open/inode.h"
#include "fs/open/states.h"
#include "fs/open/steps.h"
#include "proto/base/check.h"

#define READ_SAVES_MAX 2 /* one that was running, and one of what was staged meanwhile */

struct save_order {
    uint64_t after;       /* the images up to this number have been saved */
    struct image *saving; /* referenced */
    op_step step;
};

/* Returns true if image has only been truncated, and no save has taken that yet. */
static bool is_idle_truncation(const struct image *image)
{
    return !image->staging.is_frozen && staging_is_bare_truncate(&image->staging);
}

/* Returns true if other has changes that must be saved before another image changes. A rewrite
 * counts only once its close is saving it, and a truncation that yields does not count. */
static bool is_earlier(const struct image *other)
{
    if (other->removed || other->refused || !staging_has_content(&other->staging))
        return false;
    if (image_is_rewrite(other))
        return save_is_closing(other);
    return !(image_yields(other) && is_idle_truncation(other));
}

/* If the earlier change cannot be saved, the change of op goes ahead all the same. If op truncates
 * the file to 0, the earlier change is given up, because op would remove it anyway. */
static void on_saved(struct fs_op *op, enum err_code code)
{
    struct image *image = op->order->saving;
    bool empties = op->request.kind == KERNEL_SETATTR && op->request.attr.st_size == 0;
    if (code != ERR_OK && empties && !save_is_running(&image->save))
        image_abandon(image);
    image_unref(image);
    op->order->step(op, code == ERR_CANCELED ? code : ERR_OK);
}

bool order_await_earlier(struct fs_op *op, const struct image *image, op_step step)
{
    /* A rewrite that has written something need not wait, because it takes effect only when it is
     * saved. */
    if (op->request.is_page ||
        (image_is_rewrite(image) && !image_is_bare(image) && image->was_changed))
        return false;
    LIST_FOR_EACH(link, &image->node->open->images) {
        struct image *other = container_of(link, struct image, of_file);
        if (other == image || (op->order && other->number <= op->order->after) ||
            !is_earlier(other))
            continue;
        op->order = ARENA_NEW(&op->task.arena, struct save_order);
        *op->order = (struct save_order){other->number, image_ref(other), step};
        op_keep_data(op);
        image_save(other, op, on_saved);
        return true;
    }
    return false;
}

bool order_is_unknown(const struct image *image)
{
    if (!image->staging.is_adrift)
        return false;
    LIST_FOR_EACH(link, &image->node->open->images) {
        const struct image *other = container_of(link, struct image, of_file);
        if (other != image && is_earlier(other))
            return true;
    }
    return false;
}

void order_join_appender(struct handle *handle)
{
    const struct image *image = handle->image;
    struct image *shared = handle->node->open->shared;
    /* The handle moves only to a shared image of a newer version, and only if it leaves no rewrite
     * or unsaved change behind. One that has joined a lock's image stays there. */
    if (handle->readable || !(handle->flags & O_APPEND) || handle->is_joined || !shared ||
        shared->removed || shared->file.mod_revision <= image->file.mod_revision)
        return;
    if (!image_is_rewrite(image) && !image->removed && !image_is_dirty(image))
        handle_show(handle, shared);
}

static bool only_appends(const struct staging_list *list)
{
    return list->kind == STAGING_NONE || list->kind == STAGING_APPEND;
}

/* Returns true if image has only unsaved appends, and their position may still change: another
 * host, or a save of another image here, may append first. */
static bool has_floating_appends(const struct image *image)
{
    const struct open_file *file = image->node->open;
    const struct staging *staging = &image->staging;
    if (!staging_has_content(staging) || !only_appends(&staging->live) ||
        !only_appends(&staging->frozen) || image_is_rewrite(image) || image->removed ||
        image == file->coherent)
        return false;
    return !fs_status(image->handles->fs)->alone || file->own_last > image->file.mod_revision;
}

/* The READ waits for at most READ_SAVES_MAX saves. Bytes that are still unsaved then were appended
 * after the READ began, so the READ may stop before them. If nothing can be saved, the READ gets
 * the unsaved bytes, so that a program still reads what it has written. */
bool order_await_position(struct fs_op *op, struct image *image, op_step step, uint64_t *ret_end)
{
    /* If another host has created the same name meanwhile (is_adrift), the staged content does not
     * begin with that host's saved bytes yet, so no position is final. */
    uint64_t saved = image->staging.is_adrift ? 0 : (uint64_t)image->file.attr.st_size;
    uint64_t offset = (uint64_t)op->request.offset;
    *ret_end = UINT64_MAX;
    if (inode_is_page_read(op) || offset + op->request.size <= saved ||
        !has_floating_appends(image) || fs_quorum_is_lost(op->task.fs) ||
        (file_steps_of(op)->saves && file_steps_of(op)->revision == image->file.mod_revision))
        return false;
    if (file_steps_of(op)->saves >= READ_SAVES_MAX) {
        *ret_end = saved;
        return false;
    }
    /* A save that is already running may lack some appends, so a second wait may follow. */
    file_steps_of(op)->saves += save_is_running(&image->save) ? 1 : READ_SAVES_MAX;
    file_steps_of(op)->revision = image->file.mod_revision;
    image_save(image, NULL, NULL);
    if (!save_is_running(&image->save))
        return false;
    image_await_or_fail(image, op, step);
    return true;
}

void order_take_truncation(struct image *rewrite)
{
    struct staged_attributes attributes = staging_take_attributes(&rewrite->staging);
    staging_drop(&rewrite->staging);
    image_begin_empty(rewrite);
    rewrite->staging.live.attributes = attributes;
    image_enter_truncation(rewrite, TRUNCATION_TAKEN);
}

static kv_rev newest_known(const struct image *image)
{
    kv_rev own = image->node->open->own_last;
    return own > image->file.mod_revision ? own : image->file.mod_revision;
}

/* image is about to change, and other images may have bare truncations that came earlier. Returns
 * true if image has taken such a truncation over, and so must be emptied first. If image is a
 * rewrite, it takes none over, because it may never be saved. It only marks the truncations as
 * replaced. */
static bool follow_truncations(struct image *image)
{
    bool was_saved = image->changer && !image_is_dirty(image) &&
                     image->truncation != TRUNCATION_TAKEN && !image_is_marked_rewrite(image);
    bool is_rewriting = image_is_rewrite(image) && !was_saved, has_taken = false;
    LIST_FOR_EACH(link, &image->node->open->images) {
        struct image *other = container_of(link, struct image, of_file);
        if (other == image || !image_is_apart(other) || other->removed ||
            !is_idle_truncation(other))
            continue;
        kv_rev known = newest_known(image);
        /* That truncation may never be saved, so its effect on the mode moves to this change. */
        image->staging.live.attributes.cleared_set_ids |=
            other->staging.live.attributes.cleared_set_ids;
        image_enter_truncation(other, TRUNCATION_REPLACED);
        if (!is_rewriting) {
            has_taken |= known <= other->changed_after; /* unless a later save has replaced it */
            order_take_truncation(other);
        }
    }
    return has_taken;
}

static enum image_merge merge_of(const struct image *image, const struct handle *handle)
{
    if (image == image->node->open->coherent)
        return MERGE_LOCKED;
    return handle && handle_is_output(handle) ? MERGE_OUTPUT : MERGE_OWN;
}

void order_on_change(struct image *image, const struct handle *handle, bool appends)
{
    uint64_t changer = handle ? handle->number : CHANGER_MANY;
    bool was_clean = !staging_has_content(&image->staging);
    enum image_merge merge = merge_of(image, handle);
    record_touch(&image->record);
    bool only_extends = appends && !image_is_rewrite(image) && merge != MERGE_LOCKED;
    if ((!only_extends && follow_truncations(image)) || image->truncation == TRUNCATION_TAKEN) {
        catch_up_leave_readers(image);
        CHECK(staging_truncate(&image->staging, 0) == ERR_OK);
        inode_on_changed(image, NULL);
    }
    bool follows_other = image->changer && image->changer != changer;
    if (follows_other)
        image_confirm(image);
    image->changer = follows_other && !was_clean ? CHANGER_MANY : changer;
    /* Changes of different kinds are saved together, so they get the strictest rule. */
    if (image->merge != MERGE_NEVER)
        image->merge = was_clean || image->merge == merge ? merge : MERGE_OWN;
    image->staging.copies_max =
        image->merge == MERGE_LOCKED ? image->staging.size_max : STAGING_COPIES_MAX;
    if (image->changed_after < newest_known(image))
        image->changed_after = newest_known(image);
    image_enter_truncation(image, TRUNCATION_FIRM);
}

/* Drops the bare truncations of other images that rewrite has replaced. Otherwise the next change
 * in place would take them over, and remove what the rewrite wrote. */
static void end_replaced_truncations(const struct image *rewrite)
{
    LIST_FOR_EACH(link, &rewrite->node->open->images) {
        struct image *other = container_of(link, struct image, of_file);
        if (other->truncation == TRUNCATION_REPLACED && !other->removed &&
            is_idle_truncation(other))
            order_take_truncation(other);
    }
}

void order_end_rewrite(struct image *image)
{
    if (image_is_dirty(image) && !image_is_bare(image))
        end_replaced_truncations(image);
    if (image->truncation == TRUNCATION_TAKEN)
        image_discard_content(image);
    image_enter_truncation(image, is_idle_truncation(image) ? TRUNCATION_YIELDS : TRUNCATION_FIRM);
    image_enter(image, IMAGE_SHARED);
}
