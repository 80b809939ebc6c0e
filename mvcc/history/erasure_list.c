#include "mvcc/history/erasure_list.h"

#include <stdlib.h>

#include "mvcc/history/lives.h"
#include "mvcc/index/changes.h"
#include "mvcc/index/large.h"
#include "mvcc/index/names_internal.h"
#include "mvcc/index/piece_changes.h"
#include "mvcc/index/pinned.h"
#include "mvcc/index/system.h"
#include "proto/base/hash.h"
#include "proto/base/limits.h"
#include "proto/piece_edit.h"
#include "proto/revision_set.h"

/* ---- shared chunks ---- */

/* Finds the deleted chunks that an erasure must spare, because old versions of other files use
 * them. Renames, hard links, restores and saves of open files all make several keys use the same
 * chunk.
 *
 * The store counts only the current users of a chunk, so the search has to find the former ones.
 * Each of them has stopped using the chunk at some revision. For the last user, that is the
 * revision that has deleted the chunk. For the others, mvcc/index/piece_changes.h lists the change.
 * If the chunk is older than the start of that list, the search reads all changes from the creation
 * of the chunk up to that start.
 */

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

static enum err_code add_users_of_key(void *context, struct bytes key)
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
        code = add_users_of_key(search, row.key);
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
        code =
            piece_changes_visit(source->view, first, last, add_users_of_key, search, source->err);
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

/* Examines the deleted chunks in the array. Sets is_spared of a chunk's life if a readable version
 * uses the chunk during that life, and the erasure has not listed that version. If the payer of the
 * chunk is a file, appends the key of the version to ret_users, as struct bytes in the arena of
 * lives.
 *
 * The copy in a released pin is an exception, because only open files still read it: it spares only
 * chunks whose payer is no file.
 */
