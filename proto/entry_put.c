#include "proto/entry_put.h"

#include "proto/base/check.h"
#include "proto/base/wire.h"

enum { ENTRY_SESSION = 1, ENTRY_NUMBER, ENTRY_LOWEST_OPEN, ENTRY_PRIVILEGED, ENTRY_PUT = 11 };
enum { CLIENT_USER = 1, CLIENT_REVISION };
enum { PUT_KEY = 1, PUT_VALUE, PUT_LEASE, PUT_PREV_KV, PUT_IGNORE_VALUE, PUT_IGNORE_LEASE };

bool entry_put_is(const struct entry_request *request)
{
    const struct kv_txn *txn = &request->txn;
    return request->kind == ENTRY_TXN && txn->compare_count == 0 && txn->success_count == 1 &&
           txn->failure_count == 0 && txn->success[0].kind == KV_OP_PUT && !txn->success[0].put.is_list &&
           !txn->success[0].put.to_all_links && !request->publisher.id && !request->publisher.token;
}

static size_t put_size(const struct kv_put *put)
{
    return wire_some_bytes_size(PUT_KEY, put->key.size) +
           wire_some_bytes_size(PUT_VALUE, put->value.size) +
           wire_some_u64_size(PUT_LEASE, (uint64_t)put->lease) +
           wire_some_u64_size(PUT_PREV_KV, put->want_previous) +
           wire_some_u64_size(PUT_IGNORE_VALUE, put->ignore_value) +
           wire_some_u64_size(PUT_IGNORE_LEASE, put->ignore_lease);
}

static size_t client_size(const struct auth_client *client)
{
    return wire_some_bytes_size(CLIENT_USER, client->user.size) + wire_some_u64_size(CLIENT_REVISION, client->revision);
}

static uint8_t *client_write(uint8_t *to, const struct auth_client *client)
{
    to = wire_write_head(to, ENTRY_CLIENT, client_size(client));
    to = wire_write_some_bytes(to, CLIENT_USER, client->user);
    return wire_write_some_u64(to, CLIENT_REVISION, client->revision);
}

struct blob *entry_put_encode(const struct entry_request *request)
{
    CHECK(entry_put_is(request));
    const struct kv_put *put = &request->txn.success[0].put;
    size_t inner = put_size(put);
    size_t size = wire_some_u64_size(ENTRY_SESSION, request->session) +
                  wire_some_u64_size(ENTRY_NUMBER, request->number) +
                  wire_some_u64_size(ENTRY_LOWEST_OPEN, request->lowest_open) +
                  wire_some_u64_size(ENTRY_PRIVILEGED, request->privileged) +
                  wire_some_fixed64_size(ENTRY_TIME, (uint64_t)request->time) +
                  (request->has_client ? wire_bytes_size(ENTRY_CLIENT, client_size(&request->client)) : 0) +
                  wire_some_bytes_size(ENTRY_AUTHOR, request->author.size) +
                  wire_bytes_size(ENTRY_PUT, inner) +
                  wire_some_u64_size(ENTRY_QUOTA_BASE, request->quota_base);
    struct blob *payload = blob_new(ENTRY_STAMP_SIZE + size);
    put_le64(payload->data, 0);
    uint8_t *to = payload->data + ENTRY_STAMP_SIZE;
    to = wire_write_some_u64(to, ENTRY_SESSION, request->session);
    to = wire_write_some_u64(to, ENTRY_NUMBER, request->number);
    to = wire_write_some_u64(to, ENTRY_LOWEST_OPEN, request->lowest_open);
    to = wire_write_some_u64(to, ENTRY_PRIVILEGED, request->privileged);
    to = wire_write_some_fixed64(to, ENTRY_TIME, (uint64_t)request->time);
    if (request->has_client)
        to = client_write(to, &request->client);
    to = wire_write_some_bytes(to, ENTRY_AUTHOR, request->author);
    to = wire_write_head(to, ENTRY_PUT, inner);
    to = wire_write_some_bytes(to, PUT_KEY, put->key);
    to = wire_write_some_bytes(to, PUT_VALUE, put->value);
    to = wire_write_some_u64(to, PUT_LEASE, (uint64_t)put->lease);
    to = wire_write_some_u64(to, PUT_PREV_KV, put->want_previous);
    to = wire_write_some_u64(to, PUT_IGNORE_VALUE, put->ignore_value);
    to = wire_write_some_u64(to, PUT_IGNORE_LEASE, put->ignore_lease);
    to = wire_write_some_u64(to, ENTRY_QUOTA_BASE, request->quota_base);
    CHECK(to == payload->data + payload->size);
    return payload;
}
