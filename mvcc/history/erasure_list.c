#include "mvcc/history/erasure_list.h"

#include <stdlib.h>

#include "mvcc/history/shared_pieces.h"
#include "mvcc/index/large.h"
#include "mvcc/index/names_internal.h"
#include "mvcc/index/piece_changes.h"
#include "mvcc/index/pinned.h"
#include "proto/base/limits.h"
#include "proto/piece_edit.h"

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
