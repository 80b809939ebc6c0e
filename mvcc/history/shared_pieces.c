#include "mvcc/history/shared_pieces.h"

#include <stdlib.h>

#include "mvcc/index/changes.h"
#include "mvcc/index/large.h"
#include "mvcc/index/system.h"
#include "proto/base/hash.h"
#include "proto/piece_edit.h"

struct deleted_piece {
    uint64_t id;
    struct loaded_key *key;
};

struct seen_key {
    struct hash_link link;
    struct bytes key;
};

struct search {
    struct lives *lives;
    struct deleted_piece *pieces; /* by id */
    size_t count;
    kv_rev first, last;      /* the revisions at which any of them exists */
    uint64_t unrelated_base; /* the last base that had none of them */
    struct hash_table seen;
    struct buf keys; /* of struct bytes: those in seen */
    struct arena arena, scratch;
};

static int by_id(const void *left, const void *right)
{
    const struct deleted_piece *a = left, *b = right;
    return (a->id > b->id) - (a->id < b->id);
}

/* ---- one version ---- */

/* Returns true if id is among the deleted pieces. So does the next function for any extent. */
static bool test_piece(struct search *search, uint64_t id, bool spares)
{
    struct deleted_piece *piece = bsearch(&(struct deleted_piece){.id = id}, search->pieces,
                                          search->count, sizeof *piece, by_id);
    if (piece && spares)
        piece->key->is_spared = true;
    return piece != NULL;
}

static bool test_extents(struct search *search, struct bytes extents, bool is_patch, bool spares)
{
    struct piece_cursor cursor = {.list = cursor_of(extents)};
    struct piece_extent extent;
    bool has_any = false;
    while ((is_patch ? piece_patch_next : piece_cursor_next)(&cursor, &extent))
        has_any |= test_piece(search, extent.id, spares);
    return has_any;
}

/* Takes the exact list, so that what a patch has overwritten is not spared. An unrelated base is
 * read only for the first of its patches: a database has many versions with long lists. */
static enum err_code spare_version(struct search *search, const struct head *head, bool *is_user)
{
    const struct history_source *source = search->lives->source;
    struct large_list found;
    struct bytes stored, patch;
    uint64_t base_id;
    arena_clear(&search->scratch);
    enum err_code code = index_stored(source->view, head, &search->scratch, &stored, source->err);
    if (code || (piece_patched_decode(stored, &base_id, &patch) &&
                 base_id == search->unrelated_base && !test_extents(search, patch, true, false)))
        return code;
    code = large_list_read(source->view, head, &search->scratch, &found, source->err);
    if (code)
        return code;
    *is_user |= test_extents(search, found.list, false, true);
    if (!test_piece(search, found.base_id, true) && !test_extents(search, found.base, false, false))
        search->unrelated_base = found.base_id;
    return ERR_OK;
}

/* ---- the keys that have changed ---- */

static void add_key(struct search *search, struct bytes key)
{
    uint64_t hash = hash_bytes(0, key);
    HASH_TABLE_FOR_HASH(link, &search->seen, hash)
        if (bytes_equal(container_of(link, struct seen_key, link)->key, key))
            return;
    struct seen_key *seen = ARENA_NEW(&search->arena, struct seen_key);
    seen->key = arena_copy(&search->arena, key);
    hash_table_insert(&search->seen, &seen->link, hash);
    buf_append(&search->keys, bytes_of(&seen->key, sizeof seen->key));
}

/* Of the system's keys, only the copies of pins have pieces, and their old versions cannot be read. */
static enum err_code find_keys(struct search *search)
{
    const struct history_source *source = search->lives->source;
    kv_rev from = search->first > source->floor ? search->first : source->floor + 1;
    struct change_cursor changes;
    struct change_row row;
    enum err_code code;
    change_cursor_init(&changes, source->view, (struct revision){from, 0});
    while (!(code = change_cursor_next(&changes, &search->scratch, &row, source->err)) &&
           row.revision.main <= search->last + 1) {
        if (!system_is_inside(row.key))
            add_key(search, row.key);
        arena_clear(&search->scratch);
    }
    change_cursor_release(&changes);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

/* Returns true if the version of head, which the revision ended has superseded, stays readable and
 * is of the right age. */
static bool may_use(const struct search *search, struct bytes key, const struct head *head,
                    kv_rev ended)
{
    if (head->is_tombstone || !head->list_size || head->mod.main < search->first ||
        head->mod.main > search->last || ended <= head->mod.main ||
        ended <= search->lives->source->floor)
        return false;
    const struct loaded_key *loaded = lives_find(search->lives, key);
    return !loaded || !lives_find_at(loaded, head->mod.main)->is_taken;
}

static enum err_code spare_key(struct search *search, struct key_cursor *cursor, struct bytes key,
                               bool *is_user)
{
    enum err_code code = key_cursor_seek(cursor, key);
    for (kv_rev ended = 0; !code && bytes_equal(buf_bytes(&cursor->key), key);) {
        if (may_use(search, key, &cursor->head, ended))
            code = spare_version(search, &cursor->head, is_user);
        ended = cursor->head.mod.main;
        if (!code || code == ERR_COMPACTED) /* that version is erased */
            code = key_cursor_next_row(cursor);
    }
    return code;
}

/* In the order of the keys, most need no seek. */
static enum err_code spare_keys(struct search *search, struct buf *ret_users)
{
    struct key_cursor cursor = {.lives = search->lives};
    struct bytes *keys = (void *)search->keys.data;
    size_t count = search->keys.size / sizeof *keys;
    enum err_code code = ERR_OK;
    if (count)
        qsort(keys, count, sizeof *keys, bytes_compare_items);
    for (size_t i = 0; i < count && !code; i++) {
        bool is_user = false;
        code = spare_key(search, &cursor, keys[i], &is_user);
        if (!is_user)
            continue;
        struct bytes user = arena_copy(&search->lives->arena, keys[i]);
        buf_append(ret_users, bytes_of(&user, sizeof user));
    }
    key_cursor_release(&cursor);
    return code;
}

/* ---- the whole ---- */

static void add_piece(struct search *search, struct loaded_key *piece)
{
    kv_rev first = piece->lives[0].first, last = piece->lives[piece->count - 1].last;
    search->first = search->count && search->first < first ? search->first : first;
    search->last = search->last > last ? search->last : last;
    search->pieces[search->count++] = (struct deleted_piece){piece_id_of_key(piece->key), piece};
}

enum err_code shared_pieces_spare(struct lives *lives, struct loaded_key *const *pieces,
                                  size_t count, struct buf *ret_users)
{
    struct search search = {.lives = lives};
    enum err_code code = ERR_OK;
    search.pieces = ARENA_NEW_ARRAY(&search.arena, struct deleted_piece, count);
    for (size_t i = 0; i < count; i++) {
        const struct loaded_key *piece = pieces[i];
        const struct life_version *newest =
            piece->count ? piece->lives[piece->count - 1].versions : NULL;
        /* A piece that still had its lease at the end was never used. */
        if (newest && newest->ended && !newest->has_lease && !newest->is_erased)
            add_piece(&search, pieces[i]);
    }
    if (search.count) {
        qsort(search.pieces, search.count, sizeof *search.pieces, by_id);
        code = find_keys(&search);
    }
    if (!code)
        code = spare_keys(&search, ret_users);
    buf_release(&search.keys);
    hash_table_release(&search.seen);
    arena_release(&search.scratch);
    arena_release(&search.arena);
    return code;
}
