#include "proto/feed.h"

#include "proto/base/mutant.h"
#include "proto/base/wire.h"
#include "proto/meta.h"

/* The field numbers of proto/schema/feed.proto. */
enum item_field {
    ITEM_REVISION = 1,
    ITEM_TIME,
    ITEM_CREATE_REVISION,
    ITEM_CREATE_TIME,
    ITEM_KEY,
    ITEM_TO,
    ITEM_VALUE,
    ITEM_VALUE_KIND,
    ITEM_VERSION,
    ITEM_PIECE_ID,
    ITEM_OFFSET,
    ITEM_BARRIER,
    ITEM_EXCHANGE,
    ITEM_CLUSTER_ID,
    ITEM_ORIGIN_ID,
    ITEM_PREFIX,
    ITEM_GUARDED,
    ITEM_ADOPTED,
    ITEM_REMAINING,
    ITEM_LEVEL,
    ITEM_ROLLOUT,
    ITEM_JUMP,
    ITEM_PINNED,
    ITEM_SCRUBBED,
    ITEM_TEST,
    ITEM_COMPLETE,
    ITEM_RETURNED_TO,
    ITEM_RESERVED,
    ITEM_CONFIRMED,
    ITEM_RECONNECT_ODDS,
    ITEM_ORDINARY,
    ITEM_REVERTED,
    ITEM_RETURNED_FROM,
    ITEM_RETURNED_FROM_TIME,
    ITEM_ERASURE,
    ITEM_FIELD_END
};

enum position_field {
    POSITION_CLUSTER_ID = 1,
    POSITION_REVISION,
    POSITION_TIME,
    POSITION_ADOPTED,
    POSITION_WANTS_SEED,
    POSITION_RETURNED_TO = 7,
    POSITION_TAKES_RETURN_JUMPS,
    POSITION_RETURNED_FROM,
    POSITION_RETURNED_FROM_TIME,
};

#define REVISION_MAX (KV_PIN_BASE / 2)

static bool is_users_key_below(struct bytes prefix, struct bytes key)
{
    return bytes_starts_with(key, prefix) &&
           !bytes_starts_with(key, BYTES_LITERAL(KV_SYSTEM_PREFIX));
}

bool feed_prefix_is_valid(struct bytes prefix)
{
    return prefix.size <= FEED_PREFIX_SIZE_MAX && is_users_key_below(prefix, prefix) &&
           (prefix.size == 0 || prefix.data[prefix.size - 1] == '/');
}

bool feed_covers(struct bytes prefix, struct bytes key)
{
    struct bytes records = BYTES_LITERAL(KV_META_PREFIX), folders = BYTES_LITERAL(KV_DIR_PREFIX);
    /* The prefix's own folder: its record is named without the final '/'. */
    struct bytes root = bytes_of(prefix.data, prefix.size - (prefix.size > 0));
    if (bytes_starts_with(key, records))
        return is_users_key_below(prefix, bytes_skip(key, records.size));
    if (!bytes_starts_with(key, folders))
        return is_users_key_below(MUTANT(FEED_HAS_SIBLINGS) ? root : prefix, key);
    key = bytes_skip(key, folders.size);
    return is_users_key_below(prefix, key) || bytes_equal(key, root);
}

bool feed_reduce_value(struct bytes key, struct bytes value, struct buf *room, struct bytes *ret)
{
    bool is_record = bytes_starts_with(key, BYTES_LITERAL(KV_META_PREFIX));
    struct arena arena = {0};
    struct meta meta;
    *ret = value;
    if ((is_record || bytes_starts_with(key, BYTES_LITERAL(KV_DIR_PREFIX))) &&
        meta_decode(value, &arena, &meta) == ERR_OK) {
        buf_clear(room);
        meta_encode(&(struct meta){.type = meta.type,
                                   .has_mode = meta.has_mode,
                                   .has_owner = meta.has_owner,
                                   .mode = meta.mode,
                                   .uid = meta.uid,
                                   .gid = meta.gid,
                                   .rdev = meta.rdev,
                                   .xattrs = meta.xattrs,
                                   .xattr_count = meta.xattr_count},
                    room);
        *ret = buf_bytes(room);
    }
    arena_release(&arena);
    /* A file's record that had only times is now empty, which means the same as no record. */
    return !is_record || ret->size;
}

