#include "cluster/import/source_pb.h"

#include <poll.h>

#include "cluster/client/remote_pb.h"
#include "proto/base/backoff.h"

#define BACKOFF_MS 250           /* doubled for each attempt */
#define REVISION_MAX (1LL << 62) /* leaves room for the revisions that follow */

bool source_retries(struct source *source, enum err_code code, int attempt)
{
    bool is_passing = code == ERR_TIMEOUT || code == ERR_IO || err_kind(code) == ERR_KIND_RETRY;
    /* A first DENIED may come from an expired token, which the new connection's login replaces. */
    bool may_be_expired = code == ERR_DENIED && attempt == 1;
    if (attempt >= SOURCE_ATTEMPTS || !(is_passing || may_be_expired))
        return false;
    remote_move_on(source->remote);
    poll(NULL, 0, (int)backoff_pause(BACKOFF_MS, INT32_MAX, (uint64_t)attempt - 1));
    return true;
}

void *source_call(struct source *source, const char *path, const ProtobufCMessage *request,
                  const ProtobufCMessageDescriptor *type, struct arena *arena, struct err *err)
{
    struct buf encoded = {0}, response = {0};
    enum err_code code;
    int attempt = 0;
    if (request)
        message_append(request, &encoded);
    do
        code =
            remote_ask(source->remote, path, buf_bytes(&encoded), REMOTE_REPEATED, &response, err);
    while (code && source_retries(source, code, ++attempt));
    void *message = code ? NULL : message_unpack(type, buf_bytes(&response), arena);
    if (code)
        err->code = code;
    else if (!message)
        err_set(err, ERR_CORRUPT, "the response to %s is malformed", path);
    buf_release(&encoded);
    buf_release(&response);
    return message;
}

enum err_code source_check_header(struct source *source, const Kv__ResponseHeader *header,
                                  struct err *err)
{
    if (!header || header->revision < 1 || header->revision > REVISION_MAX)
        return err_set(err, ERR_CORRUPT, "a response of the source has no valid revision");
    if (source->cluster_id && header->cluster_id != source->cluster_id)
        return err_set(err, ERR_CONFLICT,
                       "the endpoints belong to different clusters; name the members of one");
    source->cluster_id = header->cluster_id;
    return ERR_OK;
}

enum err_code source_item(const Kv__KeyValue *from, kv_rev newest, struct kv_item *ret,
                          struct err *err)
{
    if (!from || !from->key.len || from->mod_revision < 1 || from->mod_revision > newest)
        return err_set(err, ERR_CORRUPT, "the source sent a key without a name or valid revision");
    *ret = (struct kv_item){.key = message_bytes(from->key),
                            .value = message_bytes(from->value),
                            .create_revision = from->create_revision,
                            .mod_revision = from->mod_revision,
                            .version = from->version,
                            .lease = from->lease};
    return ERR_OK;
}

static enum err_code take_items(const Kv__RangeResponse *response, const struct kv_range *range,
                                struct kv_item *items, struct err *err)
{
    kv_rev newest = range->revision ? range->revision : response->header->revision;
    if (response->more && !response->n_kvs && !range->count_only)
        return err_set(err, ERR_CORRUPT, "the source announces more keys but sends none");
    for (size_t i = 0; i < response->n_kvs; i++) {
        enum err_code code = source_item(response->kvs[i], newest, &items[i], err);
        if (code)
            return code;
        if (!kv_range_contains(range->key, range->range_end, items[i].key) ||
            (i && bytes_compare(items[i - 1].key, items[i].key) >= 0))
            return err_set(err, ERR_CORRUPT, "the source sent keys out of order");
    }
    return ERR_OK;
}

enum err_code source_range(struct source *source, const struct kv_range *range, struct arena *arena,
                           struct source_page *ret, struct err *err)
{
    Kv__RangeRequest request = remote_range_request(range);
    const Kv__RangeResponse *response = source_call(source, "/etcdserverpb.KV/Range", &request.base,
                                                    &kv__range_response__descriptor, arena, err);
    if (!response)
        return err->code;
    struct kv_item *items = ARENA_NEW_ARRAY(arena, struct kv_item, response->n_kvs);
    enum err_code code = source_check_header(source, response->header, err);
    if (!code)
        code = take_items(response, range, items, err);
    if (code)
        return code;
    *ret = (struct source_page){.range = {.items = items,
                                          .count = response->n_kvs,
                                          .total = response->count,
                                          .more = response->more},
                                .newest = response->header->revision,
                                .size = kv__range_response__get_packed_size(response)};
    return ERR_OK;
}

enum err_code source_revision(struct source *source, kv_rev *ret, struct err *err)
{
    struct arena arena = {0};
    struct source_page page = {0};
    struct kv_range range = {.key = SOURCE_ALL, .count_only = true};
    enum err_code code = source_range(source, &range, &arena, &page, err);
    if (!code)
        *ret = page.newest;
    arena_release(&arena);
    return code;
}

enum err_code source_leases(struct source *source, struct arena *arena, struct kv_lease_result *ret,
                            struct err *err)
{
    const Kv__LeaseLeasesResponse *response =
        source_call(source, "/etcdserverpb.Lease/LeaseLeases", NULL,
                    &kv__lease_leases_response__descriptor, arena, err);
    if (!response)
        return err->code;
    ret->id_count = response->n_leases;
    ret->ids = ARENA_NEW_ARRAY(arena, int64_t, ret->id_count);
    for (size_t i = 0; i < ret->id_count; i++)
        ret->ids[i] = response->leases[i]->id;
    return ERR_OK;
}

enum err_code source_lease_ttl(struct source *source, int64_t id, int64_t *ret_ttl_s,
                               struct err *err)
{
    struct arena arena = {0};
    Kv__LeaseTimeToLiveRequest request = KV__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    request.id = id;
    const Kv__LeaseTimeToLiveResponse *response =
        source_call(source, "/etcdserverpb.Lease/LeaseTimeToLive", &request.base,
                    &kv__lease_time_to_live_response__descriptor, &arena, err);
    enum err_code code = response || err->code == ERR_NOT_FOUND ? ERR_OK : err->code;
    if (!code)
        *ret_ttl_s = response && response->grantedttl > 0 ? response->grantedttl : 0;
    arena_release(&arena);
    return code;
}
