/* The member's local socket: its requests are those of the log, its answers etcd's. */
#include <assert.h>

#include "proto/base/check.h"
#include "proto/base/limits.h"
#include "proto/message_pb.h"
#include "proto/request_pb.h"
#include "proto/status_report.h"

static_assert(ERR_NOT_FOUND == 1 && ERR_NOT_CAPABLE == 13,
              "error codes travel as numbers and stand in session rows: new ones go to the end");

#define SCAN_FIELD 7                    /* of SocketRequest: another form of SOCKET_RANGE */
#define REPORT_FIELD 9                  /* of SocketResponse */
#define HISTORY_FIELD 10                /* likewise */

/* ---- the local socket: requests ---- */

/* Packs behind its size. */
static void frame_append(const ProtobufCMessage *message, struct buf *ret)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    CHECK(size <= UINT32_MAX);
    buf_append_le32(ret, (uint32_t)size);
    protobuf_c_message_pack(message, buf_extend(ret, size));
}

static Kv__SocketMember *member_build(struct arena *arena, const struct socket_member *member)
{
    BUILD(arena, Kv__SocketMember, KV__SOCKET_MEMBER__INIT);
    message->action = member->action;
    message->target = binary(bytes_of_text(member->target));
    message->address = binary(bytes_of_text(member->address));
    message->force = member->force;
    return message;
}

static bool is_scan(const struct kv_range *range) { return range->any_total || range->one_of_name || range->want_lists; }

static Kv__SocketScan *scan_build(struct arena *arena, const struct kv_range *range)
{
    BUILD(arena, Kv__SocketScan, KV__SOCKET_SCAN__INIT);
    message->range = range_build(arena, range);
    message->any_total = range->any_total;
    message->one_of_name = range->one_of_name;
    message->name_place = range->name_place;
    message->want_lists = range->want_lists;
    return message;
}

static Kv__SocketLease *socket_lease_build(struct arena *arena, const struct kv_lease *lease)
{
    BUILD(arena, Kv__SocketLease, KV__SOCKET_LEASE__INIT);
    message->id = lease->id;
    message->ttl_s = lease->ttl_s;
    return message;
}

static Kv__SocketMount *mount_build(struct arena *arena, const struct socket_mount *mount)
{
    BUILD(arena, Kv__SocketMount, KV__SOCKET_MOUNT__INIT);
    message->action = mount->action;
    message->token = mount->token;
    message->program =
        (ProtobufCBinaryData){mount->program.size, (uint8_t *)(uintptr_t)mount->program.data};
    return message;
}

void socket_request_encode(const struct socket_request *request, struct buf *ret)
{
    Kv__SocketStatus status = KV__SOCKET_STATUS__INIT;
    static Kv__SocketStop stop = KV__SOCKET_STOP__INIT;
    struct scratch scratch;
    struct arena *arena = scratch_init(&scratch);
    Kv__SocketRequest message = KV__SOCKET_REQUEST__INIT;
    switch (request->kind) {
    case SOCKET_RANGE:
        if (is_scan(&request->range)) {
            message.request_case = KV__SOCKET_REQUEST__REQUEST_SCAN;
            message.scan = scan_build(arena, &request->range);
        } else {
            message.request_case = KV__SOCKET_REQUEST__REQUEST_RANGE;
            message.range = range_build(arena, &request->range);
        }
        break;
    case SOCKET_TXN:
        message.request_case = KV__SOCKET_REQUEST__REQUEST_TXN;
        message.txn = txn_build(arena, &request->txn);
        break;
    case SOCKET_COMPACT:
        message.request_case = KV__SOCKET_REQUEST__REQUEST_COMPACTION;
        message.compaction = compact_build(arena, &request->compact);
        break;
    case SOCKET_STATUS:
        message.request_case = KV__SOCKET_REQUEST__REQUEST_STATUS;
        status.command = binary(request->command);
        message.status = &status;
        break;
    case SOCKET_STOP:
        message.request_case = KV__SOCKET_REQUEST__REQUEST_STOP;
        message.stop = &stop;
        break;
    case SOCKET_MEMBER:
        message.request_case = KV__SOCKET_REQUEST__REQUEST_MEMBER;
        message.member = member_build(arena, &request->member);
        break;
    case SOCKET_MOUNT:
        message.request_case = KV__SOCKET_REQUEST__REQUEST_MOUNT;
        message.mount = mount_build(arena, &request->mount);
        break;
    case SOCKET_HISTORY_QUERY: {
        struct buf encoded = {0};
        history_query_encode(&request->query, &encoded);
        message.request_case = KV__SOCKET_REQUEST__REQUEST_HISTORY_QUERY;
        message.history_query = binary_take(arena, &encoded);
        break;
    }
    case SOCKET_HISTORY_CHANGE:
        message.request_case = KV__SOCKET_REQUEST__REQUEST_HISTORY_CHANGE;
        message.history_change = change_build(arena, &request->change);
        break;
    case SOCKET_LEASE:
        message.request_case = KV__SOCKET_REQUEST__REQUEST_LEASE;
        message.lease = socket_lease_build(arena, &request->lease);
        message.lease->use = request->lease_use;
        break;
    }
    frame_append(&message.base, ret);
    arena_release(arena);
}

