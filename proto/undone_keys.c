#include "proto/undone_keys.h"

#include <string.h>

#include "proto/base/hash.h"

/* Returns count if there is none. */
static size_t find(const struct undone_keys *self, uint64_t hash)
{
    size_t index = 0;
    while (index < self->count && self->entries[index].hash != hash)
        index++;
    return index;
}

static void drop(struct undone_keys *self, size_t index)
{
    self->count--;
    memmove(self->entries + index, self->entries + index + 1,
            (self->count - index) * sizeof *self->entries);
}

void undone_keys_note(struct undone_keys *self, const struct feed_item *deletion, kv_rev revision)
{
    uint64_t hash = hash_bytes(0, deletion->key);
    size_t index = find(self, hash);
    if (index < self->count)
        drop(self, index);
    if (deletion->is_ordinary)
        return;
    if (self->count == UNDONE_KEYS_MAX) {
        self->unknown_through = self->entries[0].revision;
        drop(self, 0);
    }
    self->entries[self->count++] = (struct undone_key){hash, revision, deletion->reverted};
}

bool undone_keys_go_before(const struct undone_keys *self, struct bytes key, kv_rev revision)
{
    size_t index = find(self, hash_bytes(0, key));
    kv_rev reverted = index < self->count ? self->entries[index].reverted : 0;
    return reverted && reverted <= revision;
}

bool undone_keys_may_have(const struct undone_keys *self, struct bytes key, kv_rev since)
{
    if (self->unknown_through > since)
        return true;
    if (key.size)
        return find(self, hash_bytes(0, key)) < self->count;
    return self->count && self->entries[self->count - 1].revision > since;
}

void undone_keys_encode(const struct undone_keys *self, struct buf *ret)
{
    buf_append_varint(ret, (uint64_t)self->unknown_through);
    for (size_t i = 0; i < self->count; i++) {
        buf_append_le64(ret, self->entries[i].hash);
        buf_append_varint(ret, (uint64_t)self->entries[i].revision);
        buf_append_varint(ret, (uint64_t)self->entries[i].reverted);
    }
}

struct undone_keys undone_keys_decode(struct bytes from)
{
    struct cursor cursor = cursor_of(from);
    struct undone_keys result = {.unknown_through = (kv_rev)cursor_varint(&cursor)};
    while (cursor.rest.size && !cursor.failed && result.count < UNDONE_KEYS_MAX) {
        struct undone_key *entry = &result.entries[result.count++];
        entry->hash = cursor_le64(&cursor);
        entry->revision = (kv_rev)cursor_varint(&cursor);
        entry->reverted = (kv_rev)cursor_varint(&cursor);
    }
    return result;
}