bool feed_cursor_equal(const struct feed_cursor *left, const struct feed_cursor *right)
{
    return left->phase == right->phase && left->point.revision == right->point.revision &&
           left->since == right->since && left->at == right->at && left->pin == right->pin &&
           left->is_jump == right->is_jump && left->index == right->index &&
           left->returned_to.revision == right->returned_to.revision &&
           left->returned_from.revision == right->returned_from.revision &&
           left->returned_from.time == right->returned_from.time && left->left == right->left &&
           left->offset == right->offset && bytes_equal(left->key, right->key);
}

void feed_item_renew(struct feed_item *item, struct feed_point point)
{
    if (bytes_starts_with(item->key, BYTES_LITERAL(KV_SYSTEM_PREFIX)))
        return;
    item->point = point;
    item->version += item->kind == FEED_PUT;
}

void feed_item_renew_in_jump(struct feed_item *put, struct feed_point point, struct buf *room)
{
    struct arena arena = {0};
    struct meta meta;
    if (bytes_starts_with(put->key, BYTES_LITERAL(KV_SYSTEM_PREFIX)) &&
        meta_decode(put->value, &arena, &meta) == ERR_OK) {
        /* In these two, 0 stands for the record's own revision. */
        if (!meta.for_create && bytes_starts_with(put->key, BYTES_LITERAL(KV_META_PREFIX)))
            meta.for_create = put->point.revision;
        if (!meta.mtime_for)
            meta.mtime_for = put->point.revision;
        meta.write_time = 0;
        buf_clear(room);
        meta_encode(&meta, room);
        put->value = buf_bytes(room);
    }
    arena_release(&arena);
    put->point = point;
    put->version++;
}

void feed_item_encode(const struct feed_item *item, struct buf *ret)
{
    const uint64_t numbers[ITEM_FIELD_END] = {
        [ITEM_REVISION] = (uint64_t)item->point.revision,
        [ITEM_TIME] = (uint64_t)item->point.time,
        [ITEM_CREATE_REVISION] = (uint64_t)item->created.revision,
        [ITEM_CREATE_TIME] = (uint64_t)item->created.time,
        [ITEM_VALUE_KIND] = item->value_kind,
        [ITEM_VERSION] = (uint64_t)item->version,
        [ITEM_PIECE_ID] = item->piece_id,
        [ITEM_OFFSET] = item->offset,
        [ITEM_BARRIER] = item->barrier,
        [ITEM_TEST] = item->test,
        [ITEM_RETURNED_TO] = (uint64_t)item->source.returned_to,
        [ITEM_RETURNED_FROM] = (uint64_t)item->source.returned_from.revision,
        [ITEM_RETURNED_FROM_TIME] = (uint64_t)item->source.returned_from.time,
        [ITEM_RESERVED] = (uint64_t)item->trial.reserved,
        [ITEM_CONFIRMED] = (uint64_t)item->trial.confirmed,
        [ITEM_RECONNECT_ODDS] = item->trial.reconnect_odds,
        [ITEM_REMAINING] = item->remaining,
        [ITEM_EXCHANGE] = item->is_exchange,
        [ITEM_CLUSTER_ID] = item->source.cluster_id,
        [ITEM_ORIGIN_ID] = item->source.origin_id,
        [ITEM_GUARDED] = item->source.is_guarded,
        [ITEM_LEVEL] = item->source.level,
        [ITEM_ROLLOUT] = (uint64_t)item->source.rollout,
        [ITEM_JUMP] = item->is_jump,
        [ITEM_COMPLETE] = item->is_complete,
        [ITEM_ORDINARY] = item->is_ordinary,
        [ITEM_REVERTED] = (uint64_t)item->reverted,
        [ITEM_PINNED] = item->source.is_pinned,
        [ITEM_SCRUBBED] = (uint64_t)item->source.scrubbed,
        [ITEM_ERASURE] = (uint64_t)item->source.erasure,
        [ITEM_ADOPTED] = (uint64_t)item->source.adopted};
    const struct bytes texts[ITEM_FIELD_END] = {[ITEM_KEY] = item->key,
                                                [ITEM_TO] = item->to,
                                                [ITEM_VALUE] = item->value,
                                                [ITEM_PREFIX] = item->source.prefix};
    size_t size = 0;
    for (uint32_t field = 1; field < ITEM_FIELD_END; field++)
        size += wire_some_u64_size(field, numbers[field]) +
                wire_some_bytes_size(field, texts[field].size);
    wire_put_head(ret, item->kind, size);
    for (uint32_t field = 1; field < ITEM_FIELD_END; field++) {
        wire_put_some_u64(ret, field, numbers[field]);
        wire_put_some_bytes(ret, field, texts[field]);
    }
}

