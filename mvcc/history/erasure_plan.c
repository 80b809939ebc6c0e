/* Each life that is taken goes into a queue. Expanding it follows the file across both ends of that
 * life, which may take further ones. The records of folders have lives too, so that the files which
 * were deleted under a folder's earlier name are found. */
#include "mvcc/history/erasure_plan.h"

#include "mvcc/history/erasure_list.h"
#include "mvcc/history/erasure_output.h"
#include "mvcc/history/named_copies.h"
#include "mvcc/history/pins.h"
#include "mvcc/history/plan.h"
#include "mvcc/history/successor.h"
#include "mvcc/index/changes.h"
#include "mvcc/index/link_rows.h"
#include "mvcc/index/names_internal.h"
#include "mvcc/index/system.h"
#include "proto/base/hash.h"

struct search {
    struct erasure_list list;
    struct hash_table marks;      /* of struct mark */
    struct history_source source; /* its arena is cleared for each life */
    struct arena *arena;          /* lasts for the search */
    struct plan_paths paths;      /* none: all keys */
    struct buf originals;         /* of struct original: their copies are still to be taken */
    struct buf revisions;         /* of kv_rev: those that have changed their files */
};

static bool is_in_paths(const struct search *search, struct bytes key)
{
    struct history_scope scope = {HISTORY_TREE, key};
    while (scope.kind != HISTORY_EVERYTHING &&
           !plan_paths_contain(&search->paths, scope.key, false))
        scope = history_parent_of(scope.key);
    return scope.kind != HISTORY_EVERYTHING || !search->paths.count;
}

static struct bytes with_suffix(struct arena *arena, struct bytes key, char suffix)
{
    return name_joined(arena, key, bytes_of(&suffix, 1));
}

/* "0" is the character after "/". */
static struct key_interval interval_below(struct arena *arena, struct bytes key)
{
    return (struct key_interval){with_suffix(arena, key, '/'), with_suffix(arena, key, '0')};
}

/* ---- the hard links that a file has lost ----
 *
 * Each loss has changed the records of all its names. A revision is read once, however many files
 * have lost a link in it. */

/* One file in one revision. That of the file 0 stands for the revision itself. */
struct mark {
    struct hash_link link;
    kv_rev revision;
    uint64_t file_id;
    bool is_done;
    struct ended *ended;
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

/* Finds out whether revision has left the file of life with fewer names than count. If it has ended
 * life, only the loss of all names counts. */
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

/* *file_id is 0 until the file has been seen with links. */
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
    mark->is_done = is_loss || revision <= life->last; /* a name that stays may know more */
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

/* Finds where the file of life has ended up. *ret is empty if that is in the paths, or if the file
 * was deleted here. It is also empty if the file was only moved aside; that life is then taken. */
static enum err_code find_destination(struct search *search, const struct key_life *life,
                                      struct bytes *ret)
{
    enum kv_life kind;
    struct bytes name = life_name(life, &kind), next;
    struct kv_name moved, replaced;
    struct loaded_key *key;
    *ret = BYTES_EMPTY;
    enum err_code code = life_find_next_name(&search->source, life, &next);
    if (code || !next.size || is_in_paths(search, next))
        return code;
    code = find_successor(search, life, &moved);
    if (code || !moved.successor_revision || is_in_paths(search, moved.successor) ||
        (code = lives_load(&search->list.lives, stored_key(search, moved.successor, kind), &key)))
        return code;
    struct key_life *last = lives_find_at(key, moved.successor_revision);
    *ret = moved.successor;
    if (!last || life_is_current(last) || (code = find_successor(search, last, &replaced)))
        return code;
    if (replaced.successor.size &&
        (bytes_equal(replaced.successor, name) || is_in_paths(search, replaced.successor))) {
        lives_take(&search->list.lives, last);
        *ret = BYTES_EMPTY;
    }
    return ERR_OK;
}

/* Takes the deleted lives of key that began up to the revision until, unless they have moved
 * elsewhere: a temporary name may serve several files. */
static enum err_code take_deleted(struct search *search, struct loaded_key *key, kv_rev until)
{
    enum err_code code = ERR_OK;
    for (; !code && key->examined < key->count && key->lives[key->examined].first <= until;
         key->examined++) {
        struct key_life *life = &key->lives[key->examined];
        struct bytes destination;
        if (life->is_taken || life_is_current(life))
            continue;
        code = find_destination(search, life, &destination);
        if (!code && !destination.size)
            lives_take(&search->list.lives, life);
    }
    return code;
}

/* Takes the lives in interval: all of them without until, and otherwise as take_deleted. */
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
        key_interval_of(arena, name), interval_below(arena, name), key_interval_of(arena, folder),
        interval_below(arena, folder)};
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < ARRAY_COUNT(intervals) && !code; i++)
        code = take_interval(search, intervals[i], until);
    return code;
}

/* ---- backup, swap and temporary files ---- */

static enum err_code take_copy(void *context, struct loaded_key *key, kv_rev until)
{
    struct search *search = context;
    arena_clear(search->source.arena);
    if (!lives_have_current(key))
        return take_deleted(search, key, until);
    if (!named_copy_is_certain(key->key))
        return ERR_OK;
    if (key->lives[key->count - 1].first <= until && !is_in_paths(search, key->key))
        erasure_list_remark(&search->list, ERASURE_COPY, key->key, BYTES_EMPTY);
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
    if (code || !previous.size || is_in_paths(search, previous) ||
        (code = lives_take_ended(&search->list.lives, stored_key(search, previous, kind), until,
                                 &key)))
        return code;
    if (kind == KV_LIFE_DIRECTORY)
        return take_tree(search, previous, until);
    note_original(search, previous, until);
    return take_deleted(search, key, until);
}

