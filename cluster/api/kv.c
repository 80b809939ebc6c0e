/* etcdserverpb.KV. */
#include "cluster/api/range_cache.h"
#include "cluster/api/range_stream.h"
#include "cluster/api/response.h"
#include "cluster/api/services.h"
#include "cluster/api/unary.h"
#include "cluster/member/node.h"
#include "proto/request.h"

#define WHOLE_SIZE_MAX (512 * KIB) /* a response up to this size is encoded at once */
#define PART_SIZE (256 * KIB)      /* a larger one is encoded in parts of about this size */
#define ANSWER_SIZE_MAX INT32_MAX  /* clients take no more */

/* ---- answers ---- */

/* In the arena of the call. */
struct long_answer {
    struct reply_header header;
    struct response_writer writer;
    size_t left;
};

static void send_part(struct unary *unary)
{
    struct long_answer *answer = unary->user;
    struct blob *part = response_next(&answer->writer, PART_SIZE);
    answer->left -= part->size;
    rpc_send_part(unary->call, part);
    blob_unref(part);
    if (answer->left)
        return;
    unary->more = NULL;
    rpc_finish(unary->call, GRPC_OK, NULL);
}

static void send_long(struct unary *unary, const struct kv_op_result *result,
                      const struct reply_header *header, size_t size)
{
    struct long_answer *answer = ARENA_NEW(&unary->arena, struct long_answer);
    answer->header = *header;
    answer->left = size;
    response_begin(&answer->writer, result, reply_header_bytes(&answer->header),
                   unary->request.revision);
    unary->user = answer;
    unary->more = send_part;
    rpc_send_long(unary->call, size);
    send_part(unary);
}

static void result_send(struct unary *unary, const struct kv_op_result *result)
{
    struct reply_header header;
    struct response_writer writer;
    kv_rev revision = unary->request.revision;
    reply_header(unary->api, revision, &header);
    size_t size = response_size(result, reply_header_bytes(&header), revision);
    if (size > ANSWER_SIZE_MAX) {
        rpc_finish(unary->call, GRPC_RESOURCE_EXHAUSTED, "etcdserver: the answer is too large");
        return;
    }
    if (!rpc_reserve(unary->call, size))
        return;
    if (size > WHOLE_SIZE_MAX) {
        send_long(unary, result, &header, size);
        return;
    }
    response_begin(&writer, result, reply_header_bytes(&header), revision);
    struct blob *body = response_next(&writer, SIZE_MAX);
    rpc_send(unary->call, BYTES_EMPTY, body);
    rpc_finish(unary->call, GRPC_OK, NULL);
    blob_unref(body);
}

static void txn_answer(struct unary *unary)
{
    result_send(unary, &unary->request.result);
}

/* A put and a delete are txns of one operation. */
static void single_answer(struct unary *unary)
{
    result_send(unary, &unary->request.result.txn.results[0]);
}

static void header_answer(struct unary *unary)
{
    reply_message(unary->call, unary->request.revision, NULL);
}

/* ---- ranges ---- */

static void range_answer(struct unary *unary);

/* Submits the range of the call's message. */
static void range_submit(struct unary *unary)
{
    struct err err;
    struct decoder decoder = decoder_of_client(&unary->arena, &err);
    struct kv_range *range = &unary->request.range;
    struct range_cache *cache = unary->api->range_cache;
    enum err_code code = range_decode(&decoder, unary->message, range);
    if (range->revision < 0) /* as in etcd */
        range->revision = 0;
    /* Only intervals at the newest revision are cached. With known_revision, the kv reports
     * is_unchanged instead of the keys if the cached response still holds (range_cache.h). */
    if (code == ERR_OK && cache && range->range_end.size && !range->revision) {
        const struct range_cache_entry *kept = range_cache_find(cache, unary->message);
        range->known_revision = kept ? kept->revision : 0;
    }
    unary_submit_decoded(unary, code, &err);
}

static void body_send(struct unary *unary, kv_rev revision, struct blob *body)
{
    struct reply_header header;
    reply_header(unary->api, revision, &header);
    rpc_send(unary->call, reply_header_bytes(&header), body);
    rpc_finish(unary->call, GRPC_OK, NULL);
}

/* Sends the cached response after the kv has reported is_unchanged. Another call may have replaced
 * it by a newer one meanwhile, which is as good. If it was evicted, the range is read again. */
static void unchanged_answer(struct unary *unary)
{
    struct range_cache_entry *kept = range_cache_find(unary->api->range_cache, unary->message);
    if (kept) {
        if (kept->revision < unary->request.revision)
            kept->revision = unary->request.revision;
        body_send(unary, kept->revision, kept->body);
        return;
    }
    unary_again(unary, KV_RANGE, range_answer);
    range_submit(unary);
}

