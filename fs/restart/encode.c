/* Writes the records of format.h. */
#include "fs/lock/table.h"
#include "fs/request/dir.h"
#include "fs/restart/format.h"
#include "fs/restart/lost.h"
#include "fs/special/control.h"
#include "fs/special/stream.h"

static void put_file(struct buf *ret, const struct fs_file *file)
{
    FIELDS_PUT(ret, FILE_FIELDS, file);
    FIELDS_PUT(ret, STAT_FIELDS, &file->attr);
    /* The metadata follows its size, which is filled in when it is known. */
    size_t start = ret->size + sizeof(uint32_t);
    buf_append_le32(ret, 0);
    meta_encode(&file->meta, ret);
    put_le32(ret->data + start - sizeof(uint32_t), (uint32_t)(ret->size - start));
}

static void put_facts(struct buf *ret, const struct restart_facts *facts)
{
    FIELDS_PUT(ret, CONNECTION_FIELDS, facts);
    field_put_bytes(ret, buf_bytes(&facts->connection.init));
}

static void put_node(struct buf *ret, const struct node *node)
{
    const struct node_place place = {.id = node->id,
                                     .parent = node->parent ? node->parent->id : 0,
                                     .kind = node->kind,
                                     .step = node->step,
                                     .revision = node->revision,
                                     .is_current = node->current,
                                     .is_removed = node->removed,
                                     .is_identified = node->file != 0,
                                     .source = node->inode.source ? node->inode.source->number : 0};
    FIELDS_PUT(ret, PLACE_FIELDS, &place);
    field_put_bytes(ret, node_name(node));
    FIELDS_PUT(ret, NODE_FIELDS, node);
    FIELDS_PUT(ret, STAT_FIELDS, &node->told.attr);
    field_put_bytes(ret, blob_bytes(node->told.acl));
    field_put_bytes(ret, blob_bytes(node->told.default_acl));
}

static void put_image(struct buf *ret, const struct image *image)
{
    const struct open_file *file = image->node->open;
    const struct image_head head = {
        .number = image->number,
        .node = image->node->id,
        .is_unsaved = lost_is_unsaved(image) && !lost_is_empty_lock_file(image),
        .is_gone = image->file.mod_revision == 0 || (image->content && image->content->is_outdated),
        .is_coherent = image == file->coherent,
        .own_first = file->own_first,
        .own_last = file->own_last};
    FIELDS_PUT(ret, IMAGE_HEAD_FIELDS, &head);
    field_put_bytes(ret, buf_bytes(&image->key));
    put_file(ret, &image->file);
    /* The state is stored as the flags of release 0.3 (format.h). */
    const struct stored_image stored = {.image = (struct image *)image,
                                        .is_apart = image_is_rewrite(image),
                                        .is_new = image_is_new(image),
                                        .is_provisional = image->state == IMAGE_PROVISIONAL,
                                        .made_here = image_is_just_made(image),
                                        .needs_base = image->merge == MERGE_NEVER};
    FIELDS_PUT(ret, IMAGE_FIELDS, &stored);
    field_put_bytes(ret, buf_bytes(&image->place));
    buf_append_varint(ret, image->moves.count);
    for (size_t i = 0; i < image->moves.count; i++) {
        buf_append_varint(ret, (uint64_t)image->moves.items[i].revision);
        field_put_bytes(ret, buf_bytes(&image->moves.items[i].key));
    }
}

static void put_handle(struct buf *ret, const struct handle *handle)
{
    buf_append_varint(ret, handle->node->id);
    buf_append_varint(ret, handle->image->number);
    const struct user *opener = users_find(&handle->users, handle->opener);
    const struct stored_handle stored = {
        .handle = (struct handle *)handle,
        .wrote = handle_is_output(handle) ? handle->users.writers != WRITERS_NONE
                                          : handle->state != HANDLE_OPENING,
        .is_rewriter = handle->state == HANDLE_REWRITER,
        .is_creator = handle->state == HANDLE_CREATOR,
        .reached_end = handle->reading >= READING_AT_END,
        .asks_since_ms = handle->reading >= READING_ASKING ? handle->asks_since_ms : 0,
        .opener = opener ? STORED_OPENER_IS_USER : STORED_OPENER_HAS_LEFT,
        .evidence = opener ? opener->evidence : EVIDENCE_CERTAIN};
    FIELDS_PUT(ret, HANDLE_FIELDS, &stored);
}