/* Reads a revision, version or offset, whose sums must not overflow. */
static int64_t read_count(struct cursor *cursor, const struct wire_field *field)
{
    uint64_t count = wire_u64(cursor, field);
    cursor->failed |= count >= REVISION_MAX;
    return (int64_t)count;
}

static void read_item_field(struct cursor *cursor, const struct wire_field *field,
                            struct feed_item *ret)
{
    switch (field->number) {
    case ITEM_REVISION:
        ret->point.revision = read_count(cursor, field);
        break;
    case ITEM_TIME:
        ret->point.time = wire_i64(cursor, field);
        break;
    case ITEM_CREATE_REVISION:
        ret->created.revision = read_count(cursor, field);
        break;
    case ITEM_CREATE_TIME:
        ret->created.time = wire_i64(cursor, field);
        break;
    case ITEM_KEY:
        ret->key = wire_bytes(cursor, field);
        break;
    case ITEM_TO:
        ret->to = wire_bytes(cursor, field);
        break;
    case ITEM_VALUE:
        ret->value = wire_bytes(cursor, field);
        break;
    case ITEM_VALUE_KIND:
        ret->value_kind = wire_below(cursor, field, FEED_VALUE_SAME);
        break;
    case ITEM_VERSION:
        ret->version = read_count(cursor, field);
        break;
    case ITEM_PIECE_ID:
        ret->piece_id = wire_u64(cursor, field);
        break;
    case ITEM_OFFSET:
        ret->offset = (uint64_t)read_count(cursor, field);
        break;
    case ITEM_REMAINING:
        ret->remaining = (uint64_t)read_count(cursor, field);
        break;
    case ITEM_BARRIER:
        ret->barrier = wire_u64(cursor, field);
        break;
    case ITEM_TEST:
        ret->test = wire_u64(cursor, field);
        break;
    case ITEM_EXCHANGE:
        ret->is_exchange = wire_bool(cursor, field);
        break;
    case ITEM_CLUSTER_ID:
        ret->source.cluster_id = wire_u64(cursor, field);
        break;
    case ITEM_ORIGIN_ID:
        ret->source.origin_id = wire_u64(cursor, field);
        break;
    case ITEM_PREFIX:
        ret->source.prefix = wire_bytes(cursor, field);
        break;
    case ITEM_GUARDED:
        ret->source.is_guarded = wire_bool(cursor, field);
        break;
    case ITEM_ADOPTED:
        ret->source.adopted = wire_i64(cursor, field);
        break;
    case ITEM_LEVEL:
        ret->source.level = wire_below(cursor, field, UINT32_MAX);
        break;
    case ITEM_COMPLETE:
        ret->is_complete = wire_bool(cursor, field);
        break;
    case ITEM_REVERTED:
        ret->reverted = read_count(cursor, field);
        break;
    case ITEM_ORDINARY:
        ret->is_ordinary = wire_bool(cursor, field);
        break;
    case ITEM_JUMP:
        ret->is_jump = wire_bool(cursor, field);
        break;
    case ITEM_PINNED:
        ret->source.is_pinned = wire_bool(cursor, field);
        break;
    case ITEM_ERASURE:
        ret->source.erasure = read_count(cursor, field);
        break;
    case ITEM_SCRUBBED:
        ret->source.scrubbed = read_count(cursor, field);
        break;
    case ITEM_RETURNED_TO:
        ret->source.returned_to = read_count(cursor, field);
        break;
    case ITEM_RETURNED_FROM:
        ret->source.returned_from.revision = read_count(cursor, field);
        break;
    case ITEM_RETURNED_FROM_TIME:
        ret->source.returned_from.time = wire_i64(cursor, field);
        break;
    case ITEM_RESERVED:
        ret->trial.reserved = read_count(cursor, field);
        break;
    case ITEM_CONFIRMED:
        ret->trial.confirmed = read_count(cursor, field);
        break;
    case ITEM_RECONNECT_ODDS:
        ret->trial.reconnect_odds = wire_below(cursor, field, UINT32_MAX);
        break;
    case ITEM_ROLLOUT:
        ret->source.rollout = read_count(cursor, field);
        break;
    default:
        break;
    }
}

