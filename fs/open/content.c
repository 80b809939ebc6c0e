/* The bytes of versions that handles are pinned to: one copy for all of them.
 *
 * A version is named by key and mod revision, and is read when someone reads the file. Beyond
 * CONTENT_BYTES_MAX the longest unused is dropped and read again on demand, unless a compaction has
 * deleted it: then it is kept while the file is open (rescue.h). A version stays when the file is
 * closed, within UNUSED_CONTENT_BYTES_MAX: a program that looks into its configuration again and
 * again reads the store once for each version. Of a large file only the list of its pieces is kept.
 */
#include <stdlib.h>

#include "fs/open/handles.h"
#include "proto/base/check.h"
#include "proto/base/hash.h"
#include "proto/base/mem.h"

#define DISCARD_EXTENTS 8       /* freed in one turn of the loop */
#define UNUSED_OVERHEAD 512     /* bytes of a version's structures, so that small files are bounded too */

/* The pieces of a list count too, because their cached bytes last as long as the list. */
static uint64_t unused_cost(const struct content *content)
{
    return content->rope.size + content->key.size + UNUSED_OVERHEAD;
}

/* One of the unused is used again, or ends. */
static void content_leave_unused(struct handles *handles, struct content *content)
{
    list_remove(&content->unused);
    handles->unused_content_bytes -= unused_cost(content);
}

struct content *content_get(struct handles *handles, struct bytes key, kv_rev mod_revision)
{
    /* One revision can have thousands of files. */
    uint64_t hash = hash_bytes((uint64_t)mod_revision, key);
    HASH_TABLE_FOR_HASH(link, &handles->contents, hash) {
        struct content *content = container_of(link, struct content, by_version);
        if (!content->is_outdated && content->mod_revision == mod_revision && bytes_equal(content->key, key)) {
            if (content->references++ == 0)
                content_leave_unused(handles, content);
            return content;
        }
    }
    struct content *content = mem_xzalloc(sizeof(*content) + key.size);
    uint8_t *copy = (uint8_t *)(content + 1);
    if (key.size)
        memcpy(copy, key.data, key.size);
    content->key = bytes_of(copy, key.size);
    content->mod_revision = mod_revision;
    content->references = 1;
    hash_table_insert(&handles->contents, &content->by_version, hash);
    list_init(&content->used);
    list_init(&content->unused);
    return content;
}

static void content_drop(struct handles *handles, struct content *content)
{
    if (!content->is_read)
        return;
    handles->content_bytes -= content->bytes;
    rope_release(&content->rope);
    content->is_read = false;
    list_remove(&content->used);
}

static void discard_some(struct fs_timer *timer)
{
    struct handles *handles = container_of(timer, struct handles, discard_timer);
    struct rope *rope = &handles->discarded;
    if (rope->count <= DISCARD_EXTENTS) {
        rope_release(rope);
        return;
    }
    rope_resize(rope, rope->extents[rope->count - DISCARD_EXTENTS].start);
    fs_timer_set(handles->fs, timer, 1);
}

/* Frees the pieces of a kept version in steps: giving a large file's space back to the disk at once would stall the
 * loop for longer than an election timeout. */
static void discard(struct handles *handles, const struct rope *rope)
{
    if (!handles->discard_timer.fire)
        fs_timer_init(&handles->discard_timer, discard_some);
    rope_copy(&handles->discarded, handles->discarded.size, rope, 0, rope->size);
    fs_timer_set(handles->fs, &handles->discard_timer, 0);
}

static void content_free(struct handles *handles, struct content *content)
{
    if (content->is_kept && content->rope.count > DISCARD_EXTENTS)
        discard(handles, &content->rope);
    content_drop(handles, content);
    hash_table_remove(&handles->contents, &content->by_version);
    free(content);
}

/* The one that is unused for longest. */
static void content_free_unused(struct handles *handles)
{
    struct content *content = container_of(handles->unused_contents.next, struct content, unused);
    CHECK(content->references == 0);
    content_leave_unused(handles, content);
    content_free(handles, content);
}

void content_unref(struct handles *handles, struct content *content)
{
    if (!content || --content->references > 0)
        return;
    if (!content->is_read || content->is_kept || content->is_outdated ||
        unused_cost(content) > UNUSED_CONTENT_BYTES_MAX) {
        content_free(handles, content);
        return;
    }
    list_push_back(&handles->unused_contents, &content->unused);
    handles->unused_content_bytes += unused_cost(content);
    while (handles->unused_content_bytes > UNUSED_CONTENT_BYTES_MAX)
        content_free_unused(handles);
}

void contents_free_unused(struct handles *handles)
{
    while (!list_is_empty(&handles->unused_contents))
        content_free_unused(handles);
}

void contents_release(struct handles *handles)
{
    contents_free_unused(handles);
    if (handles->discard_timer.fire)
        fs_timer_cancel(&handles->discard_timer);
    rope_release(&handles->discarded);
    hash_table_release(&handles->contents);
}