static void word_take(struct cursor *cursor, const struct wire_field *field,
                      char to[SOCKET_WORD_SIZE])
{
    struct bytes from = wire_bytes(cursor, field);
    if (from.size >= SOCKET_WORD_SIZE || (from.size && memchr(from.data, 0, from.size))) {
        cursor->failed = true;
        return;
    }
    if (from.size)
        memcpy(to, from.data, from.size);
    to[from.size] = '\0';
}

static enum err_code member_decode(struct decoder *decoder, struct bytes from,
                                   struct socket_member *ret)
{
    struct cursor cursor = cursor_of(from), *c = &cursor;
    struct wire_field field, *f = &field;
    while (wire_next(c, f)) {
        switch (f->number) {
        case 1: ret->action = wire_below(c, f, SOCKET_MEMBER_VERIFY); break;
        case 2: word_take(c, f, ret->target); break;
        case 3: word_take(c, f, ret->address); break;
        case 4: ret->force = wire_bool(c, f); break;
        }
    }
    return cursor.failed || !ret->action ? broken(decoder, "question about members") : ERR_OK;
}

static enum err_code mount_decode(struct decoder *decoder, struct bytes from,
                                  struct socket_mount *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    *ret = (struct socket_mount){0};
    while (wire_next(&cursor, &field)) {
        switch (field.number) {
        case 1:
            ret->action = wire_below(&cursor, &field, SOCKET_MOUNT_REMOUNT);
            break;
        case 2:
            ret->token = wire_u64(&cursor, &field);
            break;
        case 3:
            ret->program = wire_bytes(&cursor, &field);
            break;
        }
    }
    return cursor.failed || !ret->action ? broken(decoder, "action of a mount") : ERR_OK;
}

static enum err_code scan_decode(struct decoder *decoder, struct bytes from, struct kv_range *ret)
{
    struct cursor cursor = cursor_of(from), *c = &cursor;
    struct wire_field field, *f = &field;
    struct bytes range = BYTES_EMPTY;
    while (wire_next(c, f)) {
        switch (f->number) {
        case 1: range = wire_bytes(c, f); break;
        case 2: ret->any_total = wire_bool(c, f); break;
        case 3: ret->one_of_name = wire_bool(c, f); break;
        case 4: ret->name_place = wire_below(c, f, KEY_SIZE_MAX); break;
        case 5: ret->want_lists = wire_bool(c, f); break;
        default: c->failed = true;
        }
    }
    return cursor.failed ? broken(decoder, "range") : range_decode(decoder, range, ret);
}

static enum err_code socket_lease_decode(struct decoder *decoder, struct bytes from, struct socket_request *ret)
{
    struct cursor cursor = cursor_of(from), *c = &cursor;
    struct wire_field field, *f = &field;
    while (wire_next(c, f)) {
        switch (f->number) {
        case 1: ret->lease.id = wire_i64(c, f); break;
        case 2: ret->lease.ttl_s = wire_i64(c, f); break;
        case 3: ret->lease_use = wire_below(c, f, SOCKET_LEASE_RENEW); break;
        default: c->failed = true;
        }
    }
    return cursor.failed || ret->lease.id <= 0 || ret->lease.ttl_s < 0 ? broken(decoder, "lease") : ERR_OK;
}