static void put_locks(struct buf *ret, const struct locked *file)
{
    buf_append_varint(ret, file->node->id);
    buf_append_varint(ret, file->ino);
    buf_append_u8(ret, file->shared != NULL);
    FIELDS_PUT(ret, LOCKED_FIELDS, file);
    buf_append_varint(ret, file->held.count);
    for (size_t i = 0; i < file->held.count; i++)
        FIELDS_PUT(ret, LOCK_FIELDS, &file->held.items[i]);
}

static void put_directory(struct buf *ret, const struct fs_dir *dir)
{
    buf_append_varint(ret, dir->id);
    buf_append_varint(ret, dir->node->id);
    FIELDS_PUT(ret, DIRECTORY_FIELDS, dir);
    field_put_bytes(ret, buf_bytes(&dir->last_name));
    /* The first section begins at the start of the directory, so it is not stored. */
    buf_append_varint(ret, dir->start_count - 1);
    for (uint32_t i = 1; i < dir->start_count; i++)
        field_put_bytes(ret, buf_bytes(&dir->starts[i]));
    if (dir->has_own)
        put_file(ret, &dir->own);
}

static void put_estale(struct buf *ret, const struct handles *handles)
{
    buf_append_varint(ret, handles->estale_count);
    for (uint32_t i = 0; i < handles->estale_count; i++)
        FIELDS_PUT(ret, ESTALE_FIELDS, &handles->estale[i]);
}

void record_encode(const struct record *record, struct buf *ret)
{
    buf_append_u8(ret, (uint8_t)record->kind);
    switch (record->kind) {
    case RECORD_MOUNT:
        FIELDS_PUT(ret, MOUNT_FIELDS, &container_of(record, struct restart, state_record)->state);
        break;
    case RECORD_CONNECTION:
        put_facts(ret, &container_of(record, struct restart, facts_record)->facts);
        break;
    case RECORD_NODE:
        put_node(ret, container_of(record, struct node, record));
        break;
    case RECORD_IMAGE:
        put_image(ret, container_of(record, struct image, record));
        break;
    case RECORD_HANDLE:
        put_handle(ret, container_of(record, struct handle, record));
        break;
    case RECORD_LOCKS:
        put_locks(ret, container_of(record, struct locked, record));
        break;
    case RECORD_DIRECTORY:
        put_directory(ret, container_of(record, struct fs_dir, record));
        break;
    case RECORD_TEXT:
        control_encode_text(record, ret);
        break;
    case RECORD_STREAM:
        stream_encode(record, ret);
        break;
    case RECORD_ESTALE:
        put_estale(ret, container_of(record, struct handles, estale_record));
        break;
    case RECORD_REQUEST: /* pause.c writes these itself */
    case RECORD_KIND_COUNT:
        CHECK(false);
    }
}

/* Touches the record of each item of ids. offset is where an item embeds its record. */
static void touch_items(const struct ids *ids, size_t offset)
{
    for (uint32_t slot = 0; slot < ids->slot_count; slot++)
        if (ids->slots[slot].item)
            record_touch((struct record *)((char *)ids->slots[slot].item + offset));
}

void records_touch_all(struct restart *restart)
{
    struct fs *fs = restart->fs;
    record_touch(&restart->state_record);
    record_touch(&restart->facts_record);
    record_touch(&fs->handles->estale_record);
    touch_items(&fs->nodes.ids, offsetof(struct node, record));
    touch_items(&fs->handles->ids, offsetof(struct handle, record));
    touch_items(dirs_ids(fs), offsetof(struct fs_dir, record));
    LIST_FOR_EACH(link, &fs->handles->images)
        record_touch(&container_of(link, struct image, all)->record);
    LIST_FOR_EACH(link, &fs->locks->all)
        record_touch(&container_of(link, struct locked, all)->record);
    control_touch_texts(fs);
    streams_touch(fs);
}
