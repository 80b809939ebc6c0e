/* The stored form of publishing credentials and of the receipts of their changes, and which keys a
 * credential covers (publisher.h). */
#include "mvcc/history/publisher.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/base/limits.h"
#include "proto/feed.h"
#include "proto/flat_pb.h"
#include "proto/schema/fleet.pb-c.h"

#define OWN_BITS 40 /* of a number: those that the publisher chooses */
#define RECEIPT_SIZE ((size_t)16)
#define KEY_SHOWN_MAX 80

static_assert(PUBLISHER_RECEIPTS_MAX * RECEIPT_SIZE <= VALUE_INLINE_MAX, "apply reads one row");

uint64_t publisher_id(const uint8_t hash[PUBLISHER_HASH_SIZE])
{
    return get_be64(hash);
}

struct bytes publisher_key(const char *prefix, uint64_t id, char space[PUBLISHER_KEY_SIZE])
{
    (void)snprintf(space, PUBLISHER_KEY_SIZE, "%s%016" PRIx64, prefix, id);
    return bytes_of_text(space);
}

void publisher_encode(const struct publisher *publisher, struct buf *ret)
{
    Fleet__Publisher message = FLEET__PUBLISHER__INIT;
    *(publisher->is_read_only ? &message.read_only_hash : &message.hash) =
        flat_array(publisher->hash, sizeof publisher->hash);
    message.name = flat_text(publisher->name);
    message.prefix = message_field(publisher->prefix);
    message.expires = publisher->expires;
    flat_encode(&message.base, ret);
}

bool publisher_decode(struct bytes from, struct publisher *ret)
{
    Fleet__Publisher message = FLEET__PUBLISHER__INIT;
    bool is_valid = flat_decode(from, &message.base);
    *ret = (struct publisher){.prefix = message_bytes(message.prefix),
                              .expires = message.expires,
                              .is_read_only = message.hash.len == 0};
    return is_valid && ret->expires >= 0 && ret->prefix.size && feed_prefix_is_valid(ret->prefix) &&
           flat_copy_array(ret->is_read_only ? message.read_only_hash : message.hash, ret->hash,
                           sizeof ret->hash) &&
           flat_copy_text(message.name, ret->name, sizeof ret->name) && ret->name[0];
}

enum err_code publisher_load(struct bytes stored, kv_time now, struct publisher *ret,
                             struct err *err)
{
    if (!publisher_decode(stored, ret))
        return err_set(err, ERR_DENIED, PUBLISHER_REFUSED_TEXT);
    if (ret->expires && ret->expires <= now)
        return err_set(err, ERR_DENIED,
                       "the credential has expired: create a new one with \"concordfs host invite "
                       "--publish%s\"",
                       ret->is_read_only ? " --read-only" : "");
    return ERR_OK;
}

/* ---- what it may touch ---- */

bool publisher_covers(const struct publisher *publisher, struct bytes key, bool is_directory)
{
    return bytes_starts_with(key, publisher->prefix) ||
           (is_directory && bytes_equal(key, history_scope_of_directory(publisher->prefix).key));
}

bool publisher_covers_scope(const struct publisher *publisher, const struct history_scope *scope)
{
    return scope->kind != HISTORY_EVERYTHING &&
           publisher_covers(publisher, scope->key, scope->kind == HISTORY_TREE);
}

bool publisher_overlaps(const struct publisher *publisher, struct bytes prefix)
{
    return bytes_starts_with(prefix, publisher->prefix) ||
           bytes_starts_with(publisher->prefix, prefix);
}

enum err_code publisher_check_write(const struct publisher *publisher, struct err *err)
{
    if (!publisher->is_read_only)
        return ERR_OK;
    return err_set(err, ERR_DENIED,
                   "the credential \"%s\" is read-only: add --dry-run, or use one that was "
                   "created without --read-only",
                   publisher->name);
}

static int shown_size(struct bytes key)
{
    return key.size < KEY_SHOWN_MAX ? (int)key.size : KEY_SHOWN_MAX;
}

enum err_code publisher_refuse_key(const struct publisher *publisher, struct bytes key,
                                   struct err *err)
{
    key = key.size ? key : BYTES_LITERAL("/");
    return err_set(err, ERR_DENIED, "\"%.*s\" is outside \"%.*s\", the prefix of the credential",
                   shown_size(key), (const char *)key.data, shown_size(publisher->prefix),
                   (const char *)publisher->prefix.data);
}

/* From the top, a number has a zero bit, which keeps it positive, the upper 23 bits of id, and
 * OWN_BITS of its own. The highest of those is 0, which leaves space to count up, and the lowest is
 * 1, so that the number is never 0. */
uint64_t publisher_number(uint64_t id, uint64_t random)
{
    uint64_t own = random >> (64 - OWN_BITS + 1) | 1;
    return id >> (OWN_BITS + 1) << OWN_BITS | own;
}

bool publisher_has_number(uint64_t id, uint64_t number)
{
    return number && number >> OWN_BITS == id >> (OWN_BITS + 1);
}

/* ---- receipts ---- */

static size_t count_of(struct bytes receipts)
{
    return receipts.size / RECEIPT_SIZE;
}

static kv_rev revision_at(struct bytes receipts, size_t index)
{
    return (kv_rev)get_le64(receipts.data + index * RECEIPT_SIZE + 8);
}

kv_rev receipts_find(struct bytes receipts, uint64_t token)
{
    for (size_t i = 0; i < count_of(receipts); i++)
        if (get_le64(receipts.data + i * RECEIPT_SIZE) == token)
            return revision_at(receipts, i);
    return 0;
}

bool receipts_have_revision(struct bytes receipts, kv_rev revision)
{
    for (size_t i = 0; i < count_of(receipts); i++)
        if (revision_at(receipts, i) == revision)
            return true;
    return false;
}

bool receipts_are_complete(struct bytes receipts, kv_rev since)
{
    return count_of(receipts) < PUBLISHER_RECEIPTS_MAX || revision_at(receipts, 0) <= since;
}

void receipts_add(struct bytes receipts, uint64_t token, kv_rev revision, struct buf *ret)
{
    size_t count = count_of(receipts);
    size_t first = count < PUBLISHER_RECEIPTS_MAX ? 0 : count - PUBLISHER_RECEIPTS_MAX + 1;
    buf_append(ret,
               bytes_skip(bytes_of(receipts.data, count * RECEIPT_SIZE), first * RECEIPT_SIZE));
    buf_append_le64(ret, token);
    buf_append_le64(ret, (uint64_t)revision);
}