static enum err_code socket_kind_decode(struct decoder *decoder, uint32_t number,
                                        struct bytes from, struct socket_request *ret)
{
    ret->kind = number == SCAN_FIELD ? SOCKET_RANGE : (enum socket_kind)number;
    switch (number) {
    case SCAN_FIELD: return scan_decode(decoder, from, &ret->range);
    case SOCKET_RANGE: return range_decode(decoder, from, &ret->range);
    case SOCKET_TXN:
        decoder->is_entry = true;       /* the server checks who uses the flags of mounts */
        return txn_decode(decoder, from, 1, &ret->txn);
    case SOCKET_COMPACT: return compact_decode(decoder, from, &ret->compact);
    case SOCKET_STATUS:
        ret->command = wire_find_bytes(from, 1);
        return ERR_OK;
    case SOCKET_STOP: return ERR_OK;
    case SOCKET_MOUNT: return mount_decode(decoder, from, &ret->mount);
    case SOCKET_LEASE: return socket_lease_decode(decoder, from, ret);
    case SOCKET_MEMBER: return member_decode(decoder, from, &ret->member);
    case SOCKET_HISTORY_QUERY:
        return history_query_decode(from, decoder->arena, &ret->query) ? ERR_OK : broken(decoder, "history query");
    case SOCKET_HISTORY_CHANGE:
        return history_change_decode(from, &ret->change) ? ERR_OK : broken(decoder, "history change");
    }
    return err_set(decoder->err, ERR_CORRUPT, "request %u is of an unknown kind", number);
}

enum err_code socket_request_decode(struct bytes from, struct arena *arena,
                                    struct socket_request *ret, struct err *err)
{
    struct decoder decoder = decoder_of(arena, err);
    struct cursor cursor = cursor_of(from), *c = &cursor;
    struct wire_field field, *f = &field;
    struct socket_request request = {0};
    while (wire_next(c, f)) {
        struct bytes inner = wire_bytes(c, f);
        if (c->failed || request.kind)
            return broken(&decoder, "request");
        enum err_code code = socket_kind_decode(&decoder, f->number, inner, &request);
        if (code)
            return code;
    }
    if (cursor.failed || !request.kind)
        return broken(&decoder, "request");
    *ret = request;
    return ERR_OK;
}

/* ---- the local socket: answers, written ---- */

static Kv__KeyValue *item_build(struct arena *arena, const struct kv_item *item)
{
    BUILD(arena, Kv__KeyValue, KV__KEY_VALUE__INIT);
    message->key = binary(item->key);
    message->value = binary(item->value);
    message->create_revision = item->create_revision;
    message->mod_revision = item->mod_revision;
    message->version = item->version;
    message->lease = item->lease;
    message->size = item->size;
    message->create_time = item->create_time;
    message->mod_time = item->mod_time;
    message->is_in_pieces = item->is_in_pieces;
    return message;
}

static Kv__KeyValue **items_build(struct arena *arena, const struct kv_item *items, size_t count)
{
    Kv__KeyValue **ret = ARENA_NEW_ARRAY(arena, Kv__KeyValue *, count);
    for (size_t i = 0; i < count; i++)
        ret[i] = item_build(arena, &items[i]);
    return ret;
}

static Kv__RangeResponse *range_result_build(struct arena *arena,
                                             const struct kv_range_result *range)
{
    BUILD(arena, Kv__RangeResponse, KV__RANGE_RESPONSE__INIT);
    message->n_kvs = range->count;
    message->kvs = items_build(arena, range->items, range->count);
    message->more = range->more;
    message->count = range->total;
    return message;
}

static Kv__TxnResponse *txn_result_build(struct arena *arena, const struct kv_txn_result *txn);

