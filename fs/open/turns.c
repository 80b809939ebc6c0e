#include "fs/open/turns.h"

#include "fs/open/handles.h"

static struct image *image_of(struct list *link)
{
    struct save *save = container_of(link, struct save, turn);
    return container_of(save, struct image, save);
}

void turns_init(struct turns *turns)
{
    *turns = (struct turns){0};
    list_init(&turns->node);
    list_init(&turns->soon);
    list_init(&turns->later);
}

/* Returns about how many bytes the save of image copies at once, or 0 if it is a small one. */
static uint64_t large_bytes(const struct image *image)
{
    const struct staging *staging = &image->staging;
    uint64_t size =
        image->save.scope == SAVE_ALL && staging->begun ? staging_view(staging)->size : 0;
    size = size < REQUEST_SIZE_MAX ? size : UPLOAD_TXN_BYTES; /* pieces are sent a few at a time */
    return size > TURNS_SMALL_MAX ? size : 0;
}

/* Starts the save of image, which is its file's saver, or queues it until there is capacity. */
static void take_room(struct image *image)
{
    struct save *save = &image->save;
    struct turns *turns = &image->handles->turns;
    uint64_t bytes = large_bytes(image);
    if (bytes && turns->bytes >= TURNS_BYTES_MAX) {
        save_enter(save, SAVE_QUEUED);
        list_push_back(list_is_empty(&save->waiting) ? &turns->later : &turns->soon, &save->turn);
        return;
    }
    save->large_bytes = bytes;
    turns->bytes += bytes;
    save_go(image);
}

void turns_take(struct image *image)
{
    if (image->node->open->saver) {
        save_enter(&image->save, SAVE_QUEUED);
        list_push_back(&image->handles->turns.node, &image->save.turn);
        return;
    }
    image->node->open->saver = image;
    take_room(image);
}

void turns_give(struct image *image)
{
    if (image->node->open->saver == image)
        image->node->open->saver = NULL;
    image->handles->turns.bytes -= image->save.large_bytes;
    image->save.large_bytes = 0;
}

/* Goes on with a save that has waited. */
static void go_on(struct image *image)
{
    image->node->open->saver = image;
    if (image->removed)
        save_end(image, ERR_OK);
    else
        take_room(image);
}

static void next_of_node(struct turns *turns, const struct node *node)
{
    LIST_FOR_EACH(link, &turns->node) {
        struct image *image = image_of(link);
        if (image->node->open != node->open)
            continue;
        list_remove(link);
        go_on(image);
        return;
    }
}

/* Starts waiting large saves while there is capacity. A save that ends at once calls this function
 * recursively. The inner call does nothing, and the loop of the outer call continues. */
static void next_large(struct turns *turns)
{
    if (turns->is_starting)
        return;
    turns->is_starting = true;
    while (turns->bytes < TURNS_BYTES_MAX) {
        struct list *link = list_pop_front(&turns->soon);
        link = link ? link : list_pop_front(&turns->later);
        if (!link)
            break;
        go_on(image_of(link));
    }
    turns->is_starting = false;
}

void turns_next(struct handles *handles, struct node *node)
{
    if (!node->open->saver)
        next_of_node(&handles->turns, node);
    next_large(&handles->turns);
}

void turns_hurry(struct image *image)
{
    struct save *save = &image->save;
    if (save->state != SAVE_QUEUED || image->node->open->saver != image)
        return;
    list_remove(&save->turn);
    list_push_back(&image->handles->turns.soon, &save->turn);
}
