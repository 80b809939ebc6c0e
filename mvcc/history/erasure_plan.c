/* Each life that is taken goes into a queue. Expanding a life lists its versions, and looks up
 * where the file came from and where it went, which may take further lives. The records of folders
 * have lives too. So the search follows the rename of a folder, and finds the files that were
 * deleted under the folder's earlier name. */
#include "mvcc/history/erasure_plan.h"

#include "mvcc/history/erasure_list.h"
#include "mvcc/history/erasure_output.h"
#include "mvcc/history/erasure_paths.h"
#include "mvcc/history/named_copies.h"
#include "mvcc/history/pins.h"
#include "mvcc/history/published_moves.h"
#include "mvcc/history/query.h"
#include "mvcc/history/successor.h"
#include "mvcc/index/changes.h"
#include "mvcc/index/link_rows.h"
#include "mvcc/index/pinned.h"
#include "mvcc/index/system.h"
#include "proto/base/hash.h"

struct search {
    struct erasure_list list;
    struct hash_table marks;      /* of struct mark */
    struct history_source source; /* its arena is cleared for each life */
    struct arena *arena;          /* lasts for the search */
    struct erasure_paths paths;
    struct buf originals; /* of struct original: files whose copies are still to be taken */
    struct buf revisions; /* of kv_rev: changes of the files, whose notes may contain output */
    struct buf doubted;   /* of struct key_life *: lives for follow_doubted */
    struct buf remarks;   /* of struct remark */
    struct buf pins;      /* of struct bytes: key prefixes of the existing pins with the text */
};

/* A remark about life for the plan. It is dropped if the search takes that life later on. */
struct remark {
    enum erasure_kind kind;
    struct bytes key, other;
    const struct key_life *life;
};

static bool is_in_paths(const struct search *search, struct bytes key)
{
    return erasure_paths_contain(&search->paths, key);
}

static bool has_content(const struct life_version *version)
{
    return version->stored_size && !version->is_erased;
}

static bool has_old_version(const struct key_life *life)
{
    for (size_t i = 0; i < life->count; i++)
        if (life->versions[i].ended && has_content(&life->versions[i]))
            return true;
    return false;
}

static bool has_version_up_to(const struct key_life *life, kv_rev revision)
{
    for (size_t i = 0; i < life->count; i++)
        if (life->versions[i].mod.main <= revision && has_content(&life->versions[i]))
            return true;
    return false;
}

/* The keys of remark are not copied, so they must stay valid until the search ends. */
static void add_remark(struct search *search, struct remark remark)
{
    buf_append(&search->remarks, bytes_of(&remark, sizeof remark));
}

/* Adds a remark about a deleted file that may or may not be related to the paths, and so is not
 * erased. */
static void remark_on_similar(struct search *search, const struct key_life *life)
{
    if (!is_in_paths(search, life->key->key) && has_old_version(life))
        add_remark(search, (struct remark){ERASURE_SIMILAR, life->key->key, .life = life});
}

static void list_remarks(struct search *search)
{
    const struct remark *remarks = (const void *)search->remarks.data;
    for (size_t i = 0; i < search->remarks.size / sizeof *remarks; i++)
        if (!remarks[i].life->is_taken)
            erasure_list_remark(&search->list, remarks[i].kind, remarks[i].key, remarks[i].other);
}

/* ---- the hard links that a file has lost ----
 *
 * When a hard link is removed, the link count changes in the records of all names of the file. So
 * the versions of one name's record show the revisions in which other names were removed. The
 * changes of such a revision are read only once, however many files have lost a link in it. */

/* What the search knows about one file in one revision. The mark with file_id 0 is about the
 * revision as a whole. */
struct mark {
    struct hash_link link;
    kv_rev revision;
    uint64_t file_id;
    bool is_done;
    struct ended *ended;
    struct published_moves *moves; /* of the revision; NULL: not loaded */
};

/* A name that the revision has removed. */
struct ended {
    struct ended *next;
    struct key_life *life;
};