static Kv__ResponseOp *result_build(struct arena *arena, const struct kv_op_result *result)
{
    BUILD(arena, Kv__ResponseOp, KV__RESPONSE_OP__INIT);
    switch (result->kind) {
    case KV_OP_RANGE:
        message->response_case = KV__RESPONSE_OP__RESPONSE_RESPONSE_RANGE;
        message->response_range = range_result_build(arena, &result->range);
        break;
    case KV_OP_PUT: {
        Kv__PutResponse *put = arena_alloc(arena, sizeof(*put));
        *put = (Kv__PutResponse)KV__PUT_RESPONSE__INIT;
        if (result->put.has_previous)
            put->prev_kv = item_build(arena, &result->put.previous);
        message->response_case = KV__RESPONSE_OP__RESPONSE_RESPONSE_PUT;
        message->response_put = put;
        break;
    }
    case KV_OP_DELETE: {
        Kv__DeleteRangeResponse *del = arena_alloc(arena, sizeof(*del));
        *del = (Kv__DeleteRangeResponse)KV__DELETE_RANGE_RESPONSE__INIT;
        del->deleted = result->del.deleted;
        if (result->del.previous) {
            del->n_prev_kvs = (size_t)result->del.deleted;
            del->prev_kvs = items_build(arena, result->del.previous, del->n_prev_kvs);
        }
        message->response_case = KV__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE;
        message->response_delete_range = del;
        break;
    }
    case KV_OP_TXN:
        message->response_case = KV__RESPONSE_OP__RESPONSE_RESPONSE_TXN;
        message->response_txn = txn_result_build(arena, &result->txn);
        break;
    case KV_OP_RENAME: {
        Kv__RenameResponse *rename = arena_alloc(arena, sizeof(*rename));
        *rename = (Kv__RenameResponse)KV__RENAME_RESPONSE__INIT;
        rename->moved = result->rename.moved;
        message->response_case = KV__RESPONSE_OP__RESPONSE_RESPONSE_RENAME;
        message->response_rename = rename;
        break;
    }
    }
    return message;
}

static Kv__TxnResponse *txn_result_build(struct arena *arena, const struct kv_txn_result *txn)
{
    BUILD(arena, Kv__TxnResponse, KV__TXN_RESPONSE__INIT);
    message->succeeded = txn->succeeded;
    message->n_responses = txn->count;
    message->responses = ARENA_NEW_ARRAY(arena, Kv__ResponseOp *, txn->count);
    for (size_t i = 0; i < txn->count; i++)
        message->responses[i] = result_build(arena, &txn->results[i]);
    return message;
}

static Kv__SocketReport__Field *report_field_build(struct arena *arena, const struct status_field *field)
{
    BUILD(arena, Kv__SocketReport__Field, KV__SOCKET_REPORT__FIELD__INIT);
    message->name = binary(bytes_of_text(field->name));
    message->type = field->type;
    message->text = binary(bytes_of_text(field->text));
    message->number = field->number;
    message->problem = field->problem;
    return message;
}

static Kv__SocketReport__Member *report_member_build(struct arena *arena, const struct status_member *member)
{
    BUILD(arena, Kv__SocketReport__Member, KV__SOCKET_REPORT__MEMBER__INIT);
    message->name = binary(member->name);
    message->address = binary(member->address);
    message->id = member->id;
    message->is_voter = member->is_voter;
    message->has_joined = member->has_joined;
    message->is_leader = member->is_leader;
    message->is_self = member->is_self;
    message->is_encrypted = member->is_encrypted;
    message->has_match = member->has_match;
    message->match_index = member->match_index;
    message->was_heard = member->was_heard;
    message->heard_ms = member->heard_ms;
    message->is_low_on_disk = member->is_low_on_disk;
    message->is_missing = member->is_missing;
    return message;
}

static Kv__SocketReport *report_build(struct arena *arena, const struct status_report *report)
{
    BUILD(arena, Kv__SocketReport, KV__SOCKET_REPORT__INIT);
    size_t field_count = 0, member_count = 0;
    message->is_complete = true;
    for (const struct status_field *field = report->fields; field; field = field->next)
        field_count++;
    for (const struct status_member *member = report->members; member; member = member->next)
        member_count++;
    message->fields = ARENA_NEW_ARRAY(arena, Kv__SocketReport__Field *, field_count);
    message->members = ARENA_NEW_ARRAY(arena, Kv__SocketReport__Member *, member_count);
    for (const struct status_field *field = report->fields; field; field = field->next)
        message->fields[message->n_fields++] = report_field_build(arena, field);
    for (const struct status_member *member = report->members; member; member = member->next)
        message->members[message->n_members++] = report_member_build(arena, member);
    return message;
}

static bool has_txn_result(enum socket_kind kind) { return kind == SOCKET_TXN || kind == SOCKET_HISTORY_CHANGE; }

