/* Requests of the page: none is admitted without the token, and parameters keep their bytes. */
#include "cluster/rpc/http1_parser.h"
#include "cluster/command/web/request.h"
#include "proto/base/check.h"

#define TOKEN "0123456789abcdef0123456789abcdef"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_round_trip(struct bytes value)
{
    struct buf query = {0}, decoded = {0};
    buf_append(&query, BYTES_LITERAL("other=1&path="));
    web_encode(value, &query);
    struct bytes rest = buf_bytes(&query);
    CHECK(web_next_parameter(&rest, "path", &decoded) && rest.size == 0);
    CHECK(bytes_equal(buf_bytes(&decoded), value));
    buf_release(&query);
    buf_release(&decoded);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct http1_parser *parser = http1_parser_new();
    const struct http1_request *parsed = http1_parser_request(parser);
    struct bytes from = bytes_of(data, size);
    struct web_request request;
    struct buf value = {0};
    check_round_trip(from);
    http1_parser_feed(parser, &from);
    if (parsed->has_head && web_admit(buf_bytes(&parsed->headers), TOKEN, &request) == WEB_OK) {
        CHECK(memmem(data, size, TOKEN, WEB_TOKEN_LENGTH));
        while (web_next_parameter(&request.query, "path", &value))
            CHECK(value.size < size);
    }
    buf_release(&value);
    http1_parser_free(parser);
    return 0;
}
