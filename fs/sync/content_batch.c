#include "fs/sync/content_batch.h"

#include "proto/base/limits.h"

#define BATCH_SIZE ((size_t)256 * KIB)
#define ZEROS_SIZE ((size_t)16 * KIB)

/* A small file is one ITEM_FILE. A large one is a series of ITEM_PART, which ends with ITEM_FILE,
 * or with ITEM_DISCARD if it is abandoned. */
struct item {
    enum { ITEM_PART, ITEM_FILE, ITEM_DISCARD } kind;
    struct bytes content;
    uint64_t hole_size;      /* PART */
    struct file_entry entry; /* FILE */
};

static void add(struct content_batch *batch, struct item item)
{
    item.content = arena_copy(&batch->arena, item.content);
    buf_append(&batch->items, bytes_of(&item, sizeof item));
}

static void clear(struct content_batch *batch)
{
    buf_release(&batch->items);
    arena_release(&batch->arena);
}

void content_batch_add_piece(struct content_batch *batch, struct bytes piece)
{
    add(batch, (struct item){.kind = ITEM_PART, .content = piece});
}

void content_batch_add_hole(struct content_batch *batch, uint64_t size)
{
    add(batch, (struct item){.kind = ITEM_PART, .hole_size = size});
}

void content_batch_add_file(struct content_batch *batch, const struct file_entry *entry,
                            struct bytes rest)
{
    struct item item = {.kind = ITEM_FILE, .content = rest, .entry = *entry};
    item.entry.path = arena_text(&batch->arena, bytes_of_text(entry->path));
    add(batch, item);
}

void content_batch_abandon(struct content_batch *batch)
{
    clear(batch);
    if (batch->writer)
        add(batch, (struct item){.kind = ITEM_DISCARD});
}

bool content_batch_is_empty(const struct content_batch *batch)
{
    return !batch->items.size;
}

bool content_batch_is_full(const struct content_batch *batch)
{
    return batch->items.size + batch->arena.taken >= BATCH_SIZE;
}

static void write_zeros(struct object_writer *writer, uint64_t size)
{
    static const uint8_t zeros[ZEROS_SIZE];
    for (; size > ZEROS_SIZE; size -= ZEROS_SIZE)
        object_writer_append(writer, bytes_of(zeros, ZEROS_SIZE));
    object_writer_append(writer, bytes_of(zeros, size));
}

static enum err_code store_item(struct content_batch *batch, struct objects *objects,
                                struct item *item, struct err *err)
{
    if (item->kind == ITEM_FILE && !batch->writer)
        return objects_add(objects, item->content, &item->entry, err);
    struct object_writer *writer = batch->writer ? batch->writer : object_writer_begin(objects);
    object_writer_append(writer, item->content);
    write_zeros(writer, item->hole_size);
    batch->writer = item->kind == ITEM_PART ? writer : NULL;
    if (item->kind == ITEM_PART)
        return ERR_OK;
    /* Without an entry, the writer discards the object. */
    return object_writer_end(writer, item->kind == ITEM_FILE ? &item->entry : NULL, err);
}

enum err_code content_batch_store(struct content_batch *batch, struct objects *objects,
                                  struct file_edits *edits, struct err *err)
{
    struct item *items = (struct item *)batch->items.data;
    enum err_code code = ERR_OK;
    for (size_t i = 0; !code && i < batch->items.size / sizeof *items; i++) {
        code = store_item(batch, objects, &items[i], err);
        if (!code && items[i].kind == ITEM_FILE)
            file_edits_put(edits, &items[i].entry);
    }
    clear(batch);
    return code;
}
