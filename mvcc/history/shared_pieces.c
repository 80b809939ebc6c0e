#include "mvcc/history/shared_pieces.h"

#include <stdlib.h>

#include "mvcc/index/changes.h"
#include "mvcc/index/large.h"
#include "mvcc/index/piece_changes.h"
#include "mvcc/index/pinned.h"
#include "mvcc/index/system.h"
#include "proto/base/hash.h"
#include "proto/piece_edit.h"
#include "proto/revision_set.h"

#define NEAR_REVISIONS 16 /* reading this many revisions costs about as much as a seek */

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
    kv_rev first, last;   /* the first and last revision at which any of the chunks exists */
    struct buf deletions; /* of kv_rev */
    struct hash_table seen;
    struct buf keys; /* of struct bytes: those in seen */
    struct arena arena, scratch;

    /* Of the current key: */
    struct buf heads;      /* of struct head: versions that may use the chunks, newest first */
    uint64_t settled_base; /* the id of the last base that was read, if is_settled; else 0 */
    bool is_copy, is_user;
};

static int by_id(const void *left, const void *right)
{
    const struct deleted_piece *a = left, *b = right;
    return (a->id > b->id) - (a->id < b->id);
}

/* ---- one version ---- */

static struct loaded_key *find_piece(const struct search *search, uint64_t id)
{
    const struct deleted_piece *piece = bsearch(&(struct deleted_piece){.id = id}, search->pieces,
                                                search->count, sizeof *piece, by_id);
    return piece ? piece->key : NULL;
}

static void spare_piece(struct search *search, uint64_t id, kv_rev revision)
{
    const struct loaded_key *piece = find_piece(search, id);
    struct key_life *life = piece ? lives_find_at(piece, revision) : NULL;
    bool is_of_file = life && piece->payer->key.size;
    if (!life || (is_of_file && search->is_copy))
        return;
    life->is_spared = true;
    search->is_user |= is_of_file;
}

static void spare_extents(struct search *search, struct bytes extents, bool is_patch,
                          kv_rev revision)
{
    struct piece_cursor cursor = {.list = cursor_of(extents)};
    struct piece_extent extent;
    while ((is_patch ? piece_patch_next : piece_cursor_next)(&cursor, &extent))
        spare_piece(search, extent.id, revision);
}

/* Returns true if versions from revision on can spare no further chunk of the list base: each life
 * of these chunks is spared already, or has ended before revision. */
static bool is_settled(const struct search *search, struct bytes base, kv_rev revision)
{
    struct piece_cursor cursor = {.list = cursor_of(base)};
    struct piece_extent extent;
    while (piece_cursor_next(&cursor, &extent)) {
        const struct loaded_key *piece = find_piece(search, extent.id);
        for (size_t i = 0; piece && i < piece->count; i++)
            if (!piece->lives[i].is_spared && piece->lives[i].last >= revision)
                return false;
    }
    return true;
}

/* Spares the chunks that the version of head uses. A patched list is applied to its base first, so
 * that a chunk of the base is not spared if the patch has replaced it. This is slow for a database,
 * which has many versions with long lists. So once a base is settled, as a rule after its first
 * patch, only the patches are read. */
static enum err_code spare_version(struct search *search, const struct head *head)
{
    const struct history_source *source = search->lives->source;
    kv_rev revision = head->mod.main;
    struct large_list found;
    struct bytes stored, patch;
    uint64_t base_id = 0;
    arena_clear(&search->scratch);
    enum err_code code = index_stored(source->view, head, &search->scratch, &stored, source->err);
    if (code)
        return code;
    if (piece_patched_decode(stored, &base_id, &patch) && base_id == search->settled_base) {
        spare_extents(search, patch, true, revision);
    } else if (!(code =
                     large_list_read(source->view, head, &search->scratch, &found, source->err))) {
        spare_extents(search, found.list, false, revision);
        search->settled_base = is_settled(search, found.base, revision) ? base_id : 0;
    }
    if (!code)
        spare_piece(search, base_id, revision);
    return code;
}

/* ---- the keys that have changed ---- */

static enum err_code add_key(void *context, struct bytes key)
{
    struct search *search = context;
    if (system_is_inside(key) && !pin_is_copy(key))
        return ERR_OK;
    uint64_t hash = hash_bytes(0, key);
    HASH_TABLE_FOR_HASH(link, &search->seen, hash)
        if (bytes_equal(container_of(link, struct seen_key, link)->key, key))
            return ERR_OK;
    struct seen_key *seen = ARENA_NEW(&search->arena, struct seen_key);
    seen->key = arena_copy(&search->arena, key);
    hash_table_insert(&search->seen, &seen->link, hash);
    buf_append(&search->keys, bytes_of(&seen->key, sizeof seen->key));
    return ERR_OK;
}

