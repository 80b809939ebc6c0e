#include "cluster/mirror/etcd_items.h"

#include "proto/base/hash.h"
#include "proto/pieces.h"

static bool is_mirrored(struct bytes prefix, struct bytes key)
{
    return key.size <= KEY_SIZE_MAX && bytes_starts_with(key, prefix) &&
           !bytes_starts_with(key, BYTES_LITERAL(KV_SYSTEM_PREFIX));
}

void etcd_items_flush(struct etcd_items *items)
{
    mirror_receive(items->daemon->mirror, buf_bytes(&items->message));
    buf_release(&items->message);
}

void etcd_items_add(struct etcd_items *items, const struct feed_item *item)
{
    feed_item_encode(item, &items->message);
    if (items->message.size >= FEED_MESSAGE_BYTES)
        etcd_items_flush(items);
}

void etcd_items_begin(struct etcd_items *items, enum feed_kind kind, kv_rev revision)
{
    items->time = clock_wall_ns(clock_system());
    etcd_items_add(items, &(struct feed_item){.kind = kind, .point = {revision, items->time}});
}

/* The ids of the pieces depend only on the version, so they are the same if that comes again. */
static void add_pieces(struct etcd_items *items, const struct kv_item *item, struct buf *ret_list)
{
    uint64_t seed = hash_bytes((uint64_t)item->mod_revision, item->key), last_id = 0;
    for (struct bytes rest = item->value; rest.size; rest = bytes_skip(rest, PIECE_SIZE)) {
        /* "| 1" avoids the id 0, which stands for zeros that are not stored. */
        struct piece_extent extent = {.id = hash_u64(seed + rest.size) | 1,
                                      .size = rest.size < PIECE_SIZE ? rest.size : PIECE_SIZE};
        etcd_items_add(items, &(struct feed_item){.kind = FEED_PIECE,
                                                  .piece_id = extent.id,
                                                  .value = bytes_of(rest.data, extent.size)});
        piece_list_append(ret_list, &last_id, &extent);
    }
}

static void add_put(struct etcd_items *items, const struct kv_item *item)
{
    struct buf list = {0};
    if (item->value.size > FILE_SIZE_WHOLE)
        add_pieces(items, item, &list);
    etcd_items_add(items,
                   &(struct feed_item){.kind = FEED_PUT,
                                       .key = item->key,
                                       .value = list.size ? buf_bytes(&list) : item->value,
                                       .value_kind = list.size ? FEED_VALUE_LIST : FEED_VALUE_BYTES,
                                       .version = item->version,
                                       .point = {item->mod_revision, items->time},
                                       .created = {item->create_revision, items->time}});
    buf_release(&list);
}

void etcd_items_add_change(struct etcd_items *items, enum kv_event_kind kind,
                           const struct kv_item *item)
{
    if (!is_mirrored(items->prefix, item->key)) {
        if (!items->has_warned)
            items->daemon->say(items->daemon->context, LOG_LEVEL_WARNING,
                               "the copy omits keys of etcd that are longer than 16 KiB, or begin "
                               "with \"" KV_SYSTEM_PREFIX "\"");
        items->has_warned = true;
    } else if (kind == KV_EVENT_PUT) {
        add_put(items, item);
    } else {
        etcd_items_add(
            items, &(struct feed_item){.kind = FEED_DELETE, .key = item->key, .is_ordinary = true});
    }
}

/* A range of a mirror omits large values, so only their size counts. */
uint64_t etcd_items_digest(struct bytes prefix, const struct kv_range_result *range)
{
    uint64_t digest = 0;
    for (size_t i = 0; i < range->count; i++) {
        const struct kv_item *item = &range->items[i];
        if (!is_mirrored(prefix, item->key))
            continue;
        digest = hash_bytes(hash_u64(digest + (uint64_t)item->mod_revision), item->key);
        digest = hash_bytes(digest + item->size,
                            item->size > FILE_SIZE_WHOLE ? BYTES_EMPTY : item->value);
    }
    return digest;
}
