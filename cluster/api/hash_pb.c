/* Hash and HashKV of etcdserverpb.Maintenance: a number for what can be read at a revision, so that
 * members can be compared. It is computed over keys, values and revisions, page by page, and is not
 * etcd's own number. */
#include "cluster/api/services.h"
#include "cluster/api/unary.h"
#include "proto/base/crc32c.h"
#include "proto/base/check.h"
#include "proto/message_pb.h"
#include "proto/schema/api.pb-c.h"

#define PAGE_KEYS 256

struct hashing {
    uint32_t crc;
    bool is_of_revision;            /* HashKV */
    kv_rev revision;                /* 0: that of the first page */
    uint8_t next[KEY_SIZE_MAX + 1]; /* where the next page begins */
    size_t next_size;
};

static uint32_t item_add(uint32_t crc, const struct kv_item *item)
{
    uint8_t numbers[4 * 8];
    put_le64(numbers, (uint64_t)item->create_revision);
    put_le64(numbers + 8, (uint64_t)item->mod_revision);
    put_le64(numbers + 16, (uint64_t)item->version);
    put_le64(numbers + 24, item->key.size);
    crc = crc32c(crc, bytes_of(numbers, sizeof numbers));
    crc = crc32c(crc, item->key);
    return crc32c(crc, item->value);
}

static void hash_send(struct unary *unary, const struct hashing *hashing)
{
    struct kv_status status;
    Api__HashKVResponse response = API__HASH_KVRESPONSE__INIT;
    kv_status_get(unary->api->kv, &status);
    response.hash = hashing->crc;
    if (hashing->is_of_revision) {
        response.compact_revision = status.client_floor;
        response.hash_revision = hashing->revision;
    }
    reply_message(unary->call, unary->request.revision, &response.base);
}

/* Reads the next page. The read is serializable, because the purpose is to compare the local stores
 * of the members. */
static void page_read(struct unary *unary)
{
    const struct hashing *hashing = unary->user;
    unary->request.range = (struct kv_range){
        .key = bytes_of(hashing->next, hashing->next_size),
        .range_end = BYTES_LITERAL("\0"),
        .revision = hashing->revision,
        .limit = PAGE_KEYS,
        .serializable = true,
        .any_total = true,
        .want_lists = true,
    };
    unary_submit(unary);
}

static void page_answer(struct unary *unary)
{
    struct hashing *hashing = unary->user;
    const struct kv_range_result *range = &unary->request.result.range;
    for (size_t i = 0; i < range->count; i++)
        hashing->crc = item_add(hashing->crc, &range->items[i]);
    if (!hashing->revision)
        hashing->revision = unary->request.revision;
    if (!range->more || range->count == 0) {
        hash_send(unary, hashing);
        return;
    }
    struct bytes last = range->items[range->count - 1].key;
    CHECK(last.size < sizeof hashing->next);
    CHECK(bytes_compare(last, bytes_of(hashing->next, hashing->next_size)) >= 0);
    /* The smallest key after last is last with a NUL byte appended. */
    memcpy(hashing->next, last.data, last.size);
    hashing->next[last.size] = 0;
    hashing->next_size = last.size + 1;
    unary_again(unary, KV_RANGE, page_answer);
    page_read(unary);
}

static void begin(struct rpc_call *call, struct bytes message, bool is_of_revision)
{
    struct unary *unary = unary_new(call, message, KV_RANGE, page_answer);
    struct hashing *hashing = ARENA_NEW(&unary->arena, struct hashing);
    const Api__HashKVRequest *request =
        unary_unpack(unary, &api__hash_kvrequest__descriptor, message);
    if (!request)
        return;
    hashing->revision = request->revision;
    hashing->is_of_revision = is_of_revision;
    hashing->next_size = 1; /* "\0" is the first key */
    unary->user = hashing;
    page_read(unary);
}

static void hash(struct rpc_call *call, struct bytes message)
{
    (void)message;
    begin(call, BYTES_EMPTY, false);
}

static void hash_kv(struct rpc_call *call, struct bytes message)
{
    begin(call, message, true);
}

static const struct rpc_method methods[] = {
    UNARY_METHOD("/etcdserverpb.Maintenance/Hash", hash, GUARD_ROOT),
    UNARY_METHOD("/etcdserverpb.Maintenance/HashKV", hash_kv, GUARD_ROOT),
};

const struct service hash_service = SERVICE(methods);