static enum err_code add_changed_keys(struct search *search, kv_rev first, kv_rev last)
{
    const struct history_source *source = search->lives->source;
    struct change_cursor changes;
    struct change_row row;
    enum err_code code = ERR_OK;
    change_cursor_init(&changes, source->view, (struct revision){first, 0});
    while (!code && first <= last &&
           !(code = change_cursor_next(&changes, &search->scratch, &row, source->err)) &&
           row.revision.main <= last) {
        code = add_key(search, row.key);
        arena_clear(&search->scratch);
    }
    change_cursor_release(&changes);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

/* Adds the keys that have changed in the revisions first to last, or in a revision that has deleted
 * one of the chunks. */
static enum err_code add_last_users(struct search *search, kv_rev first, kv_rev last)
{
    kv_rev *deletions = (void *)search->deletions.data;
    size_t count = search->deletions.size / sizeof *deletions;
    enum err_code code = ERR_OK;
    qsort(deletions, count, sizeof *deletions, revision_compare_items);
    for (size_t i = 0; i < count && !code; i++) {
        if (deletions[i] > last + NEAR_REVISIONS) {
            code = add_changed_keys(search, first, last);
            first = deletions[i];
        }
        last = deletions[i] > last ? deletions[i] : last;
    }
    return code ? code : add_changed_keys(search, first, last);
}

static enum err_code find_keys(struct search *search)
{
    const struct history_source *source = search->lives->source;
    kv_rev first = search->first > source->floor ? search->first : source->floor + 1;
    kv_rev last = search->last + 1, start;
    enum err_code code = piece_changes_find_start(source->view, &start, source->err);
    if (!code)
        code = piece_changes_visit(source->view, first, last, add_key, search, source->err);
    return code ? code : add_last_users(search, first, start > last ? last : start - 1);
}

/* Returns true if the version of head may use one of the chunks, and stays readable after the
 * erasure. ended is the revision that has superseded the version. It is 0 for a current version,
 * which uses no deleted chunk. */
static bool may_use(const struct search *search, struct bytes key, const struct head *head,
                    kv_rev ended)
{
    if (head->is_tombstone || !head->list_size || head->mod.main < search->first ||
        head->mod.main > search->last || ended <= head->mod.main ||
        ended <= search->lives->source->floor)
        return false;
    const struct loaded_key *loaded = lives_find(search->lives, key);
    const struct life_version *version = loaded ? lives_find_version(loaded, head->mod) : NULL;
    return !version || !version->is_listed;
}

static enum err_code spare_key(struct search *search, struct key_cursor *cursor, struct bytes key)
{
    enum err_code code = key_cursor_seek(cursor, key);
    buf_clear(&search->heads);
    search->settled_base = 0;
    search->is_copy = pin_is_copy(key);
    search->is_user = false;
    for (kv_rev ended = 0; !code && bytes_equal(buf_bytes(&cursor->key), key);
         code = key_cursor_next_row(cursor)) {
        if (may_use(search, key, &cursor->head, ended))
            buf_append(&search->heads, bytes_of(&cursor->head, sizeof cursor->head));
        ended = cursor->head.mod.main;
    }
    for (size_t i = search->heads.size / sizeof(struct head); !code && i--;) {
        code = spare_version(search, (const struct head *)(void *)search->heads.data + i);
        code = code == ERR_COMPACTED ? ERR_OK : code; /* that version is erased */
    }
    return code;
}

/* Sorts the keys, so that the cursor reaches most of them without a seek. */
static enum err_code spare_keys(struct search *search, struct buf *ret_users)
{
    struct key_cursor cursor = {.lives = search->lives};
    struct bytes *keys = (void *)search->keys.data;
    size_t count = search->keys.size / sizeof *keys;
    enum err_code code = ERR_OK;
    if (count)
        qsort(keys, count, sizeof *keys, bytes_compare_items);
    for (size_t i = 0; i < count && !code; i++) {
        code = spare_key(search, &cursor, keys[i]);
        if (!search->is_user)
            continue;
        struct bytes user = arena_copy(&search->lives->arena, keys[i]);
        buf_append(ret_users, bytes_of(&user, sizeof user));
    }
    key_cursor_release(&cursor);
    return code;
}

/* ---- the whole ---- */

/* Skips the lives of the chunk that are erased already, or still had their lease when they were
 * deleted. The first file that uses a chunk removes the lease, so no file has used the latter. */
static void add_piece(struct search *search, struct loaded_key *piece)
{
    bool has_content = false;
    for (const struct key_life *life = piece->lives; life < piece->lives + piece->count; life++) {
        if (life->versions[0].is_erased || life->versions[0].has_lease)
            continue;
        search->first = search->first < life->first ? search->first : life->first;
        search->last = search->last > life->last ? search->last : life->last;
        buf_append(&search->deletions, bytes_of(&life->versions[0].ended, sizeof(kv_rev)));
        has_content = true;
    }
    if (has_content)
        search->pieces[search->count++] =
            (struct deleted_piece){piece_id_of_key(piece->key), piece};
}

enum err_code shared_pieces_spare(struct lives *lives, struct loaded_key *const *pieces,
                                  size_t count, struct buf *ret_users)
{
    struct search search = {.lives = lives, .first = lives->source->newest};
    enum err_code code = ERR_OK;
    search.pieces = ARENA_NEW_ARRAY(&search.arena, struct deleted_piece, count);
    for (size_t i = 0; i < count; i++)
        if (!lives_have_current(pieces[i]))
            add_piece(&search, pieces[i]);
    if (search.count) {
        qsort(search.pieces, search.count, sizeof *search.pieces, by_id);
        code = find_keys(&search);
    }
    if (!code)
        code = spare_keys(&search, ret_users);
    buf_release(&search.deletions);
    buf_release(&search.keys);
    buf_release(&search.heads);
    hash_table_release(&search.seen);
    arena_release(&search.scratch);
    arena_release(&search.arena);
    return code;
}