void socket_response_encode(const struct socket_response *response, struct buf *ret)
{
    struct scratch scratch;
    struct arena *arena = scratch_init(&scratch);
    struct buf history = {0};
    Kv__ResponseHeader header = KV__RESPONSE_HEADER__INIT;
    Kv__SocketResponse message = KV__SOCKET_RESPONSE__INIT;
    header.cluster_id = response->cluster_id;
    header.member_id = response->member_id;
    header.raft_term = response->raft_term;
    header.revision = response->revision;
    message.header = &header;
    message.kind = response->kind;
    message.code = response->code;
    if (response->code)
        message.text = binary(bytes_of_text(response->err.text));
    else if (response->kind == SOCKET_RANGE)
        message.range = range_result_build(arena, &response->result.range);
    else if (has_txn_result(response->kind))
        message.txn = txn_result_build(arena, &response->result.txn);
    else if (response->kind == SOCKET_HISTORY_QUERY)
        history_result_encode(&response->history, &history);
    message.history = binary(buf_bytes(&history));
    message.status = binary(response->status);
    if (response->report)
        message.report = report_build(arena, response->report);
    message.cause = response->code ? response->err.cause : ERR_CAUSE_NONE;
    message.freed_bytes = response->freed_bytes;
    if (response->has_freed_bytes)
        message.compaction_case = KV__SOCKET_RESPONSE__COMPACTION_FREED_BYTES;
    frame_append(&message.base, ret);
    buf_release(&history);
    arena_release(arena);
}

/* ---- the local socket: answers, read ---- */

static enum err_code item_decode(struct decoder *decoder, struct bytes from, struct kv_item *ret)
{
    struct cursor cursor = cursor_of(from), *c = &cursor;
    struct wire_field field, *f = &field;
    while (wire_next(c, f)) {
        switch (f->number) {
        case 1: ret->key = wire_bytes(c, f); break;
        case 2: ret->create_revision = wire_i64(c, f); break;
        case 3: ret->mod_revision = wire_i64(c, f); break;
        case 4: ret->version = wire_i64(c, f); break;
        case 5: ret->value = wire_bytes(c, f); break;
        case 6: ret->lease = wire_i64(c, f); break;
        case 100: ret->size = wire_u64(c, f); break;
        case 103: ret->is_in_pieces = wire_bool(c, f); break;
        case 101: ret->create_time = (kv_time)wire_fixed64(c, f); break;
        case 102: ret->mod_time = (kv_time)wire_fixed64(c, f); break;
        }
    }
    return cursor.failed ? broken(decoder, "key and value") : ERR_OK;
}

static enum err_code range_result_decode(struct decoder *decoder, struct bytes from,
                                         struct kv_range_result *ret)
{
    struct cursor cursor = cursor_of(from), *c = &cursor;
    struct wire_field field, *f = &field;
    ret->items = ARENA_NEW_ARRAY(decoder->arena, struct kv_item, wire_count(from, 2));
    while (wire_next(c, f)) {
        switch (f->number) {
        case 2: {
            struct bytes inner = wire_bytes(c, f);
            enum err_code code = item_decode(decoder, inner, &ret->items[ret->count++]);
            if (code)
                return code;
            break;
        }
        case 3: ret->more = wire_bool(c, f); break;
        case 4: ret->total = wire_i64(c, f); break;
        }
    }
    return cursor.failed ? broken(decoder, "range answer") : ERR_OK;
}

static enum err_code put_result_decode(struct decoder *decoder, struct bytes from,
                                       struct kv_op_result *ret)
{
    struct cursor cursor = cursor_of(from), *c = &cursor;
    struct wire_field field, *f = &field;
    while (wire_next(c, f)) {
        if (f->number != 2)
            continue;
        enum err_code code = item_decode(decoder, wire_bytes(c, f), &ret->put.previous);
        if (code)
            return code;
        ret->put.has_previous = true;
    }
    return cursor.failed ? broken(decoder, "put answer") : ERR_OK;
}

/* previous has one item for each key deleted, or there is none. */
static enum err_code delete_result_decode(struct decoder *decoder, struct bytes from,
                                          struct kv_op_result *ret)
{
    struct cursor cursor = cursor_of(from), *c = &cursor;
    struct wire_field field, *f = &field;
    size_t total = wire_count(from, 3), count = 0;
    struct kv_item *items = ARENA_NEW_ARRAY(decoder->arena, struct kv_item, total);
    while (wire_next(c, f)) {
        if (f->number == 2) {
            ret->del.deleted = wire_i64(c, f);
        } else if (f->number == 3) {
            enum err_code code = item_decode(decoder, wire_bytes(c, f), &items[count++]);
            if (code)
                return code;
        }
    }
    if (cursor.failed || (total && (int64_t)total != ret->del.deleted))
        return broken(decoder, "delete answer");
    ret->del.previous = total ? items : NULL;
    return ERR_OK;
}