static enum err_code shared_pieces_spare(struct lives *lives, struct loaded_key *const *pieces,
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

/* ---- the list ---- */

/* The limit for the versions of a plan, and also for its items. A plan must fit into one
 * response. */
#define PLAN_PART_BYTES (SOCKET_RESPONSE_SIZE_MAX / 3)
#define ITEM_BYTES 32 /* the size of an item without its keys */

struct listed_version {
    const struct loaded_key *key;
    const struct life_version *version;
    struct loaded_key *payer;
};

void erasure_list_release(struct erasure_list *list)
{
    lives_release(&list->lives);
    buf_release(&list->versions);
    buf_release(&list->pieces);
    buf_release(&list->intervals);
    buf_release(&list->remarks);
}

void erasure_list_remark(struct erasure_list *list, enum erasure_kind kind, struct bytes key,
                         struct bytes other)
{
    struct arena *arena = &list->lives.arena;
    struct erasure_item item = {
        .kind = kind, .key = arena_copy(arena, key), .other = arena_copy(arena, other)};
    buf_append(&list->remarks, bytes_of(&item, sizeof item));
}

/* ---- chunks ---- */

static void want_piece(struct erasure_list *list, struct loaded_key *piece,
                       struct loaded_key *payer)
{
    if (piece->payer)
        return;
    piece->payer = payer;
    buf_append(&list->pieces, bytes_of((const void *)&piece, sizeof(struct loaded_key *)));
}

/* The state for collecting the chunks of one version. */
struct marking {
    struct erasure_list *list;
    struct loaded_key *payer;
    struct head head;
    struct arena arena;
};

static enum err_code mark_piece(struct marking *marking, uint64_t id, struct loaded_key **ret)
{
    enum err_code code = lives_load(&marking->list->lives, piece_key(id, &marking->arena), ret);
    if (!code)
        want_piece(marking->list, *ret, marking->payer);
    return code;
}

static enum err_code mark_extents(struct marking *marking, struct bytes extents, bool is_patch)
{
    struct piece_cursor cursor = {.list = cursor_of(extents)};
    struct piece_extent extent;
    struct loaded_key *piece;
    enum err_code code = ERR_OK;
    while (!code && (is_patch ? piece_patch_next : piece_cursor_next)(&cursor, &extent))
        code = extent.id ? mark_piece(marking, extent.id, &piece) : ERR_OK;
    return code;
}

/* Collects the chunks of a patched list (proto/piece_edit.h): those in the patch, the chunk that
 * holds the base list, and those in the base list. The base is read only for the first patch that
 * refers to it, because a database has many versions, and their lists are long. */
static enum err_code want_patched(struct marking *marking, uint64_t base_id, struct bytes patch)
{
    const struct history_source *source = marking->list->lives.source;
    struct loaded_key *base;
    struct bytes list;
    enum err_code code = mark_extents(marking, patch, true);
    if (code || (code = mark_piece(marking, base_id, &base)) || base->is_base)
        return code;
    base->is_base = true;
    code = large_piece(source->view, marking->head.mod.main, &(struct piece_extent){.id = base_id},
                       &marking->arena, &list, source->err);
    return code ? code : mark_extents(marking, list, false);
}

static enum err_code want_pieces(struct marking *marking)
{
    const struct history_source *source = marking->list->lives.source;
    struct bytes stored, patch;
    uint64_t base_id;
    enum err_code code =
        index_stored(source->view, &marking->head, &marking->arena, &stored, source->err);
    if (code)
        return code;
    return piece_patched_decode(stored, &base_id, &patch) ? want_patched(marking, base_id, patch)
                                                          : mark_extents(marking, stored, false);
}

/* Collects the chunks of version, if it is stored in chunks. COMPACTED means that its base list is
 * erased. That is no error: a plan puts the chunks of a base before the base, so the earlier
 * erasure has dealt with them. */
static enum err_code mark_pieces(struct erasure_list *list, const struct life_version *version,
                                 struct loaded_key *payer)
{
    struct marking marking = {
        .list = list,
        .payer = payer,
        .head = {.mod = version->mod, .place = version->place, .list_size = version->stored_size}};
    if (!version->is_list || version->is_erased)
        return ERR_OK;
    enum err_code code = want_pieces(&marking);
    arena_release(&marking.arena);
    return code == ERR_COMPACTED ? ERR_OK : code;
}

/* Adds key if it is a chunk that was deleted before any file used it. A chunk is written with a
 * lease, and the first file that uses it puts it again without the lease. So a chunk that still had
 * its lease when it was deleted was never used. */
static enum err_code add_unsaved(void *context, struct bytes key)
{
    struct erasure_list *list = context;
    struct loaded_key *piece;
    if (!piece_is_key(key))
        return ERR_OK;
    enum err_code code = lives_load(&list->lives, key, &piece);
    for (size_t i = 0; !code && i < piece->count; i++)
        if (piece->lives[i].versions[0].has_lease && !life_is_current(&piece->lives[i]))
            want_piece(list, piece, &list->unsaved);
    return code;
}

/* Returns true if the chunk of head, which was deleted at the revision deleted, may be an orphan:
 * it still has its content, but no readable version refers to it. For example:
 *
 *   1. The files a and b share a chunk. b stops using it at revision 10, and a at revision 20,
 *      which deletes the chunk.
 *   2. An erasure of a spares the chunk, because the old version of b still uses it.
 *   3. A compaction at revision 15 removes that version of b. It keeps the chunk, which still
 *      existed at revision 15.
 *
 * Now no list leads to the chunk, so an erasure that only followed files would never remove it.
 */
static bool may_be_orphan(const struct history_source *source, const struct head *head,
                          kv_rev deleted)
{
    return !head->is_erased && head->create_revision <= source->floor && deleted > source->floor &&
           deleted <= source->erased_floor;
}

/* Reads the heads of all chunks, and loads only those that may have no user. */
static enum err_code search_all_pieces(struct erasure_list *list)
{
    struct key_cursor cursor = {.lives = &list->lives};
    struct loaded_key *piece;
    enum err_code code = key_cursor_seek(&cursor, BYTES_LITERAL(KV_PIECE_PREFIX));
    while (!code && piece_is_key(buf_bytes(&cursor.key))) {
        kv_rev deleted = cursor.head.is_tombstone ? cursor.head.mod.main : 0;
        if ((code = key_cursor_next_row(&cursor)) || !deleted || cursor.head.is_tombstone ||
            !piece_is_key(buf_bytes(&cursor.key)))
            continue;
        bool is_wanted =
            cursor.head.lease || may_be_orphan(list->lives.source, &cursor.head, deleted);
        if (is_wanted && !(code = lives_load(&list->lives, buf_bytes(&cursor.key), &piece)))
            want_piece(list, piece, &list->unsaved);
    }
    key_cursor_release(&cursor);
    return code;
}

enum err_code erasure_list_add_all_unused(struct erasure_list *list)
{
    const struct history_source *source = list->lives.source;
    kv_rev first = source->floor ? source->floor + 1 : 2, start; /* revision 1 is the empty store */
    enum err_code code = piece_changes_find_start(source->view, &start, source->err);
    if (code)
        return code;
    bool may_have_orphans = source->floor && source->erased_floor > source->floor;
    return start > first || may_have_orphans
               ? search_all_pieces(list)
               : piece_changes_visit(source->view, first, source->newest, add_unsaved, list,
                                     source->err);
}

/* ---- versions ---- */

/* Returns false if version has nothing to erase. */
static bool add_version(struct erasure_list *list, const struct loaded_key *key,
                        struct life_version *version, struct loaded_key *payer)
{
    struct listed_version listed = {key, version, payer};
    if (!version->ended || version->is_erased || !version->stored_size || version->is_listed)
        return false;
    version->is_listed = true;
    buf_append(&list->versions, bytes_of(&listed, sizeof listed));
    payer->version_count += key == payer;
    return true;
}

enum err_code erasure_list_add_version(struct erasure_list *list, const struct loaded_key *key,
                                       struct life_version *version, struct loaded_key *payer)
{
    return add_version(list, key, version, payer) ? mark_pieces(list, version, payer) : ERR_OK;
}

void erasure_list_add_output(struct erasure_list *list, const struct loaded_key *key,
                             struct life_version *version)
{
    (void)add_version(list, key, version, &list->output);
}

static enum err_code add_key(struct erasure_list *list, struct loaded_key *key,
                             struct loaded_key *payer, bool with_pieces)
{
    enum err_code code = ERR_OK;
    for (const struct key_life *life = key->lives; life < key->lives + key->count; life++)
        for (size_t i = 0; i < life->count && !life->is_spared && !code; i++)
            if (add_version(list, key, &life->versions[i], payer) && with_pieces)
                code = mark_pieces(list, &life->versions[i], payer);
    return code;
}

/* ---- released pins ---- */

/* Also drops repetitions. */
static void sort_intervals(struct buf *intervals)
{
    struct key_interval *all = (void *)intervals->data;
    size_t count = intervals->size / sizeof *all, kept = 0;
    qsort(all, count, sizeof *all, key_interval_compare);
    for (size_t i = 0; i < count; i++)
        if (!kept || key_interval_compare(&all[kept - 1], &all[i]) != 0)
            all[kept++] = all[i];
    intervals->size = kept * sizeof *all;
}

/* space is the prefix of the keys of one pin's copies. The cursor is at the first of these keys. */
static enum err_code add_copies_of_pin(struct erasure_list *list, struct key_cursor *cursor,
                                       struct bytes space, struct arena *arena)
{
    const struct key_interval *intervals = (const void *)list->intervals.data;
    size_t count = list->intervals.size / sizeof *intervals;
    enum err_code code = ERR_OK;
    for (size_t i = 0; !code && i < count && bytes_starts_with(buf_bytes(&cursor->key), space);) {
        struct bytes copied = bytes_skip(buf_bytes(&cursor->key), space.size);
        struct loaded_key *copy, *payer;
        if (intervals[i].end.size && bytes_compare(copied, intervals[i].end) >= 0)
            i++;
        else if (bytes_compare(copied, intervals[i].first) < 0)
            code = key_cursor_seek(cursor, name_joined(arena, space, intervals[i].first));
        else if (!(code = lives_load(&list->lives, copied, &payer)) &&
                 !(code = key_cursor_load(cursor, &copy)))
            code = add_key(list, copy, payer, true);
    }
    return code;
}

/* Moves the cursor to the copies of the next pin, and sets *marker to that pin's marker: the key
 * that exists as long as the pin does (mvcc/index/pinned.h). *marker is NULL before the first call,
 * and becomes NULL again after the last pin. */
static enum err_code next_pin(struct key_cursor *cursor, struct loaded_key **marker,
                              struct arena *arena)
{
    arena_clear(arena); /* "0" is the character after "/" */
    enum err_code code =
        key_cursor_seek(cursor, *marker ? name_joined(arena, (*marker)->key, BYTES_LITERAL("0"))
                                        : BYTES_LITERAL(PIN_DATA_PREFIX));
    while (!code && pin_is_copy(buf_bytes(&cursor->key)))
        if (!(code = key_cursor_load(cursor, marker)) && (*marker)->key.size == PIN_SPACE_SIZE - 1)
            return ERR_OK;
    *marker = NULL;
    return code;
}

/* Skips the pins that still exist, because their copies are current and cannot be erased. The
 * marker shows whether a pin exists, so these copies need not be read. */
enum err_code erasure_list_add_copies(struct erasure_list *list)
{
    struct key_cursor cursor = {.lives = &list->lives};
    struct loaded_key *marker = NULL;
    struct arena arena = {0};
    enum err_code code = ERR_OK;
    if (!list->intervals.size)
        return ERR_OK;
    sort_intervals(&list->intervals);
    while (!code && !(code = next_pin(&cursor, &marker, &arena)) && marker)
        if (marker->count && !lives_have_current(marker))
            code = add_copies_of_pin(list, &cursor,
                                     name_joined(&arena, marker->key, BYTES_LITERAL("/")), &arena);
    arena_release(&arena);
    key_cursor_release(&cursor);
    return code;
}

enum err_code erasure_list_find_copy(struct erasure_list *list, struct key_interval interval,
                                     bool *ret)
{
    struct key_cursor cursor = {.lives = &list->lives};
    struct loaded_key *marker = NULL;
    struct arena arena = {0};
    enum err_code code = ERR_OK;
    while (!code && !*ret && !(code = next_pin(&cursor, &marker, &arena)) && marker) {
        struct bytes space = name_joined(&arena, marker->key, BYTES_LITERAL("/"));
        code = key_cursor_seek(&cursor, name_joined(&arena, space, interval.first));
        *ret = !code && key_cursor_is_before(&cursor, name_joined(&arena, space, interval.end));
    }
    arena_release(&arena);
    key_cursor_release(&cursor);
    return code;
}

/* ---- the plan ---- */

static enum err_code add_pieces(struct erasure_list *list, bool are_bases)
{
    struct loaded_key *const *pieces = (struct loaded_key *const *)(void *)list->pieces.data;
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < list->pieces.size / sizeof(struct loaded_key *) && !code; i++)
        if (pieces[i]->is_base == are_bases && !lives_have_current(pieces[i]))
            code = add_key(list, pieces[i], pieces[i]->payer, false);
    return code;
}