/* Remarks on the names that a current file has outside the paths. */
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
    for (uint32_t i = 0; i < count && !code; i++)
        if (!is_in_paths(search, names[i]))
            erasure_list_remark(&search->list, ERASURE_LINKED, life->key->key, names[i]);
    return code;
}

static enum err_code remark_if_outside(struct search *search, const struct key_life *life)
{
    struct bytes destination;
    if (life_is_current(life))
        return life->count > 1 ? remark_on_links(search, life) : ERR_OK;
    enum err_code code = find_destination(search, life, &destination);
    if (!code && destination.size)
        erasure_list_remark(&search->list, ERASURE_MOVED, life->key->key, destination);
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
        struct key_interval keys = key_interval_of(search->arena, name);
        buf_append(&search->list.intervals, bytes_of(&keys, sizeof keys));
    }
    if (!code && has_outside)
        code = take_lost_links(search, life);
    return code ? code : erasure_list_add_life(&search->list, life);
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

static enum err_code take_everything(struct search *search)
{
    struct bytes system = bytes_of(KV_SYSTEM_PREFIX, sizeof KV_SYSTEM_PREFIX - 2);
    struct key_interval gap = interval_below(search->arena, system);
    const struct key_interval intervals[] = {{.end = gap.first}, {.first = gap.end}};
    enum err_code code = ERR_OK;
    buf_append(&search->list.intervals, bytes_of(intervals, sizeof intervals));
    for (size_t i = 0; i < ARRAY_COUNT(intervals) && !code; i++)
        code = take_interval(search, intervals[i], 0);
    return code;
}

static enum err_code take_path(struct search *search, struct bytes path)
{
    size_t before = search->list.lives.taken_count;
    struct history_scope parent = history_parent_of(path);
    if (system_is_inside(with_suffix(search->arena, path, '/')))
        return err_set(search->source.err, ERR_INVALID, "\"%s\" contains no files",
                       KV_SYSTEM_PREFIX);
    if (parent.kind != HISTORY_EVERYTHING && is_in_paths(search, parent.key))
        return ERR_OK;
    const struct key_interval intervals[] = {key_interval_of(search->arena, path),
                                             interval_below(search->arena, path)};
    enum err_code code = take_tree(search, path, 0);
    bool has_history = before != search->list.lives.taken_count || !path.size;
    buf_append(&search->list.intervals, bytes_of(intervals, sizeof intervals));
    for (size_t i = 0; i < ARRAY_COUNT(intervals) && !code; i++)
        code = erasure_list_find_copy(&search->list, intervals[i], &has_history);
    if (code || has_history)
        return code;
    return err_set(search->source.err, ERR_NOT_FOUND, "\"%.*s\" has no history", (int)path.size,
                   (const char *)path.data);
}

static enum err_code take_paths(struct search *search)
{
    const struct plan_paths *paths = &search->paths;
    enum err_code code = paths->count ? ERR_OK : take_everything(search);
    for (size_t i = 0; i < paths->count && !code; i++)
        code = take_path(search, paths->items[i].key);
    for (size_t i = 0; i < paths->count && !code; i++)
        note_original(search, paths->items[i].key, search->source.newest);
    return code ? code : take_copies(search);
}

/* ---- other places ---- */

static bool overlaps_paths(void *context, const struct history_scope *folder)
{
    const struct search *search = context;
    for (size_t i = 0; i < search->paths.count; i++)
        if (history_scope_contains(folder, search->paths.items[i].key))
            return true;
    return is_in_paths(search, folder->key);
}

/* Finds out whether pin has other content for key than the current one. */
static enum err_code compare_copy(struct search *search, kv_rev pin, struct bytes key, bool *ret)
{
    const struct history_source *source = &search->source;
    struct tree_side pinned, current;
    unsigned aspects = 0;
    arena_clear(source->arena);
    enum err_code code = tree_side_at(source, key, pin, false, &pinned);
    if (!code)
        code = tree_side_at(source, key, source->newest, false, &current);
    if (!code)
        code = compare_sides(source, key, &pinned, key, &current, &aspects);
    /* Other pieces may have bytes that were overwritten before the pin was made. */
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
        code = compare_copy(search, pin->revision, index_cursor_key(&copies), ret);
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
        bool is_old = false;
        for (size_t i = 0; i < count && !is_old && !code; i++)
            code = has_old_content(search, pin, &intervals[i], &is_old);
        if (is_old)
            ret->pins[ret->count++] = *pin;
    }
    return code;
}

/* ---- the whole ---- */

static enum err_code load_paths(const struct history_source *source,
                                const struct history_query *query, struct plan_paths *ret)
{
    if (query->edits.size || query->scope.kind == HISTORY_EVERYTHING)
        return plan_paths_load(source, query->edits, ret);
    *ret = (struct plan_paths){ARENA_NEW(source->arena, struct history_edit), 1};
    ret->items->key = query->scope.key;
    return ERR_OK;
}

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
    enum err_code code = load_paths(source, query, &search.paths);
    if (!code)
        code = take_paths(&search);
    if (!code)
        code = expand_all(&search);
    if (!code)
        code = erasure_list_add_copies(&search.list);
    if (!code)
        code = erasure_list_add_all_unused(&search.list);
    if (!code)
        code = erasure_output_add(&search.list, &search.revisions, overlaps_paths, &search);
    if (!code)
        code = find_pins(&search, source, ret);
    if (!code)
        code = finish(&search, ret);
    buf_release(&search.originals);
    buf_release(&search.revisions);
    hash_table_release(&search.marks);
    erasure_list_release(&search.list);
    arena_release(&scratch);
    return code;
}
