#include "cluster/command/fleet/publish_content.h"

#include "proto/base/check.h"
#include "proto/pieces.h"

#define PAGE_BYTES ((uint64_t)CLIENT_CHUNK_BYTES)
#define ITEM_BYTES 32                      /* of a file in a response, without key and content */
#define UNNEEDED_MAX ((uint64_t)64 * KIB)  /* more content costs more than another request */
#define WHOLE_SIZE_MAX ((uint64_t)8 * MIB) /* a larger file is read chunk by chunk */

static_assert(PAGE_BYTES <= REQUEST_SIZE_MAX, "a range has no content of larger files");

struct content_comparer {
    const struct publish_plan *plan;
    const struct source_entry *const *counterparts;
    bool *is_equal;
    struct err *err;
    struct buf local; /* scratch space */
};

static const struct history_difference *stored_at(const struct content_comparer *comparer,
                                                  size_t index)
{
    CHECK(index < comparer->plan->current.count);
    return &comparer->plan->current.items[index].difference;
}

/* Reads at the revision of the plan. file is the file to which a chunk belongs. The result lives
 * until the next request. */
static enum err_code read_range(const struct content_comparer *comparer, struct kv_range range,
                                struct bytes file, struct kv_range_result *ret)
{
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_RANGE, .range = range, .subject = file};
    request.range.revision = comparer->plan->revision;
    request.range.serializable = true;
    enum err_code code = client_call(comparer->plan->client, &request, &response, comparer->err);
    *ret = code ? (struct kv_range_result){0} : response.result.range;
    return code;
}

/* ---- large files ---- */

static bool is_zero(struct bytes data)
{
    return !data.size || (!data.data[0] && memcmp(data.data, data.data + 1, data.size - 1) == 0);
}

/* Compares an extent of piece with the source's bytes at offset. */
static enum err_code compare_extent(struct content_comparer *comparer,
                                    const struct source_entry *entry, uint64_t offset,
                                    struct piece_extent extent, struct bytes piece,
                                    bool *ret_is_equal)
{
    enum err_code code = ERR_OK;
    for (uint64_t done = 0; done < extent.size && !code && *ret_is_equal; done += PIECE_SIZE) {
        size_t size = extent.size - done < PIECE_SIZE ? extent.size - done : PIECE_SIZE;
        code = source_tree_read(comparer->plan->source, entry, offset + done, size,
                                &comparer->local, comparer->err);
        struct bytes local = buf_bytes(&comparer->local);
        *ret_is_equal =
            !code && (extent.id ? bytes_starts_with(bytes_skip(piece, extent.offset + done), local)
                                : is_zero(local));
    }
    return code;
}

static struct bytes value_of(const struct kv_range_result *found)
{
    return found->count ? found->items[0].value : BYTES_EMPTY;
}

static enum err_code compare_large(struct content_comparer *comparer, size_t index)
{
    const struct source_entry *entry = comparer->counterparts[index];
    struct bytes key = stored_at(comparer, index)->key;
    struct kv_range_result found;
    enum err_code code =
        read_range(comparer, (struct kv_range){.key = key, .want_lists = true}, key, &found);
    struct arena arena = {0};
    struct piece_cursor cursor = {.list = cursor_of(arena_copy(&arena, value_of(&found)))};
    struct piece_extent extent;
    uint64_t loaded_id = 0;
    bool is_equal = found.count && found.items[0].is_in_pieces;
    while (!code && is_equal && piece_cursor_next(&cursor, &extent)) {
        if (extent.id && extent.id != loaded_id) {
            loaded_id = extent.id;
            code = read_range(comparer, (struct kv_range){.key = piece_key(extent.id, &arena)}, key,
                              &found);
        }
        if (!code)
            code = compare_extent(comparer, entry, cursor.end - extent.size, extent,
                                  value_of(&found), &is_equal);
    }
    comparer->is_equal[entry - comparer->plan->source->entries] = is_equal;
    arena_release(&arena);
    return code;
}

/* ---- pages ---- */

/* Returns the last file of the page that begins with the file at first. */
static size_t find_page_end(const struct content_comparer *comparer, size_t first)
{
    const struct publish_plan *plan = comparer->plan;
    uint64_t size = 0, unneeded = 0;
    size_t last = first;
    /* The folder's neighbours, such as "/app.old", lie between its own key and those below it. */
    if (bytes_equal(stored_at(comparer, first)->key, plan->location->scope.key))
        return first;
    for (size_t i = first; i < plan->current.count; i++) {
        const struct history_difference *stored = stored_at(comparer, i);
        size += ITEM_BYTES + stored->key.size + stored->after.size;
        unneeded = comparer->counterparts[i] ? 0 : unneeded + stored->after.size;
        if (size > PAGE_BYTES || unneeded > UNNEEDED_MAX)
            break;
        if (comparer->counterparts[i])
            last = i;
    }
    return last;
}

static enum err_code read_page(struct content_comparer *comparer, size_t first,
                               struct kv_range_result *ret)
{
    struct kv_range range = {.key = stored_at(comparer, first)->key};
    size_t last = find_page_end(comparer, first);
    if (last == first)
        return read_range(comparer, range, BYTES_EMPTY, ret);
    buf_assign(&comparer->local, stored_at(comparer, last)->key);
    buf_append_u8(&comparer->local, 0);
    range.range_end = buf_bytes(&comparer->local);
    range.any_total = true;
    return read_range(comparer, range, BYTES_EMPTY, ret);
}

static enum err_code compare_whole(struct content_comparer *comparer,
                                   const struct source_entry *entry, struct bytes stored)
{
    const struct source_tree *source = comparer->plan->source;
    enum err_code code = source_tree_peek(source, entry, &comparer->local, comparer->err);
    comparer->is_equal[entry - source->entries] = bytes_equal(buf_bytes(&comparer->local), stored);
    return code;
}

/* Compares the file at *next and some that follow, and moves *next behind them. A member may send
 * fewer files than were requested. */
static enum err_code compare_page(struct content_comparer *comparer, size_t *next)
{
    struct kv_range_result page;
    size_t index = (*next)++, taken = 0;
    enum err_code code = read_page(comparer, index, &page);
    for (; !code && taken < page.count && index < comparer->plan->current.count; index++) {
        const struct kv_item *item = &page.items[taken];
        /* Folders, FIFOs and devices are listed, but have no value. */
        if (!bytes_equal(item->key, stored_at(comparer, index)->key))
            continue;
        if (comparer->counterparts[index])
            code = compare_whole(comparer, comparer->counterparts[index], item->value);
        taken++;
        *next = index + 1;
    }
    return code;
}

enum err_code publish_content_compare(const struct publish_plan *plan,
                                      const struct source_entry *const *counterparts,
                                      bool *ret_is_equal, struct err *err)
{
    struct content_comparer comparer = {
        .plan = plan, .counterparts = counterparts, .is_equal = ret_is_equal, .err = err};
    enum err_code code = ERR_OK;
    for (size_t next = 0; !code && next < plan->current.count;) {
        if (!counterparts[next])
            next++;
        else if (stored_at(&comparer, next)->after.size > WHOLE_SIZE_MAX)
            code = compare_large(&comparer, next++);
        else
            code = compare_page(&comparer, &next);
    }
    buf_release(&comparer.local);
    return code;
}
