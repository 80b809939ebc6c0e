/* Encodes and decodes the ranges and watches with which a host gets its files from etcd
 * (etcd_messages.h). */
#include "cluster/mirror/etcd_messages.h"

#include <stdlib.h>

#include "cluster/client/remote_pb.h"

void etcd_encode_range(const struct kv_range *range, struct buf *ret)
{
    Kv__RangeRequest request = remote_range_request(range);
    message_append(&request.base, ret);
}

static bool is_revision(int64_t number)
{
    return number > 0 && number < KV_PIN_BASE / 2;
}

static bool decode_item(const Kv__KeyValue *from, struct kv_item *ret)
{
    if (!from || !from->key.len || !is_revision(from->mod_revision))
        return false;
    *ret = (struct kv_item){.key = message_bytes(from->key),
                            .value = message_bytes(from->value),
                            .size = from->value.len,
                            .create_revision = from->create_revision,
                            .mod_revision = from->mod_revision,
                            .version = from->version};
    return true;
}

bool etcd_decode_page(struct bytes from, struct arena *arena, struct etcd_page *ret)
{
    const Kv__RangeResponse *response =
        message_unpack(&kv__range_response__descriptor, from, arena);
    if (!response || !response->header || !response->header->cluster_id ||
        !is_revision(response->header->revision) || (response->more && !response->n_kvs))
        return false;
    struct kv_item *items = arena_zalloc(arena, (response->n_kvs + 1) * sizeof *items);
    for (size_t i = 0; i < response->n_kvs; i++)
        if (!decode_item(response->kvs[i], &items[i]))
            return false;
    *ret = (struct etcd_page){.cluster_id = response->header->cluster_id,
                              .newest = response->header->revision,
                              .range = {.items = items,
                                        .count = response->n_kvs,
                                        .total = response->count,
                                        .more = response->more}};
    return true;
}

void etcd_encode_watch(struct bytes key, struct bytes end, kv_rev start, struct buf *ret)
{
    Kv__WatchCreateRequest create = KV__WATCH_CREATE_REQUEST__INIT;
    Kv__WatchRequest request = KV__WATCH_REQUEST__INIT;
    create.key = message_field(key);
    create.range_end = message_field(end);
    create.start_revision = start;
    create.fragment = true;
    request.request_union_case = KV__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    message_append(&request.base, ret);
}

void etcd_encode_progress_request(struct buf *ret)
{
    Kv__WatchProgressRequest progress = KV__WATCH_PROGRESS_REQUEST__INIT;
    Kv__WatchRequest request = KV__WATCH_REQUEST__INIT;
    request.request_union_case = KV__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    request.progress_request = &progress;
    message_append(&request.base, ret);
}

bool etcd_decode_watch_response(struct bytes from, struct arena *arena,
                                struct etcd_watch_response *ret)
{
    const Kv__WatchResponse *response =
        message_unpack(&kv__watch_response__descriptor, from, arena);
    if (!response)
        return false;
    kv_rev revision = response->header ? response->header->revision : 0;
    struct kv_event *events = arena_zalloc(arena, (response->n_events + 1) * sizeof *events);
    for (size_t i = 0; i < response->n_events; i++) {
        bool is_delete = response->events[i]->type == KV__EVENT__EVENT_TYPE__DELETE;
        events[i].kind = is_delete ? KV_EVENT_DELETE : KV_EVENT_PUT;
        if (!decode_item(response->events[i]->kv, &events[i].item))
            return false;
    }
    *ret = (struct etcd_watch_response){.revision = is_revision(revision) ? revision : 0,
                                        .is_created = response->created,
                                        .is_canceled = response->canceled,
                                        .is_compacted = response->compact_revision != 0,
                                        .is_fragment = response->fragment,
                                        .reason = response->cancel_reason,
                                        .events = events,
                                        .count = response->n_events};
    return true;
}

static bool is_reliable(char *version)
{
    long major = strtol(version, &version, 10);
    long minor = *version == '.' ? strtol(version + 1, &version, 10) : 0;
    long patch = *version == '.' ? strtol(version + 1, &version, 10) : 0;
    if (major != 3)
        return major > 3;
    return minor > 5 || (minor == 5 && patch >= 13) || (minor == 4 && patch >= 31);
}

bool etcd_has_reliable_progress(struct bytes status)
{
    struct arena arena = {0};
    const Api__StatusResponse *response =
        message_unpack(&api__status_response__descriptor, status, &arena);
    bool result = response && is_reliable(response->version);
    arena_release(&arena);
    return result;
}