static struct mark *mark_of(struct search *search, kv_rev revision, uint64_t file_id)
{
    uint64_t hash = hash_u64(hash_u64(file_id) + (uint64_t)revision);
    struct mark *mark;
    HASH_TABLE_FOR_HASH(link, &search->marks, hash) {
        mark = container_of(link, struct mark, link);
        if (mark->revision == revision && mark->file_id == file_id)
            return mark;
    }
    mark = ARENA_NEW(&search->list.lives.arena, struct mark);
    *mark = (struct mark){.revision = revision, .file_id = file_id};
    hash_table_insert(&search->marks, &mark->link, hash);
    return mark;
}

static enum err_code note_row(struct search *search, const struct change_row *row)
{
    kv_rev before = row->revision.main - 1;
    struct loaded_key *key;
    struct tree_side side;
    enum err_code code = lives_load(&search->list.lives, row->key, &key);
    struct key_life *life = code ? NULL : lives_find_at(key, before);
    if (!life || life_is_current(life) || life->last != before ||
        (code = tree_side_at(&search->source, row->key, before, false, &side)) ||
        !tree_side_has_links(&side))
        return code;
    struct mark *mark = mark_of(search, row->revision.main, side.state.meta.file_id);
    struct ended *ended = ARENA_NEW(&search->list.lives.arena, struct ended);
    *ended = (struct ended){mark->ended, life};
    mark->ended = ended;
    return ERR_OK;
}