static enum err_code rename_result_decode(struct decoder *decoder, struct bytes from,
                                          struct kv_op_result *ret)
{
    struct cursor cursor = cursor_of(from), *c = &cursor;
    struct wire_field field, *f = &field;
    while (wire_next(c, f))
        if (f->number == 2)
            ret->rename.moved = wire_i64(c, f);
    return cursor.failed ? broken(decoder, "rename answer") : ERR_OK;
}

static enum err_code txn_result_decode(struct decoder *decoder, struct bytes from, unsigned depth,
                                       struct kv_txn_result *ret);

static enum err_code result_kind_decode(struct decoder *decoder, uint32_t number,
                                        struct bytes from, unsigned depth,
                                        struct kv_op_result *ret)
{
    switch (number) {
    case 1:
        ret->kind = KV_OP_RANGE;
        return range_result_decode(decoder, from, &ret->range);
    case 2:
        ret->kind = KV_OP_PUT;
        return put_result_decode(decoder, from, ret);
    case 3:
        ret->kind = KV_OP_DELETE;
        return delete_result_decode(decoder, from, ret);
    case 4:
        ret->kind = KV_OP_TXN;
        return txn_result_decode(decoder, from, depth + 1, &ret->txn);
    case 100:
        ret->kind = KV_OP_RENAME;
        return rename_result_decode(decoder, from, ret);
    }
    return broken(decoder, "answer");
}

static enum err_code result_decode(struct decoder *decoder, struct bytes from, unsigned depth,
                                   struct kv_op_result *ret)
{
    struct cursor cursor = cursor_of(from), *c = &cursor;
    struct wire_field field, *f = &field;
    bool known = false;
    while (wire_next(c, f)) {
        struct bytes inner = wire_bytes(c, f);
        if (c->failed || known)
            return broken(decoder, "answer");
        known = true;
        enum err_code code = result_kind_decode(decoder, f->number, inner, depth, ret);
        if (code)
            return code;
    }
    return cursor.failed || !known ? broken(decoder, "answer") : ERR_OK;
}

static enum err_code txn_result_decode(struct decoder *decoder, struct bytes from, unsigned depth,
                                       struct kv_txn_result *ret)
{
    struct cursor cursor = cursor_of(from), *c = &cursor;
    struct wire_field field, *f = &field;
    size_t total = wire_count(from, 3);
    if (depth > TXN_DEPTH_MAX || total > decoder->ops_left)
        return broken(decoder, "txn answer");
    decoder->ops_left -= total;
    ret->results = ARENA_NEW_ARRAY(decoder->arena, struct kv_op_result, total);
    while (wire_next(c, f)) {
        if (f->number == 2) {
            ret->succeeded = wire_bool(c, f);
        } else if (f->number == 3) {
            struct bytes inner = wire_bytes(c, f);
            enum err_code code = result_decode(decoder, inner, depth, &ret->results[ret->count++]);
            if (code)
                return code;
        }
    }
    return cursor.failed ? broken(decoder, "txn answer") : ERR_OK;
}

static void header_decode(struct cursor *outer, struct bytes from, struct socket_response *ret)
{
    struct cursor cursor = cursor_of(from), *c = &cursor;
    struct wire_field field, *f = &field;
    while (wire_next(c, f)) {
        switch (f->number) {
        case 1: ret->cluster_id = wire_u64(c, f); break;
        case 2: ret->member_id = wire_u64(c, f); break;
        case 3: ret->revision = wire_i64(c, f); break;
        case 4: ret->raft_term = wire_u64(c, f); break;
        }
    }
    outer->failed |= cursor.failed;
}

static struct status_member report_member_of(const Kv__SocketReport__Member *from)
{
    return (struct status_member){
        .name = message_bytes(from->name), .address = message_bytes(from->address),
        .id = from->id, .is_voter = from->is_voter,
        .has_joined = from->has_joined, .is_leader = from->is_leader,
        .is_self = from->is_self, .is_encrypted = from->is_encrypted,
        .has_match = from->has_match, .match_index = from->match_index,
        .was_heard = from->was_heard, .heard_ms = from->heard_ms,
        .is_low_on_disk = from->is_low_on_disk, .is_missing = from->is_missing,
    };
}