bool feed_item_next(struct cursor *message, struct feed_item *ret)
{
    struct wire_field field;
    do {
        if (!wire_next(message, &field))
            return false;
        /* skip the kinds of newer releases */
    } while (field.number > FEED_PROGRESS);
    *ret = (struct feed_item){.kind = field.number};
    struct cursor fields = cursor_of(wire_bytes(message, &field));
    while (wire_next(&fields, &field))
        read_item_field(&fields, &field, ret);
    message->failed |= fields.failed;
    return !message->failed;
}

void feed_position_encode(const struct feed_position *position, struct buf *ret)
{
    wire_put_some_u64(ret, POSITION_CLUSTER_ID, position->cluster_id);
    wire_put_some_u64(ret, POSITION_REVISION, (uint64_t)position->point.revision);
    wire_put_some_u64(ret, POSITION_TIME, (uint64_t)position->point.time);
    wire_put_some_u64(ret, POSITION_ADOPTED, (uint64_t)position->adopted);
    wire_put_some_u64(ret, POSITION_WANTS_SEED, position->wants_seed);
    wire_put_some_u64(ret, POSITION_RETURNED_TO, (uint64_t)position->returned_to);
    wire_put_some_u64(ret, POSITION_TAKES_RETURN_JUMPS, true);
    wire_put_some_u64(ret, POSITION_RETURNED_FROM, (uint64_t)position->returned_from.revision);
    wire_put_some_u64(ret, POSITION_RETURNED_FROM_TIME, (uint64_t)position->returned_from.time);
}

bool feed_position_decode(struct bytes from, struct feed_position *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    *ret = (struct feed_position){0};
    while (wire_next(&cursor, &field)) {
        switch (field.number) {
        case POSITION_CLUSTER_ID:
            ret->cluster_id = wire_u64(&cursor, &field);
            break;
        case POSITION_REVISION:
            ret->point.revision = read_count(&cursor, &field);
            break;
        case POSITION_TIME:
            ret->point.time = wire_i64(&cursor, &field);
            break;
        case POSITION_ADOPTED:
            ret->adopted = wire_i64(&cursor, &field);
            break;
        case POSITION_RETURNED_TO:
            ret->returned_to = read_count(&cursor, &field);
            break;
        case POSITION_RETURNED_FROM:
            ret->returned_from.revision = read_count(&cursor, &field);
            break;
        case POSITION_RETURNED_FROM_TIME:
            ret->returned_from.time = wire_i64(&cursor, &field);
            break;
        case POSITION_WANTS_SEED:
            ret->wants_seed = wire_bool(&cursor, &field);
            break;
        default:
            break;
        }
    }
    return !cursor.failed;
}
