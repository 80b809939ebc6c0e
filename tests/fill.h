/* Creates many small keys in one folder through a member's socket, for tests that need a populated
 * store. */
#ifndef TESTS_FILL_H
#define TESTS_FILL_H

#include <stdio.h>
#include <stdlib.h>

#include "cluster/client/client.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"

/* Puts so many keys in one transaction: prefix and a number each, from number first on. */
static inline enum err_code fill_at_once(struct client *client, const char *prefix, long first,
                                         long count, struct err *err)
{
    struct socket_response response;
    struct kv_op *ops = mem_xzalloc((size_t)count * sizeof(*ops));
    char(*texts)[2][64] = mem_xzalloc((size_t)count * sizeof(*texts));
    for (long i = 0; i < count; i++) {
        snprintf(texts[i][0], sizeof(texts[i][0]), "%s%07ld", prefix, first + i);
        snprintf(texts[i][1], sizeof(texts[i][1]), "value %ld\n", first + i);
        ops[i].kind = KV_OP_PUT;
        ops[i].put =
            (struct kv_put){.key = bytes_of_text(texts[i][0]), .value = bytes_of_text(texts[i][1])};
    }
    struct socket_request request = {.kind = SOCKET_TXN,
                                     .txn = {.success = ops, .success_count = (size_t)count}};
    enum err_code code = client_call(client, &request, &response, err);
    free(ops);
    free(texts);
    return code;
}

/* Puts the keys 0 to count - 1, as many in one transaction as it may have. */
static inline enum err_code fill(struct client *client, const char *prefix, long count,
                                 struct err *err)
{
    enum err_code code = ERR_OK;
    for (long next = 0, some; code == ERR_OK && next < count; next += some) {
        some = count - next < TXN_OPS_MAX ? count - next : TXN_OPS_MAX;
        code = fill_at_once(client, prefix, next, some, err);
    }
    return code;
}

#endif