static enum err_code read_revision(struct search *search, kv_rev revision)
{
    struct mark *mark = mark_of(search, revision, 0);
    struct change_cursor changes;
    struct change_row row;
    enum err_code code = ERR_OK;
    if (mark->is_done)
        return ERR_OK;
    mark->is_done = true;
    change_cursor_init(&changes, search->source.view, (struct revision){revision, 0});
    while (!code &&
           !(code = change_cursor_next(&changes, search->source.arena, &row, search->source.err)) &&
           row.revision.main == revision)
        code = system_is_inside(row.key) ? ERR_OK : note_row(search, &row);
    change_cursor_release(&changes);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

/* Finds out whether revision has left the file of life with fewer than count names. If revision has
 * ended life itself, the link count cannot be read under this name; then *ret is true only if the
 * file has no name left. */
static enum err_code test_loss(const struct history_source *source, const struct key_life *life,
                               kv_rev revision, uint64_t count, bool *ret)
{
    struct tree_side after;
    struct bytes next;
    enum err_code code;
    if (revision > life->last) {
        code = life_find_next_name(source, life, &next);
        *ret = !code && !next.size;
    } else {
        code = tree_side_at(source, life->key->key, revision, false, &after);
        *ret = !code && after.state.meta.links < count;
    }
    return code;
}

/* If revision has removed hard links of the file of life, takes the lives of the removed names.
 * *file_id caches the file's id between calls, and is 0 until the file has been seen with links. */
static enum err_code take_lost_at(struct search *search, const struct key_life *life,
                                  kv_rev revision, uint64_t *file_id)
{
    struct tree_side before;
    bool is_loss;
    if (revision <= life->first || revision <= search->source.floor ||
        (*file_id && mark_of(search, revision, *file_id)->is_done))
        return ERR_OK;
    enum err_code code =
        tree_side_at(&search->source, life->key->key, revision - 1, false, &before);
    if (code || !tree_side_has_links(&before))
        return code;
    *file_id = before.state.meta.file_id;
    struct mark *mark = mark_of(search, revision, *file_id);
    if (mark->is_done ||
        (code = test_loss(&search->source, life, revision, before.state.meta.links, &is_loss)))
        return code;
    /* If revision has removed this name, test_loss may have missed a loss. The mark then stays
     * open, so that a remaining name can compare the link counts. */
    mark->is_done = is_loss || revision <= life->last;
    if (!is_loss || (code = read_revision(search, revision)))
        return code;
    for (const struct ended *ended = mark->ended; ended; ended = ended->next)
        lives_take(&search->list.lives, ended->life);
    return ERR_OK;
}

/* Takes the lives of the names that the file lost during life, or that were deleted together with
 * it. */
static enum err_code take_lost_links(struct search *search, const struct key_life *life)
{
    struct loaded_key *record;
    uint64_t file_id = 0;
    enum err_code code = lives_load(
        &search->list.lives, part_key(PART_RECORD, life->key->key, search->source.arena), &record);
    const struct key_life *records = code ? NULL : lives_find_at(record, life->last);
    if (records && !life_is_current(life))
        code = take_lost_at(search, life, life->last + 1, &file_id);
    for (size_t i = 0; records && i < records->count && !code; i++)
        if (records->versions[i].mod.main <= life->last)
            code = take_lost_at(search, life, records->versions[i].mod.main, &file_id);
    return code;
}

/* ---- renames that came through a publish ---- */

/* revision has begun or ended life. If it is a publish, finds the file of life among the files that
 * it has created or deleted. *ret is NULL if there is no such entry. */
static enum err_code find_published(struct search *search, const struct key_life *life,
                                    kv_rev revision, struct published_file **ret)
{
    struct mark *mark = mark_of(search, revision, 0);
    enum err_code code = ERR_OK;
    if (!mark->moves) {
        mark->moves = ARENA_NEW(search->arena, struct published_moves);
        code = published_moves_load(&search->source, revision, search->arena, mark->moves);
    }
    *ret = code ? NULL : published_moves_find(mark->moves, life->key->key);
    return code;
}

/* *ret is NULL if key has no life at revision. */
static enum err_code load_life(struct search *search, struct bytes key, kv_rev revision,
                               struct key_life **ret)
{
    struct loaded_key *loaded;
    enum err_code code = lives_load(&search->list.lives, key, &loaded);
    *ret = code ? NULL : lives_find_at(loaded, revision);
    return code;
}

/* Records key, which is outside the paths, as another name of an erased file. Pins are then
 * searched for its copies, and the plan gets an item for it, so that the command also cleans the
 * hosts that receive this key. */
static void note_earlier_name(struct search *search, struct loaded_key *key)
{
    struct key_interval keys = key_interval_of(search->arena, key->key);
    buf_append(&search->list.intervals, bytes_of(&keys, sizeof keys));
    key->is_earlier_name = true;
}

/* Handles a deleted life that may or may not be an earlier name of a taken file. Such a life is
 * never taken. If it still has content, it gets a remark. Otherwise it counts as an earlier name,
 * because of this case:
 *
 *   1. A publish renames draft to conf, and an erasure of conf also erases draft. It reports a pin
 *      that still has draft.
 *   2. The user deletes the pin, and repeats the erasure.
 *   3. The content is erased now, so it no longer proves the rename (published_moves.h). But the
 *      pin's copy of draft must still be found.
 *
 * life may be NULL.
 */
static void doubt(struct search *search, struct key_life *life)
{
    if (!life || life->is_doubted || life_is_current(life) || is_in_paths(search, life->key->key))
        return;
    life->is_doubted = !has_old_version(life);
    if (!life->is_doubted) {
        remark_on_similar(search, life);
        return;
    }
    note_earlier_name(search, life->key);
    buf_append(&search->doubted, bytes_of((const void *)&life, sizeof(struct key_life *)));
}

/* If a publish has certainly renamed another file to the key of life, sets *ret to the old name.
 * Otherwise leaves *ret unchanged, and calls doubt for each file that the publish has deleted and
 * that may have had the same content. */
static enum err_code find_published_name(struct search *search, const struct key_life *life,
                                         struct bytes *ret)
{
    struct published_file *file;
    enum err_code code = find_published(search, life, life->first, &file);
    if (file && file->partner)
        *ret = file->partner->key;
    if (!file || file->partner || !file->equals || file->equals->is_marked)
        return code;
    file->equals->is_marked = true;
    for (size_t i = 0; i < file->equal_count && !code; i++) {
        struct key_life *deleted = NULL;
        if (file->equals[i].role == PUBLISHED_DELETED)
            code = load_life(search, file->equals[i].key, life->first - 1, &deleted);
        doubt(search, deleted);
    }
    return code;
}

static enum err_code follow_doubted(struct search *search)
{
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < search->doubted.size / sizeof(struct key_life *) && !code; i++) {
        const struct key_life *life = ((struct key_life **)(void *)search->doubted.data)[i];
        struct key_life *earlier = NULL;
        struct bytes previous;
        arena_clear(search->source.arena);
        code = life_find_previous_name(&search->source, life, &previous);
        if (!code && !previous.size)
            code = find_published_name(search, life, &previous);
        if (!code && previous.size)
            code = load_life(search, previous, life->first - 1, &earlier);
        doubt(search, earlier);
    }
    return code;
}