static void range_answer(struct unary *unary)
{
    const struct kv_op_result *result = &unary->request.result;
    struct range_cache *cache = unary->api->range_cache;
    kv_rev revision = unary->request.revision;
    bool may_keep = cache && unary->request.range.range_end.size && !unary->request.range.revision;
    if (!result->range.is_unchanged && unary->request.range.known_revision)
        range_cache_forget(cache, unary->message);
    if (result->range.is_unchanged) {
        unchanged_answer(unary);
    } else if (may_keep && range_cache_is_wanted(cache, unary->message, &result->range,
                                                 response_size(result, BYTES_EMPTY, revision))) {
        struct response_writer writer;
        response_begin(&writer, result, BYTES_EMPTY, revision);
        struct blob *body = response_next(&writer, SIZE_MAX);
        range_cache_keep(cache, unary->message, revision, body);
        body_send(unary, revision, body);
        blob_unref(body);
    } else {
        result_send(unary, result);
    }
}

static void range(struct rpc_call *call, struct bytes message)
{
    range_submit(unary_new(call, message, KV_RANGE, range_answer));
}

/* ---- other requests ---- */

static struct unary *single_new(struct rpc_call *call, struct bytes message, enum kv_op_kind kind,
                                struct kv_op **ret)
{
    struct unary *unary = unary_new(call, message, KV_TXN, single_answer);
    *ret = ARENA_NEW(&unary->arena, struct kv_op);
    (*ret)->kind = kind;
    unary->request.txn = (struct kv_txn){.success = *ret, .success_count = 1};
    return unary;
}

static void put(struct rpc_call *call, struct bytes message)
{
    struct kv_op *op;
    struct unary *unary = single_new(call, message, KV_OP_PUT, &op);
    struct err err;
    struct decoder decoder = decoder_of_client(&unary->arena, &err);
    unary_submit_decoded(unary, put_decode(&decoder, unary->message, &op->put), &err);
}

static void delete_range(struct rpc_call *call, struct bytes message)
{
    struct kv_op *op;
    struct unary *unary = single_new(call, message, KV_OP_DELETE, &op);
    struct err err;
    struct decoder decoder = decoder_of_client(&unary->arena, &err);
    unary_submit_decoded(unary, delete_decode(&decoder, unary->message, &op->del), &err);
}

static void txn(struct rpc_call *call, struct bytes message)
{
    struct unary *unary = unary_new(call, message, KV_TXN, txn_answer);
    struct err err;
    struct decoder decoder = decoder_of_client(&unary->arena, &err);
    enum err_code code = txn_decode(&decoder, unary->message, 1, &unary->request.txn);
    if (code == ERR_OK) {
        unary_submit(unary);
    } else if (code == ERR_INVALID) {
        unary_fail(unary, &err);
    } else if (decoder.is_too_wide) {
        (void)err_set(&err, ERR_INVALID, "too many operations in txn request");
        unary_fail(unary, &err);
    } else {
        unary_malformed(unary, err.text);
    }
}

static bool deletes_compacted(const struct api *api)
{
    struct store_settings settings = {0};
    if (api->node)
        store_settings_get(node_store(api->node), &settings);
    return settings.deletes_compacted;
}

static void compact(struct rpc_call *call, struct bytes message)
{
    struct unary *unary = unary_new(call, message, KV_COMPACT, header_answer);
    struct err err;
    struct decoder decoder = decoder_of_client(&unary->arena, &err);
    struct kv_compact *request = &unary->request.compact;
    enum err_code code = compact_decode(&decoder, unary->message, request);
    /* By default, a client's compaction only hides old revisions from etcd's clients, and the
     * filesystem keeps its history. It deletes them only with the setting client_compaction, and
     * only if the revision is above what clients have compacted already. */
    request->for_clients =
        !deletes_compacted(unary->api) || request->revision <= reply_floor(unary->api);
    unary_submit_decoded(unary, code, &err);
}

static const struct rpc_method methods[] = {
    UNARY_METHOD("/etcdserverpb.KV/Range", range, GUARD_USER),
    UNARY_METHOD("/etcdserverpb.KV/Put", put, GUARD_USER),
    UNARY_METHOD("/etcdserverpb.KV/DeleteRange", delete_range, GUARD_USER),
    UNARY_METHOD("/etcdserverpb.KV/Txn", txn, GUARD_USER),
    UNARY_METHOD("/etcdserverpb.KV/Compact", compact, GUARD_ROOT),
    UNARY_METHOD("/etcdserverpb.KV/RangeStream", range_stream_begin, GUARD_USER),
};

const struct service kv_service = SERVICE(methods);