static enum err_code spare_shared_pieces(struct erasure_list *list)
{
    struct buf users = {0};
    enum err_code code =
        shared_pieces_spare(&list->lives, (struct loaded_key *const *)(void *)list->pieces.data,
                            list->pieces.size / sizeof(struct loaded_key *), &users);
    for (size_t i = 0; list->names_sharers && i < users.size / sizeof(struct bytes); i++)
        erasure_list_remark(list, ERASURE_SHARED, ((struct bytes *)(void *)users.data)[i],
                            BYTES_EMPTY);
    buf_release(&users);
    return code;
}

/* Orders the versions as erasure_plan.versions requires: first the chunks with data, then the
 * chunks that hold base lists, and then the files. */
static enum err_code prepend_pieces(struct erasure_list *list)
{
    struct buf files = list->versions;
    list->versions = (struct buf){0};
    enum err_code code = add_pieces(list, false);
    if (!code)
        code = add_pieces(list, true);
    buf_append(&list->versions, buf_bytes(&files));
    buf_release(&files);
    return code;
}

/* Groups the versions that share a value. The newest of a group comes first, so count_bytes reports
 * the value under its latest name, which is the one that users know. */
static int by_place(const void *left, const void *right)
{
    const struct listed_version *a = left, *b = right;
    int order = revision_compare(a->version->place, b->version->place);
    return order ? order : revision_compare(b->version->mod, a->version->mod);
}