/* ---- taking lives ---- */

static struct bytes stored_key(struct search *search, struct bytes name, enum kv_life kind)
{
    enum key_part part = kind == KV_LIFE_DIRECTORY ? PART_DIRECTORY : PART_VALUE;
    return part_key(part, name, search->source.arena);
}

static enum err_code find_successor(struct search *search, const struct key_life *life,
                                    struct kv_name *ret)
{
    enum kv_life kind;
    struct kv_lookup lookup = kv_lookup_of(life_name(life, &kind));
    lookup.life = kind;
    lookup.revision = life->last;
    *ret =
        (struct kv_name){.create_revision = life->first, .directory_create_revision = life->first};
    return successor_find(&search->source, &lookup, ret);
}

/* Follows the renames of the file of life, and finds the life outside the paths in which it has
 * ended up. *ret is NULL if the file has ended up in the paths, or was deleted without a rename.
 * *ret is also NULL if the file was only moved aside and then deleted, as in conf -> conf~; the
 * life of conf~ is then taken. */
static enum err_code find_destination(struct search *search, const struct key_life *life,
                                      struct key_life **ret)
{
    enum kv_life kind;
    struct bytes name = life_name(life, &kind), next;
    struct kv_name moved, replaced;
    struct published_file *file = NULL;
    *ret = NULL;
    enum err_code code = life_find_next_name(&search->source, life, &next);
    if (!code && !next.size && kind == KV_LIFE_VALUE)
        code = find_published(search, life, life->last + 1, &file);
    if (file && file->partner && !is_in_paths(search, file->partner->key))
        return load_life(search, file->partner->key, life->last + 1, ret);
    if (code || !next.size || is_in_paths(search, next))
        return code;
    code = find_successor(search, life, &moved);
    if (code || !moved.successor_revision || is_in_paths(search, moved.successor))
        return code;
    code =
        load_life(search, stored_key(search, moved.successor, kind), moved.successor_revision, ret);
    if (!*ret || life_is_current(*ret) || (code = find_successor(search, *ret, &replaced)))
        return code;
    if (replaced.successor.size &&
        (bytes_equal(replaced.successor, name) || is_in_paths(search, replaced.successor))) {
        lives_take(&search->list.lives, *ret);
        *ret = NULL;
    }
    return ERR_OK;
}

/* Takes life if it has ended, and has not moved elsewhere. */
static enum err_code take_unless_moved(struct search *search, struct key_life *life)
{
    struct key_life *destination;
    if (life->is_taken || life_is_current(life))
        return ERR_OK;
    enum err_code code = find_destination(search, life, &destination);
    if (!code && !destination)
        lives_take(&search->list.lives, life);
    return code;
}

/* Takes the deleted lives of key that began at or before the revision until. Skips those that were
 * moved elsewhere, because one temporary name may serve for the saves of several files. */
static enum err_code take_deleted(struct search *search, struct loaded_key *key, kv_rev until)
{
    enum err_code code = ERR_OK;
    for (; !code && key->examined < key->count && key->lives[key->examined].first <= until;
         key->examined++)
        code = take_unless_moved(search, &key->lives[key->examined]);
    return code;
}

/* Takes the lives of the keys in interval: all if until is 0, and otherwise those that take_deleted
 * chooses. */