void contents_outdate(struct handles *handles)
{
    LIST_FOR_EACH(link, &handles->images) {
        struct image *image = container_of(link, struct image, all);
        struct content *content = content_of(image);
        if (rope_is_stored(&content->rope))     /* this also frees its pieces, whose ids may be used again */
            content_drop(handles, content);
        record_touch(&image->record);
        if (image->node->open->shared == image)
            image->node->open->shared = NULL;
    }
    LIST_FOR_EACH(link, &handles->images)
        container_of(link, struct image, all)->content->is_outdated = true;
    contents_free_unused(handles);
    handles->rescued_revision = 0;
}

static void content_touch(struct handles *handles, struct content *content)
{
    if (content->is_kept)
        return;
    list_remove(&content->used);
    list_push_back(&handles->used_contents, &content->used);
}

void content_fill(struct handles *handles, struct content *content, const struct rope *rope)
{
    if (content->is_read)
        return;
    content->is_read = true;
    rope_assign(&content->rope, rope);
    bool is_list = rope->size > REQUEST_SIZE_MAX || rope_is_stored(rope);
    content->bytes = is_list ? rope->count * (sizeof(struct extent) + sizeof(struct piece)) : rope->size;
    handles->content_bytes += content->bytes;
    content_touch(handles, content);
    while (handles->content_bytes > CONTENT_BYTES_MAX) {
        if (!list_is_empty(&handles->unused_contents)) {
            content_free_unused(handles);
            continue;
        }
        struct content *oldest = container_of(handles->used_contents.next, struct content, used);
        if (oldest == content)
            break;
        content_drop(handles, oldest);
    }
}

enum err_code content_keep(struct handles *handles, struct content *content, const struct kv_item *item,
                           struct share *share)
{
    struct rope rope = {0};
    enum err_code code = ERR_OK;
    if (item->is_in_pieces)
        content_decode(handles, item, &rope);
    else
        code = rope_write(&rope, share, 0, item->value);
    if (!code)
        content_fill(handles, content, &rope);
    if (!code && item->is_in_pieces && handles->content_bytes > CONTENT_BYTES_MAX)
        code = ERR_NO_SPACE;
    if (!code && !item->is_in_pieces) {     /* it counts in the share from now on */
        rope_assign(&content->rope, &rope);
        handles->content_bytes -= content->bytes;
        content->bytes = 0;
    }
    if (!code) {
        list_remove(&content->used);
        content->is_kept = true;
    }
    rope_release(&rope);
    return code;
}

void content_restore(struct content *content, const struct rope *rope)
{
    if (content->is_read)
        return;
    content->is_read = content->is_kept = true;
    rope_assign(&content->rope, rope);
}

/* ---- reading it ---- */

void content_decode(struct handles *handles, const struct kv_item *item, struct rope *ret)
{
    if (item->is_in_pieces)
        rope_decode(ret, &handles->uploads.pieces, item->value);
    else
        rope_assign_bytes(ret, item->value);
}

struct load {
    struct image *image;
    struct content *content;            /* referenced */
    op_step step;
};

static struct load *load_of(struct fs_op *op) { return op->task.loading; }

static void load_end(struct fs_op *op, enum err_code code)
{
    struct load *load = load_of(op);
    struct image *image = load->image;
    load->step(op, code);
    image_unref(image);
}

static void load_on_read(struct fs_op *op, enum err_code code)
{
    struct load *load = load_of(op);
    const struct kv_item *item = code ? NULL : content_item(load->content, &op->task);
    struct rope rope = {0};
    if (item) {
        content_decode(load->image->handles, item, &rope);
        content_fill(load->image->handles, load->content, &rope);
        rope_release(&rope);
    }
    bool has_moved = load->image->content != load->content;     /* by a save or a rename */
    content_unref(load->image->handles, load->content);
    if (has_moved && !code && content_load(op, load->image, load->step)) {
        image_unref(load->image);
        return;
    }
    load_end(op, code || load->image->content->is_read ? code : ERR_COMPACTED);
}

struct content *content_of(struct image *image)
{
    if (!image->content)
        image->content = content_get(image->handles, buf_bytes(&image->key), image->file.mod_revision);
    return image->content;
}

void content_prepare_read(const struct content *content, struct fs_task *task, kv_rev revision)
{
    task_prepare(task, KV_RANGE)->range = (struct kv_range){
        .key = content->key, .revision = revision, .serializable = true, .want_lists = true, .even_compacted = true};
}

const struct kv_item *content_item(const struct content *content, const struct fs_task *task)
{
    const struct kv_range_result *range = &task->kv.result.range;
    bool is_it = !content->is_outdated && range->count == 1 && range->items[0].mod_revision == content->mod_revision;
    return is_it ? range->items : NULL;
}

bool content_load(struct fs_op *op, struct image *image, op_step step)
{
    struct handles *handles = image->handles;
    struct content *content = content_of(image);
    if (image->file.attr.st_size == 0)
        content_fill(handles, content, &(struct rope){0});
    if (content->is_read) {
        content_touch(handles, content);
        return false;
    }
    struct load *load = ARENA_NEW(&op->task.arena, struct load);
    load->image = image_ref(image);
    load->step = step;
    op->task.loading = load;
    load->content = content;
    content->references++;
    content_prepare_read(content, &op->task, content->mod_revision);
    if (op->request.kind == KERNEL_READ || op->node->kind == NODE_PAST) /* each caller returns at once on true */
        op_submit_read(op, load_on_read);
    else
        op_submit(op, load_on_read);
    return true;
}
