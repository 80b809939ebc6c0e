#include "mvcc/history/lives.h"

#include <stdlib.h>

#include "mvcc/history/query.h"
#include "mvcc/history/successor.h"
#include "mvcc/index/changes.h"
#include "mvcc/index/names_internal.h"
#include "proto/base/hash.h"
#include "proto/base/limits.h"

void lives_release(struct lives *lives)
{
    hash_table_release(&lives->keys);
    arena_release(&lives->arena);
}

struct loaded_key *lives_find(const struct lives *lives, struct bytes key)
{
    HASH_TABLE_FOR_HASH(link, &lives->keys, hash_bytes(0, key)) {
        struct loaded_key *loaded = container_of(link, struct loaded_key, link);
        if (bytes_equal(loaded->key, key))
            return loaded;
    }
    return NULL;
}

static struct loaded_key *add(struct lives *lives, struct bytes key)
{
    struct loaded_key *loaded = ARENA_NEW(&lives->arena, struct loaded_key);
    loaded->key = arena_copy(&lives->arena, key);
    hash_table_insert(&lives->keys, &loaded->link, hash_bytes(0, key));
    return loaded;
}

enum err_code lives_load(struct lives *lives, struct bytes key, struct loaded_key **ret)
{
    struct key_cursor cursor = {.lives = lives};
    if ((*ret = lives_find(lives, key)))
        return ERR_OK;
    enum err_code code = key_cursor_seek(&cursor, key);
    if (!code && cursor.key.size && bytes_equal(buf_bytes(&cursor.key), key))
        code = key_cursor_load(&cursor, ret);
    else
        *ret = add(lives, key);
    key_cursor_release(&cursor);
    return code;
}

struct key_life *lives_find_at(const struct loaded_key *key, kv_rev revision)
{
    size_t low = 0, high = key->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (key->lives[middle].last < revision)
            low = middle + 1;
        else
            high = middle;
    }
    return low < key->count && key->lives[low].first <= revision ? &key->lives[low] : NULL;
}

static int newest_first(const void *wanted, const void *version)
{
    return revision_compare(((const struct life_version *)version)->mod,
                            *(const struct revision *)wanted);
}

/* The versions of all lives are one array, newest first (store_lives). */
struct life_version *lives_find_version(const struct loaded_key *key, struct revision mod)
{
    if (!key->count)
        return NULL;
    struct life_version *newest = key->lives[key->count - 1].versions;
    size_t count = (size_t)(key->lives[0].versions - newest) + key->lives[0].count;
    return bsearch(&mod, newest, count, sizeof *newest, newest_first);
}

void lives_take(struct lives *lives, struct key_life *life)
{
    if (life->is_taken)
        return;
    life->is_taken = true;
    *(lives->queue ? &lives->queue_end->next_taken : &lives->queue) = life;
    lives->queue_end = life;
}

enum err_code lives_take_ended(struct lives *lives, struct bytes key, kv_rev revision,
                               struct loaded_key **ret)
{
    enum err_code code = lives_load(lives, key, ret);
    struct key_life *life = code ? NULL : lives_find_at(*ret, revision);
    if (life && !life_is_current(life))
        lives_take(lives, life);
    return code;
}

struct key_life *lives_next_taken(struct lives *lives)
{
    struct key_life *life = lives->queue;
    lives->queue = life ? life->next_taken : NULL;
    return life;
}

/* ---- other names ---- */

struct bytes life_name(const struct key_life *life, enum kv_life *ret_kind)
{
    struct bytes key = life->key->key, prefix = part_prefix(PART_DIRECTORY);
    bool is_folder = bytes_starts_with(key, prefix);
    *ret_kind = is_folder ? KV_LIFE_DIRECTORY : KV_LIFE_VALUE;
    return is_folder ? bytes_skip(key, prefix.size) : key;
}

/* Sets *ret to false if revision cannot contain a rename. A revision with more than TXN_OPS_MAX
 * changes and no note is a deletion by an etcd client, or the end of a lease. Searching all its
 * changes for the new name of each deleted key would take quadratic time. */
static enum err_code may_rename(const struct history_source *source, kv_rev revision, bool *ret)
{
    struct history_point point = {.revision = revision};
    struct change_row row;
    enum err_code code =
        history_read_change(source, (struct revision){revision, TXN_OPS_MAX}, &row);
    *ret = code == ERR_NOT_FOUND;
    if (code)
        return *ret ? ERR_OK : code;
    code = history_read_note(source, &point);
    *ret = point.note.size > 0;
    return code;
}

static enum err_code find_other_name(const struct history_source *source,
                                     const struct key_life *life, kv_rev own_at, kv_rev other_at,
                                     struct bytes *ret)
{
    enum kv_life kind;
    struct bytes name = life_name(life, &kind);
    kv_rev revision = own_at > other_at ? own_at : other_at;
    bool may_have = life->first <= life->last;
    enum err_code code = may_have ? may_rename(source, revision, &may_have) : ERR_OK;
    *ret = BYTES_EMPTY;
    return code || !may_have ? code
                             : successor_find_other_name(source, name, kind, own_at, other_at, ret);
}

enum err_code life_find_previous_name(const struct history_source *source,
                                      const struct key_life *life, struct bytes *ret)
{
    return find_other_name(source, life, life->first, life->first - 1, ret);
}

enum err_code life_find_next_name(const struct history_source *source, const struct key_life *life,
                                  struct bytes *ret)
{
    return find_other_name(source, life, life->last, life->last + 1, ret);
}