static enum err_code take_interval(struct search *search, struct key_interval interval,
                                   kv_rev until)
{
    struct key_cursor cursor = {.lives = &search->list.lives};
    enum err_code code = key_cursor_seek(&cursor, interval.first);
    while (!code && key_cursor_is_before(&cursor, interval.end)) {
        struct loaded_key *key;
        code = key_cursor_load(&cursor, &key);
        if (!code && until)
            code = take_deleted(search, key, until);
        for (size_t i = 0; !code && !until && i < key->count; i++)
            lives_take(&search->list.lives, &key->lives[i]);
    }
    key_cursor_release(&cursor);
    return code;
}

/* As take_interval, for the files and folders at and below name. */
static enum err_code take_tree(struct search *search, struct bytes name, kv_rev until)
{
    struct arena *arena = search->source.arena;
    struct bytes folder = part_key(PART_DIRECTORY, name, arena);
    const struct key_interval intervals[] = {
        key_interval_of(arena, name), key_interval_below(arena, name),
        key_interval_of(arena, folder), key_interval_below(arena, folder)};
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < ARRAY_COUNT(intervals) && !code; i++)
        code = take_interval(search, intervals[i], until);
    return code;
}

/* ---- backup, swap and temporary files ---- */

/* *ret is zeroed if revision has no note. */
static enum err_code read_note(const struct history_source *source, kv_rev revision,
                               struct note *ret)
{
    struct history_point point = {.revision = revision};
    enum err_code code = revision > source->floor ? history_read_note(source, &point) : ERR_OK;
    if (!note_decode(point.note, source->arena, ret))
        *ret = (struct note){0};
    return code;
}

/* Finds out whether the process that has created the file of life has also deleted it. */
static enum err_code test_temporary(const struct history_source *source,
                                    const struct key_life *life, bool *ret)
{
    struct note first, last;
    enum err_code code = read_note(source, life->first, &first);
    if (!code)
        code = read_note(source, life->last + 1, &last);
    *ret = !code && first.author.process && first.author.process == last.author.process &&
           first.author.session == last.author.session && bytes_equal(first.host, last.host);
    return code;
}

/* A name such as ".env.docker" may be a temporary file of ".env", or a file of its own. */
static enum err_code take_uncertain(struct search *search, struct loaded_key *key, kv_rev until)
{
    enum err_code code = ERR_OK;
    for (size_t *i = &key->examined_as_copy;
         !code && *i < key->count && key->lives[*i].first <= until; (*i)++) {
        bool is_temporary;
        arena_clear(search->source.arena);
        code = test_temporary(&search->source, &key->lives[*i], &is_temporary);
        if (is_temporary)
            code = take_unless_moved(search, &key->lives[*i]);
        else
            remark_on_similar(search, &key->lives[*i]);
    }
    return code;
}

static enum err_code take_copy(void *context, struct loaded_key *key, kv_rev until)
{
    struct search *search = context;
    const struct key_life *current = lives_have_current(key) ? &key->lives[key->count - 1] : NULL;
    arena_clear(search->source.arena);
    if (!named_copy_is_certain(key->key))
        return current ? ERR_OK : take_uncertain(search, key, until);
    if (current && current->first <= until &&
        (has_content(current->versions) || has_old_version(current)))
        add_remark(search, (struct remark){ERASURE_COPY, key->key, .life = current});
    return take_deleted(search, key, until);
}

static void note_original(struct search *search, struct bytes key, kv_rev until)
{
    struct original original = {arena_copy(search->arena, key), until};
    if (kv_lookup_of(key).name.size)
        buf_append(&search->originals, bytes_of(&original, sizeof original));
}

static enum err_code take_copies(struct search *search)
{
    enum err_code code = named_copies_visit(&search->list.lives, (void *)search->originals.data,
                                            search->originals.size / sizeof(struct original),
                                            (struct copy_visitor){take_copy, search});
    buf_clear(&search->originals);
    return code;
}

/* ---- expanding a life ---- */

