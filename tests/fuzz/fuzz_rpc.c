/* What a client sends: any bytes are frames of HTTP/2, requests of HTTP/1.1, or the end of the
 * connection, in whatever pieces they come. Calls that began have ended at the end, and got the
 * same messages however the bytes were cut. The first byte says how that is; where it is odd the
 * preface of HTTP/2 comes before the rest, so that frames are reached. */
#include "cluster/rpc/rpc.h"
#include "proto/base/check.h"

/* With an empty SETTINGS frame. */
#define PREFACE "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct {
    size_t begun, ended, messages, bytes, requests;
} seen;

static void on_begin(struct rpc_call *call)
{
    seen.begun++;
    (void)rpc_header(call, "token");
}

static void on_ended(struct rpc_call *call)
{
    (void)call;
    seen.ended++;
}

static void on_message(struct rpc_call *call, struct bytes message)
{
    CHECK(message.size <= RPC_MESSAGE_SIZE_MAX);
    seen.messages++;
    seen.bytes += message.size;
    rpc_send(call, message, NULL);
}

static void on_unary(struct rpc_call *call, struct bytes message)
{
    on_message(call, message);
    rpc_finish(call, GRPC_OK, NULL);
}

static void on_half_closed(struct rpc_call *call)
{
    rpc_finish(call, GRPC_NOT_FOUND, "\n");
}

static const struct rpc_method *find(void *context, struct bytes path)
{
    static const struct rpc_method unary = {
        .begin = on_begin, .message = on_unary, .ended = on_ended, .is_unary = true};
    static const struct rpc_method stream = {
        .begin = on_begin, .message = on_message, .half_closed = on_half_closed, .ended = on_ended};
    (void)context;
    return path.size % 3 == 0 ? NULL : path.size % 3 == 1 ? &unary : &stream;
}

static void on_http(void *context, struct rpc *rpc, uint64_t token, const struct rpc_http *request)
{
    (void)context;
    seen.requests++;
    seen.bytes += request->body.size + request->path.size;
    if (request->query.size) {
        rpc_http_begin(rpc, token, "text/plain");
        rpc_http_part(rpc, token, request->query);
        rpc_http_end(rpc, token);
    } else {
        rpc_http_answer(rpc, token, 200, "text/plain", request->path);
    }
}

static void take(struct rpc *rpc)
{
    struct buf to = {0};
    while (rpc_take(rpc, &to, 1000))
        CHECK(to.size > 0);
    buf_release(&to);
}

/* Returns how much the methods got. */
static size_t run(bool has_preface, struct bytes from, size_t piece)
{
    static const struct rpc_host host = {.find = find, .http = on_http};
    struct rpc *rpc = rpc_new(&host, "client", 0);
    enum err_code code = has_preface ? rpc_receive(rpc, BYTES_LITERAL(PREFACE), 0, NULL) : ERR_OK;
    memset(&seen, 0, sizeof(seen));
    while (from.size && !code) {
        struct bytes part = bytes_of(from.data, piece < from.size ? piece : from.size);
        code = rpc_receive(rpc, part, 0, NULL);
        from = bytes_skip(from, part.size);
    }
    take(rpc);
    /* So much later that timeouts expire. */
    (void)rpc_tick(rpc, INT64_C(1) << 40);
    take(rpc);
    rpc_free(rpc);
    CHECK(seen.begun == seen.ended);
    return seen.messages + seen.bytes + seen.requests;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (!size)
        return 0;
    struct bytes from = bytes_of(data + 1, size - 1);
    size_t whole = run(data[0] & 1, from, SIZE_MAX);
    CHECK(run(data[0] & 1, from, 1u + data[0] / 2) == whole);
    return 0;
}