/* ---- walking over keys ---- */

struct key_interval key_interval_of(struct arena *arena, struct bytes key)
{
    struct bytes end = name_joined(arena, key, BYTES_LITERAL("\0"));
    return (struct key_interval){bytes_of(end.data, key.size), end};
}

/* "0" is the character after "/". */
struct key_interval key_interval_below(struct arena *arena, struct bytes key)
{
    return (struct key_interval){name_joined(arena, key, BYTES_LITERAL("/")),
                                 name_joined(arena, key, BYTES_LITERAL("0"))};
}

int key_interval_compare(const void *left, const void *right)
{
    return bytes_compare(((const struct key_interval *)left)->first,
                         ((const struct key_interval *)right)->first);
}

/* Reads the row under the iterator. cursor->key is empty after the last one. */
static enum err_code read_row(struct key_cursor *cursor)
{
    struct err *err = cursor->lives->source->err;
    buf_clear(&cursor->key);
    if (!view_iterator_valid(cursor->rows))
        return view_iterator_status(cursor->rows, err);
    struct bytes row = view_iterator_key(cursor->rows);
    return row.data[0] == COLUMN_KEY ? index_key_decode(row, view_iterator_value(cursor->rows),
                                                        &cursor->key, &cursor->head, NULL, err)
                                     : ERR_OK;
}

enum err_code key_cursor_seek_anywhere(struct key_cursor *cursor, struct bytes from)
{
    struct buf row = {0};
    buf_append_u8(&row, COLUMN_KEY);
    escape_append(&row, from);
    if (!cursor->rows)
        cursor->rows = view_iterator_new(cursor->lives->source->view);
    view_iterator_seek(cursor->rows, buf_bytes(&row));
    buf_release(&row);
    return read_row(cursor);
}

enum err_code key_cursor_next_row(struct key_cursor *cursor)
{
    view_iterator_next(cursor->rows);
    return read_row(cursor);
}

enum err_code key_cursor_seek(struct key_cursor *cursor, struct bytes from)
{
    bool is_there =
        cursor->rows && (!cursor->key.size || bytes_compare(buf_bytes(&cursor->key), from) >= 0);
    return is_there ? ERR_OK : key_cursor_seek_anywhere(cursor, from);
}

bool key_cursor_is_before(const struct key_cursor *cursor, struct bytes end)
{
    return cursor->key.size && (!end.size || bytes_compare(buf_bytes(&cursor->key), end) < 0);
}

/* Copies the lives in found and their versions into the arena. Both arrive newest first, and each
 * life has only the count of its versions so far. key->lives gets the reverse order. */
static void store_lives(struct lives *lives, struct loaded_key *key, struct bytes found,
                        struct bytes versions)
{
    const struct key_life *from = (const void *)found.data;
    struct life_version *next = arena_alloc(&lives->arena, versions.size);
    if (versions.size)
        memcpy(next, versions.data, versions.size);
    key->count = found.size / sizeof *from;
    key->lives = ARENA_NEW_ARRAY(&lives->arena, struct key_life, key->count);
    for (size_t i = 0; i < key->count; i++) {
        struct key_life *life = &key->lives[key->count - 1 - i];
        *life = from[i];
        life->versions = next;
        next += life->count;
    }
}

/* Skips versions that were superseded at or before the floor. They are compacted, and their rows
 * exist only until this member gets round to deleting them. */
static enum err_code read_versions(struct key_cursor *cursor, struct loaded_key *key)
{
    const struct history_source *source = cursor->lives->source;
    struct buf found = {0}, versions = {0};
    struct head newer = {.is_tombstone = true};
    enum err_code code = ERR_OK;
    for (; !code && bytes_equal(buf_bytes(&cursor->key), key->key);
         code = key_cursor_next_row(cursor)) {
        struct head head = cursor->head;
        kv_rev ended = newer.mod.main;
        struct life_version version = {head.mod,       head.place,      stored_size(&head),
                                       ended,          head.is_inline,  head.list_size > 0,
                                       head.is_erased, head.lease != 0, false};
        struct key_life life = {
            .key = key, .first = head.create_revision, .last = ended ? ended - 1 : source->newest};
        if (!head.is_tombstone && (!ended || ended > source->floor)) {
            if (!found.size || newer.is_tombstone || newer.create_revision != head.create_revision)
                buf_append(&found, bytes_of(&life, sizeof life));
            ((struct key_life *)(void *)(found.data + found.size))[-1].count++;
            buf_append(&versions, bytes_of(&version, sizeof version));
        }
        newer = head;
    }
    store_lives(cursor->lives, key, buf_bytes(&found), buf_bytes(&versions));
    buf_release(&found);
    buf_release(&versions);
    return code;
}

enum err_code key_cursor_load(struct key_cursor *cursor, struct loaded_key **ret)
{
    CHECK(cursor->key.size > 0);
    if (!(*ret = lives_find(cursor->lives, buf_bytes(&cursor->key)))) {
        *ret = add(cursor->lives, buf_bytes(&cursor->key));
        return read_versions(cursor, *ret);
    }
    buf_append_u8(&cursor->key, 0);
    return key_cursor_seek_anywhere(cursor, buf_bytes(&cursor->key));
}

void key_cursor_release(struct key_cursor *cursor)
{
    view_iterator_free(cursor->rows);
    buf_release(&cursor->key);
}