static enum err_code take_predecessor(struct search *search, const struct key_life *life)
{
    enum kv_life kind;
    struct bytes previous;
    struct loaded_key *key;
    kv_rev until = life->first - 1;
    (void)life_name(life, &kind);
    enum err_code code = life_find_previous_name(&search->source, life, &previous);
    if (!code && !previous.size && kind == KV_LIFE_VALUE)
        code = find_published_name(search, life, &previous);
    if (code || !previous.size || is_in_paths(search, previous) ||
        (code = lives_take_ended(&search->list.lives, stored_key(search, previous, kind), until,
                                 &key)))
        return code;
    if (kind == KV_LIFE_DIRECTORY)
        return take_tree(search, previous, until);
    note_original(search, previous, until);
    return take_deleted(search, key, until);
}

/* life is current. Adds a remark for each of its hard links that is outside the paths and has old
 * versions. */
static enum err_code remark_on_links(struct search *search, const struct key_life *life)
{
    const struct history_source *source = &search->source;
    struct tree_side side;
    struct bytes *names;
    uint32_t count = 0;
    enum err_code code = tree_side_at(source, life->key->key, life->last, false, &side);
    if (!code && tree_side_has_links(&side))
        code = link_rows_list(source->view, side.state.meta.file_id, source->arena, &names, &count,
                              source->err);
    for (uint32_t i = 0; i < count && !code; i++) {
        struct key_life *link = NULL;
        if (!is_in_paths(search, names[i]))
            code = load_life(search, names[i], life->last, &link);
        if (link && has_old_version(link))
            add_remark(search,
                       (struct remark){ERASURE_LINKED, life->key->key, link->key->key, link});
    }
    return code;
}

/* Adds a remark if the file of life has been moved or linked out of the paths, and its content is
 * still stored there. After a rename, the content is in the first version of the destination. If
 * the destination is a hard link that existed already, it is in all versions up to the end of
 * life. */
static enum err_code remark_if_outside(struct search *search, const struct key_life *life)
{
    struct key_life *moved;
    if (life_is_current(life))
        return life->count > 1 ? remark_on_links(search, life) : ERR_OK;
    enum err_code code = find_destination(search, life, &moved);
    if (code || !moved ||
        !has_version_up_to(moved, moved->first > life->last ? moved->first : life->last + 1))
        return code;
    /* The file may have been moved to other, which an editor has later moved aside to other~ and
     * saved anew. The content then lives on in other, so the remark names other and not other~. */
    struct kv_name replaced = {0};
    struct key_life *saved = NULL;
    if (!life_is_current(moved) && !(code = find_successor(search, moved, &replaced)) &&
        replaced.successor.size)
        code = load_life(search, replaced.successor, moved->last, &saved);
    add_remark(search, (struct remark){ERASURE_MOVED, life->key->key,
                                       (saved ? saved : moved)->key->key, moved});
    return code;
}

static enum err_code expand(struct search *search, const struct key_life *life, bool has_outside)
{
    enum kv_life kind;
    struct bytes name = life_name(life, &kind);
    enum err_code code = has_outside ? take_predecessor(search, life) : ERR_OK;
    if (code || kind == KV_LIFE_DIRECTORY)
        return code;
    for (const struct life_version *version = life->versions;
         version < life->versions + life->count; version++)
        buf_append(&search->revisions, bytes_of(&version->mod.main, sizeof(kv_rev)));
    buf_append(&search->revisions, bytes_of(&life->versions[0].ended, sizeof(kv_rev)));
    if (has_outside && is_in_paths(search, name)) {
        code = remark_if_outside(search, life);
    } else if (has_outside) {
        note_earlier_name(search, life->key);
    }
    if (!code && has_outside)
        code = take_lost_links(search, life);
    for (size_t i = 0; i < life->count && !code; i++)
        code = erasure_list_add_version(&search->list, life->key, &life->versions[i], life->key);
    return code;
}

static enum err_code expand_all(struct search *search)
{
    bool has_outside = !is_in_paths(search, BYTES_LITERAL("/"));
    enum err_code code = ERR_OK;
    for (struct key_life *life; !code && (life = lives_next_taken(&search->list.lives));) {
        arena_clear(search->source.arena);
        code = expand(search, life, has_outside);
        if (!code && !search->list.lives.queue)
            code = take_copies(search);
    }
    return code;
}

