#include "cluster/command/file_locks.h"

#include <inttypes.h>

enum err_code file_locks_exist(struct client *client, uint64_t file_id, bool *ret, struct err *err)
{
    struct buf prefix = {0}, end = {0};
    buf_append(&prefix, BYTES_LITERAL(KV_LOCK_PREFIX));
    if (file_id)
        buf_append_format(&prefix, "%016" PRIx64 "/", file_id);
    kv_prefix_end(&end, buf_bytes(&prefix));
    struct socket_response response;
    struct socket_request request = {
        .kind = SOCKET_RANGE,
        .range = {.key = buf_bytes(&prefix), .range_end = buf_bytes(&end), .count_only = true}};
    enum err_code code = client_call(client, &request, &response, err);
    *ret = code == ERR_OK && response.result.range.total > 0;
    buf_release(&prefix);
    buf_release(&end);
    return code;
}
