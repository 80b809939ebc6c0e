#include "fs/open/order.h"

#include <fcntl.h>

#include "fs/open/inode.h"
#include "proto/base/check.h"

struct order {
    uint64_t after;       /* the images up to this number have been saved */
    struct image *saving; /* referenced */
    op_step step;
};

static bool is_idle_truncation(const struct image *image)
{
    return !image->staging.is_frozen && staging_is_bare_truncate(&image->staging);
}

static bool is_earlier(const struct image *other)
{
    if (other->removed || other->refused || !staging_has_content(&other->staging))
        return false;
    if (other->is_apart)
        return other->closed && save_is_running(&other->save);
    return !(other->yields && is_idle_truncation(other));
}

/* A change that cannot be saved does not stop the later one. A truncation removes it anyway. */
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
    if (op->request.is_page || (image->is_apart && !image_is_bare(image) && image->was_changed))
        return false;
    LIST_FOR_EACH(link, &image->node->open->images) {
        struct image *other = container_of(link, struct image, of_file);
        if (other == image || (op->order && other->number <= op->order->after) ||
            !is_earlier(other))
            continue;
        op->order = ARENA_NEW(&op->task.arena, struct order);
        *op->order = (struct order){other->number, image_ref(other), step};
        op_keep_data(op);
        image_save(other, op, on_saved);
        return true;
    }
    return false;
}

void order_join_appender(struct handle *handle)
{
    const struct image *image = handle->image;
    struct image *shared = handle->node->open->shared;
    if (handle->readable || !(handle->flags & O_APPEND) || handle->is_joined || !shared ||
        shared->removed || shared->file.mod_revision <= image->file.mod_revision)
        return;
    if (!image->is_apart && !image->removed && !image_is_dirty(image))
        handle_show(handle, shared);
}

/* Leaves the rewrite with nothing to save, unless it writes. */
static void take_truncation(struct image *rewrite)
{
    staging_drop(&rewrite->staging);
    image_begin_empty(rewrite);
    record_touch(&rewrite->record);
    rewrite->owes_truncation = true;
    rewrite->yields = false;
}

static kv_rev newest_known(const struct image *image)
{
    kv_rev own = image->node->open->own_last;
    return own > image->file.mod_revision ? own : image->file.mod_revision;
}

/* Returns true if image has taken over a bare truncation. A rewrite replaces it only once it is
 * saved, because it may never be. */
static bool follow_truncations(const struct image *image)
{
    bool was_saved = image->changer && !image_is_dirty(image) && !image->owes_truncation;
    bool is_rewriting = image->is_apart && !was_saved, has_taken = false;
    LIST_FOR_EACH(link, &image->node->open->images) {
        struct image *other = container_of(link, struct image, of_file);
        if (other == image || !other->is_apart || other->removed || !is_idle_truncation(other))
            continue;
        kv_rev known = newest_known(image);
        other->yields = other->is_replaced = true;
        if (!is_rewriting) {
            has_taken |= known <= other->changed_after; /* else a later save has replaced it */
            take_truncation(other);
        }
    }
    return has_taken;
}

void order_on_change(struct image *image, const struct handle *handle)
{
    const struct open_file *file = image->node->open;
    uint64_t changer = handle ? handle->number : CHANGER_MANY;
    bool was_clean = !staging_has_content(&image->staging);
    record_touch(&image->record);
    bool truncates = follow_truncations(image) || image->owes_truncation;
    if (truncates) {
        CHECK(staging_truncate(&image->staging, 0) == ERR_OK);
        inode_on_changed(image, NULL);
    }
    image->is_provisional &= !image->changer || image->changer == changer;
    image->changer = was_clean || image->changer == changer ? changer : CHANGER_MANY;
    image->is_unlocked = (!was_clean && image->is_unlocked) || image != file->coherent;
    image->follows_lock |= image->is_apart && file->coherent && handle && handle->is_lockers;
    image->staging.copies_max = image->is_unlocked ? STAGING_COPIES_MAX : image->staging.size_max;
    if (image->changed_after < newest_known(image))
        image->changed_after = newest_known(image);
    image->owes_truncation = image->yields = image->is_replaced = false;
}

/* Otherwise the next change in place would take them over, and remove what the rewrite wrote. */
static void end_replaced_truncations(const struct image *rewrite)
{
    LIST_FOR_EACH(link, &rewrite->node->open->images) {
        struct image *other = container_of(link, struct image, of_file);
        if (other->is_apart && other->is_replaced && !other->removed && is_idle_truncation(other))
            take_truncation(other);
    }
}

void order_end_rewrite(struct image *image)
{
    record_touch(&image->record);
    if (image_is_dirty(image) && !image_is_bare(image))
        end_replaced_truncations(image);
    image->is_apart = image->follows_lock = false;
    image->yields |= is_idle_truncation(image);
    if (image->owes_truncation)
        image_discard(image);
    image->owes_truncation = false;
}