/* ---- the paths ---- */

static enum err_code take_paths(struct search *search)
{
    const struct erasure_paths *all = &search->paths;
    const struct plan_paths *paths = &all->paths;
    enum err_code code = erasure_paths_check(&search->source, all);
    buf_append(&search->list.intervals,
               bytes_of(all->intervals, all->interval_count * sizeof *all->intervals));
    for (size_t i = 0; !paths->count && i < all->interval_count && !code; i++)
        code = take_interval(search, all->intervals[i], 0);
    for (size_t i = 0; i < paths->count && !code; i++) {
        code = take_tree(search, paths->items[i].key, 0);
        note_original(search, paths->items[i].key, search->source.newest);
    }
    if (!code)
        code = take_copies(search);
    if (!code)
        code = expand_all(search);
    if (!code)
        code = follow_doubted(search);
    list_remarks(search);
    search->list.names_sharers = true;
    return code ? code : erasure_list_add_copies(&search->list);
}

/* ---- the versions that a search has found ---- */

static void note_pin(struct search *search, struct bytes copy)
{
    const struct bytes *spaces = (const void *)search->pins.data;
    size_t count = search->pins.size / sizeof *spaces;
    struct bytes space = bytes_of(copy.data, PIN_SPACE_SIZE);
    if (!count || !bytes_equal(spaces[count - 1], space))
        buf_append(&search->pins, bytes_of(&space, sizeof space));
}

/* searched is the newest revision that the search has seen. A version that was superseded only
 * after that revision still gets the remark ERASURE_CURRENT: a file that changes often, such as a
 * log, has the text in newer versions that the search has not seen. */
static enum err_code take_found_version(struct search *search, const struct erasure_version *found,
                                        kv_rev searched)
{
    struct bytes copied = pin_copied_key(found->key);
    struct loaded_key *key, *payer;
    enum err_code code = lives_load(&search->list.lives, found->key, &key);
    struct life_version *version =
        code ? NULL : lives_find_version(key, (struct revision){found->main, found->sub});
    if (!version)
        return code;
    if (!version->ended && copied.size)
        note_pin(search, key->key);
    else if (!copied.size && (!version->ended || version->ended > searched))
        erasure_list_remark(&search->list, ERASURE_CURRENT, key->key, BYTES_EMPTY);
    buf_append(&search->revisions, bytes_of(&version->mod.main, sizeof(kv_rev)));
    buf_append(&search->revisions, bytes_of(&version->ended, sizeof(kv_rev)));
    code = lives_load(&search->list.lives, copied.size ? copied : key->key, &payer);
    return code ? code : erasure_list_add_version(&search->list, key, version, payer);
}

static enum err_code take_found(struct search *search, const struct history_query *query)
{
    struct erasure_cursor cursor = {.list = cursor_of(query->versions)};
    enum err_code code = ERR_OK;
    while (!code && erasure_cursor_next(&cursor))
        code = take_found_version(search, &cursor.version, query->revision);
    if (!code && cursor.list.failed)
        return err_set(search->source.err, ERR_INVALID, "the list of versions is malformed");
    return code;
}

static bool has_found_copy(const struct search *search, const struct history_pin *pin)
{
    const struct bytes *spaces = (const void *)search->pins.data;
    struct buf space = {0};
    bool is_found = false;
    pin_space_append(&space, pin->revision - KV_PIN_BASE);
    for (size_t i = 0; i < search->pins.size / sizeof *spaces && !is_found; i++)
        is_found = bytes_equal(spaces[i], buf_bytes(&space));
    buf_release(&space);
    return is_found;
}

/* ---- other places ---- */

static bool overlaps_paths(void *context, const struct history_scope *folder)
{
    return erasure_paths_overlap(context, folder);
}

/* Finds out whether the copy of key in pin differs from the current content of key. Ignores the
 * copy if key is an earlier name, such as "upload.tmp", that belonged to an unrelated file when the
 * pin was made. */