/* Fields of a type that a later version has added are skipped. */
static enum err_code report_decode(struct decoder *decoder, struct bytes from, struct status_report **ret)
{
    const Kv__SocketReport *message = message_unpack(&kv__socket_report__descriptor, from, decoder->arena);
    if (!message)
        return broken(decoder, "answer");
    if (!message->is_complete)
        return ERR_OK;
    *ret = status_report_new(decoder->arena);
    for (size_t i = 0; i < message->n_fields; i++) {
        const Kv__SocketReport__Field *field = message->fields[i];
        enum status_problem problem = field->problem < STATUS_PROBLEM_COUNT ? field->problem : STATUS_PROBLEM_NONE;
        const char *name = arena_text(decoder->arena, message_bytes(field->name));
        if (field->type <= STATUS_FLAG)
            status_report_add(*ret, &(struct status_field){.key = status_key_of(name), .name = name, .type = field->type,
                                                           .text = arena_text(decoder->arena, message_bytes(field->text)),
                                                           .number = field->number, .problem = problem});
    }
    for (size_t i = 0; i < message->n_members; i++) {
        struct status_member member = report_member_of(message->members[i]);
        status_report_add_member(*ret, &member);
    }
    return ERR_OK;
}

static enum err_code response_decode(struct decoder *decoder, struct bytes from,
                                     struct socket_response *ret, struct bytes *ret_text,
                                     bool *ret_has_result)
{
    struct cursor cursor = cursor_of(from), *c = &cursor;
    struct wire_field field, *f = &field;
    enum err_code code = ERR_OK;
    while (!code && wire_next(c, f)) {
        struct bytes inner = f->bytes;
        switch (f->number) {
        case 1: ret->kind = wire_below(c, f, SOCKET_MOUNT); break;
        case 2: ret->code = wire_below(c, f, ERR_CODE_COUNT - 1); break;
        case 3: *ret_text = wire_bytes(c, f); break;
        case 4: header_decode(c, wire_bytes(c, f), ret); break;
        case 5: case 6:
            if (!wire_is(c, f, WIRE_BYTES) || *ret_has_result)
                return broken(decoder, "answer");
            *ret_has_result = true;
            ret->result.kind = f->number == 5 ? KV_OP_RANGE : KV_OP_TXN;
            code = f->number == 5 ? range_result_decode(decoder, inner, &ret->result.range)
                                  : txn_result_decode(decoder, inner, 1, &ret->result.txn);
            break;
        case 7: ret->status = wire_bytes(c, f); break;
        case 11: ret->err.cause = wire_below(c, f, ERR_CAUSE_MAX); break;
        case 12: ret->freed_bytes = wire_u64(c, f); ret->has_freed_bytes = true; break;
        case REPORT_FIELD: code = report_decode(decoder, wire_bytes(c, f), &ret->report); break;
        case HISTORY_FIELD: c->failed |= !history_result_decode(wire_bytes(c, f), decoder->arena, &ret->history); break;
        }
    }
    if (!code && (cursor.failed || !ret->kind || ret->kind == SCAN_FIELD))
        code = broken(decoder, "answer");
    return code;
}

enum err_code socket_response_decode(struct bytes from, struct arena *arena,
                                     struct socket_response *ret, struct err *err)
{
    struct decoder decoder = decoder_of(arena, err);
    struct socket_response response = {0};
    struct bytes text = BYTES_EMPTY;
    bool has_result = false;
    enum err_code code = response_decode(&decoder, from, &response, &text, &has_result);
    if (code)
        return code;
    bool wants_result = response.kind == SOCKET_RANGE || has_txn_result(response.kind);
    enum kv_op_kind wanted = response.kind == SOCKET_RANGE ? KV_OP_RANGE : KV_OP_TXN;
    if (!response.code && wants_result && (!has_result || response.result.kind != wanted))
        return broken(&decoder, "answer");
    if (response.code)
        err_set_cause(&response.err, response.code, response.err.cause, "%.*s", (int)text.size,
                      (const char *)text.data);
    *ret = response;
    return ERR_OK;
}