/* Adds the size of each freed value to a payer. A value is freed only if all versions that share it
 * are listed. Reorders listed. */
static enum err_code count_bytes(const struct history_source *source, struct listed_version *listed,
                                 size_t count)
{
    enum err_code code = ERR_OK;
    if (count)
        qsort(listed, count, sizeof *listed, by_place);
    for (size_t first = 0, end = 0; first < count && !code; first = end) {
        const struct life_version *version = listed[first].version;
        uint64_t owners = 1;
        while (end < count && revision_compare(listed[end].version->place, version->place) == 0)
            end++;
        if (!version->is_inline)
            code = index_owners_in(source->view, version->place, &owners, source->err);
        if (owners == end - first)
            listed[first].payer->bytes += version->stored_size;
    }
    return code;
}

/* Returns false if not all versions fit. */
static bool encode_versions(const struct listed_version *listed, size_t count, struct arena *arena,
                            struct erasure_plan *ret)
{
    struct buf encoded = {0};
    size_t i = 0;
    for (; i < count && encoded.size < PLAN_PART_BYTES; i++) {
        const struct life_version *version = listed[i].version;
        erasure_list_append(
            &encoded, i ? listed[i - 1].key->key : BYTES_EMPTY,
            &(struct erasure_version){listed[i].key->key, version->mod.main, version->mod.sub});
        ret->revision = version->ended > ret->revision ? version->ended : ret->revision;
    }
    ret->versions = arena_copy(arena, buf_bytes(&encoded));
    buf_release(&encoded);
    return i == count;
}