static enum err_code compare_copy(struct search *search, const struct history_pin *pin,
                                  struct bytes key, bool *ret)
{
    const struct history_source *source = &search->source;
    const struct loaded_key *loaded = lives_find(&search->list.lives, key);
    const struct key_life *life = loaded ? lives_find_at(loaded, pin->source) : NULL;
    struct tree_side pinned, current;
    unsigned aspects = 0;
    if (life && !life->is_taken && !life->is_doubted)
        return ERR_OK;
    arena_clear(source->arena);
    enum err_code code = tree_side_at(source, key, pin->revision, false, &pinned);
    if (!code)
        code = tree_side_at(source, key, source->newest, false, &current);
    if (!code)
        code = compare_sides(source, key, &pinned, key, &current, &aspects);
    /* Even with equal content, the pin may use other chunks than the current file. These may still
     * hold bytes that were overwritten before the pin was made. */
    bool has_other_pieces = !code && pinned.value.list_size &&
                            revision_compare(pinned.value.place, current.value.place);
    *ret = has_other_pieces ||
           (!code && pinned.state.size && aspects & (HISTORY_EXISTENCE | HISTORY_CONTENT));
    return code;
}

static enum err_code has_old_content(struct search *search, const struct history_pin *pin,
                                     const struct key_interval *interval, bool *ret)
{
    struct index_cursor copies;
    enum err_code code = ERR_OK;
    index_cursor_init(&copies, search->source.view, interval->first,
                      interval->end.size ? interval->end : BYTES_LITERAL("\0"), pin->revision);
    while (!code && !*ret && !(code = index_cursor_next(&copies, search->source.err)) &&
           copies.found)
        code = compare_copy(search, pin, index_cursor_key(&copies), ret);
    index_cursor_release(&copies);
    return code;
}

static enum err_code find_pins(struct search *search, const struct history_source *source,
                               struct history_result *ret)
{
    const struct key_interval *intervals = (const void *)search->list.intervals.data;
    size_t count = search->list.intervals.size / sizeof *intervals;
    enum err_code code =
        pins_list(source, &(struct history_scope){.kind = HISTORY_EVERYTHING}, ret);
    size_t all = ret->count;
    ret->count = 0;
    for (const struct history_pin *pin = ret->pins; !code && all--; pin++) {
        bool is_old = has_found_copy(search, pin);
        for (size_t i = 0; i < count && !is_old && !code; i++)
            code = has_old_content(search, pin, &intervals[i], &is_old);
        if (is_old)
            ret->pins[ret->count++] = *pin;
    }
    return code;
}

/* ---- the whole ---- */

static enum err_code finish(struct search *search, struct history_result *ret)
{
    struct erasure_plan plan;
    struct buf encoded = {0};
    enum err_code code = erasure_list_finish(&search->list, &plan, &ret->more);
    if (!code)
        erasure_plan_encode(&plan, &encoded);
    ret->erasure = arena_copy(search->list.lives.source->arena, buf_bytes(&encoded));
    buf_release(&encoded);
    return code;
}

enum err_code erasure_plan_run(const struct history_source *source,
                               const struct history_query *query, struct history_result *ret)
{
    struct arena scratch = {0};
    struct search search = {.list.lives.source = source, .source = *source};
    search.source.arena = &scratch;
    search.arena = &search.list.lives.arena;
    enum err_code code = erasure_paths_load(source, query, &search.paths);
    if (!code)
        code = query->kind == HISTORY_ERASE_PLAN ? take_paths(&search) : take_found(&search, query);
    if (!code)
        code = erasure_list_add_all_unused(&search.list);
    if (!code)
        code = erasure_output_add(&search.list, &search.revisions, overlaps_paths, &search.paths);
    if (!code)
        code = find_pins(&search, source, ret);
    if (!code)
        code = finish(&search, ret);
    buf_release(&search.originals);
    buf_release(&search.revisions);
    buf_release(&search.doubted);
    buf_release(&search.remarks);
    buf_release(&search.pins);
    hash_table_release(&search.marks);
    erasure_list_release(&search.list);
    arena_release(&scratch);
    return code;
}
