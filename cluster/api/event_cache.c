/* Key and revision identify at most one event (kv.h). Two lists with equal keys, revisions and
 * previous versions are therefore equal, regardless of where they are stored. */
#include "cluster/api/event_cache.h"

#include <stdlib.h>

#include "cluster/api/response.h"
#include "proto/base/mem.h"
#include "proto/base/wire.h"

/* Field numbers of WatchResponse, Event and KeyValue. */
enum { RESPONSE_EVENTS = 11 };
enum { EVENT_TYPE = 1, EVENT_KV = 2, EVENT_PREV_KV = 3 };
enum { ITEM_KEY = 1 };

/* etcd's events have no times. */
static struct kv_item plain(const struct kv_item *item)
{
    struct kv_item ret = *item;
    ret.create_time = ret.mod_time = 0;
    ret.size = 0;
    return ret;
}

static size_t inner_size(const struct kv_event *event, const struct kv_item *item,
                         const struct kv_item *previous)
{
    return wire_some_u64_size(EVENT_TYPE, event->kind) +
           wire_bytes_size(EVENT_KV, item_size(item)) +
           (event->has_previous ? wire_bytes_size(EVENT_PREV_KV, item_size(previous)) : 0);
}

size_t event_size(const struct kv_event *event)
{
    struct kv_item item = plain(&event->item), previous = plain(&event->previous);
    return wire_bytes_size(RESPONSE_EVENTS, inner_size(event, &item, &previous));
}

/* Returns true if the event's previous value is compacted. That value is read at mod_revision - 1,
 * which is below floor also if mod_revision equals floor. */
static bool is_below(const struct kv_event *event, kv_rev floor)
{
    return event->has_previous && event->item.mod_revision <= floor;
}

const struct kv_event *const *events_above(const struct kv_event *const *events, size_t count,
                                           kv_rev floor, struct arena *arena)
{
    size_t below = 0;
    for (size_t i = 0; i < count; i++)
        below += is_below(events[i], floor);
    if (!below)
        return events;
    const struct kv_event **ret = ARENA_NEW_ARRAY(arena, const struct kv_event *, count);
    for (size_t i = 0; i < count; i++) {
        ret[i] = events[i];
        if (!is_below(events[i], floor))
            continue;
        struct kv_event *copy = ARENA_NEW(arena, struct kv_event);
        *copy = *events[i];
        copy->has_previous = false;
        ret[i] = copy;
    }
    return ret;
}

/* Identifies a cached event. Its key is not copied: key_place is its offset in the list's body. */
struct event_identity {
    kv_rev revision;
    uint32_t key_place, key_size;
    bool has_previous;
};

static uint8_t *event_write(uint8_t *to, const struct kv_event *event, const uint8_t *body,
                            struct event_identity *ret)
{
    struct kv_item item = plain(&event->item), previous = plain(&event->previous);
    to = wire_write_head(to, RESPONSE_EVENTS, inner_size(event, &item, &previous));
    to = wire_write_some_u64(to, EVENT_TYPE, event->kind);
    to = wire_write_head(to, EVENT_KV, item_size(&item));
    size_t key_head = wire_bytes_size(ITEM_KEY, item.key.size) - item.key.size; /* comes first */
    *ret = (struct event_identity){item.mod_revision, (uint32_t)((size_t)(to - body) + key_head),
                                   (uint32_t)item.key.size, event->has_previous};
    to = item_write(to, &item);
    if (!event->has_previous)
        return to;
    to = wire_write_head(to, EVENT_PREV_KV, item_size(&previous));
    return item_write(to, &previous);
}

static void list_write(struct event_cache_list *list, const struct kv_event *const *events,
                       size_t count)
{
    size_t size = 0;
    for (size_t i = 0; i < count; i++)
        size += event_size(events[i]);
    *list = (struct event_cache_list){blob_new(size), mem_xalloc(count * sizeof *list->identities),
                                      count};
    uint8_t *to = list->body->data;
    for (size_t i = 0; i < count; i++)
        to = event_write(to, events[i], list->body->data, &list->identities[i]);
    CHECK(to == list->body->data + size);
}

static bool list_is(const struct event_cache_list *list, const struct kv_event *const *events,
                    size_t count)
{
    if (!list->body || list->count != count)
        return false;
    for (size_t i = 0; i < count; i++) {
        const struct event_identity *known = &list->identities[i];
        const struct kv_event *event = events[i];
        if (known->revision != event->item.mod_revision ||
            known->has_previous != event->has_previous ||
            !bytes_equal(bytes_of(list->body->data + known->key_place, known->key_size),
                         event->item.key))
            return false;
    }
    return true;
}

static void list_release(struct event_cache_list *list)
{
    blob_unref(list->body);
    free(list->identities);
    *list = (struct event_cache_list){0};
}

struct blob *event_cache_encode(struct event_cache *cache, const struct kv_event *const *events,
                                size_t count)
{
    for (size_t i = 0; i < EVENT_CACHE_LISTS; i++)
        if (list_is(&cache->lists[i], events, count)) {
            cache->shared++;
            return blob_ref(cache->lists[i].body);
        }
    struct event_cache_list *list = &cache->lists[cache->next++ % EVENT_CACHE_LISTS];
    list_release(list);
    list_write(list, events, count);
    return blob_ref(list->body);
}

void event_cache_release(struct event_cache *cache)
{
    for (size_t i = 0; i < EVENT_CACHE_LISTS; i++)
        list_release(&cache->lists[i]);
}