static void append_item(struct buf *items, enum erasure_kind kind, const struct loaded_key *payer)
{
    struct erasure_item item = {.kind = kind,
                                .key = payer->key,
                                .version_count = payer->version_count,
                                .bytes = payer->bytes};
    if (item.version_count || item.bytes || payer->is_earlier_name)
        buf_append(items, bytes_of(&item, sizeof item));
}

static int by_rank(const void *left, const void *right)
{
    const struct erasure_item *a = left, *b = right;
    int order = (b->kind >= ERASURE_MOVED) - (a->kind >= ERASURE_MOVED);
    order = order ? order : (b->bytes > a->bytes) - (b->bytes < a->bytes);
    order = order ? order : bytes_compare(a->key, b->key);
    return order ? order : bytes_compare(a->other, b->other);
}

static void make_items(struct erasure_list *list, struct arena *arena, struct erasure_plan *ret)
{
    struct buf *all = &list->remarks;
    append_item(all, ERASURE_UNSAVED, &list->unsaved);
    append_item(all, ERASURE_OUTPUT, &list->output);
    HASH_TABLE_FOR_EACH(link, &list->lives.keys)
        append_item(all, ERASURE_FILE, container_of(link, struct loaded_key, link));
    struct erasure_item *from = (void *)all->data, rest = {.kind = ERASURE_FILE};
    size_t count = all->size / sizeof *from, bytes = 0;
    struct erasure_item *items = ARENA_NEW_ARRAY(arena, struct erasure_item, count);
    if (count)
        qsort(from, count, sizeof *from, by_rank);
    for (size_t i = 0; i < count; i++) {
        bytes += ITEM_BYTES + from[i].key.size + from[i].other.size;
        if (bytes > PLAN_PART_BYTES) {
            rest.version_count += from[i].version_count;
            rest.bytes += from[i].bytes;
        } else if (!i || by_rank(&from[i - 1], &from[i]) != 0 || from[i].kind < ERASURE_MOVED) {
            struct erasure_item *item = &items[ret->item_count++];
            *item = from[i];
            item->key = arena_copy(arena, item->key);
            item->other = arena_copy(arena, item->other);
        }
    }
    if (bytes > PLAN_PART_BYTES)
        items[ret->item_count++] = rest;
    ret->items = items;
}

enum err_code erasure_list_finish(struct erasure_list *list, struct erasure_plan *ret,
                                  bool *ret_more)
{
    const struct history_source *source = list->lives.source;
    enum err_code code = spare_shared_pieces(list);
    if (code || (code = prepend_pieces(list)))
        return code;
    struct listed_version *listed = (void *)list->versions.data;
    size_t count = list->versions.size / sizeof *listed;
    *ret = (struct erasure_plan){
        .floor = source->erased_floor > source->floor ? source->erased_floor : source->floor};
    *ret_more = !encode_versions(listed, count, source->arena, ret);
    code = count_bytes(source, listed, count);
    make_items(list, source->arena, ret);
    return code;
}
