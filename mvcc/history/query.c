#include "mvcc/history/query.h"

#include "mvcc/history/compare.h"
#include "mvcc/history/effect.h"
#include "mvcc/history/erasure_plan.h"
#include "mvcc/history/erasure_search.h"
#include "mvcc/history/events.h"
#include "mvcc/history/feed.h"
#include "mvcc/history/pins.h"
#include "mvcc/history/published_moves.h"
#include "mvcc/history/runs.h"
#include "mvcc/history/source.h"
#include "mvcc/history/times.h"
#include "mvcc/history/undo.h"
#include "mvcc/index/names.h"
#include "mvcc/index/range.h"
#include "proto/base/check.h"
#include "proto/base/limits.h"
#include "proto/companion.h"
#include "proto/history_edit.h"

/* ---- a folder's entries ---- */

/* Answers HISTORY_LIST (proto/history.h): one page of the names in a folder at a revision or in a
 * pin. Each name is returned as a difference from an empty tree. */

static enum err_code add(const struct history_source *source, struct bytes key, kv_rev revision,
                         bool is_directory, struct history_result *ret)
{
    struct tree_side side;
    enum err_code code = tree_side_at(source, key, revision, is_directory, &side);
    /* A folder that exists only because keys are below it has no record, but is listed too. */
    side.state.exists = true;
    if (is_directory)
        side.state.meta.type = META_DIRECTORY;
    ret->differences[ret->count++] =
        (struct history_difference){key, is_directory, HISTORY_EXISTENCE, .after = side.state};
    return code;
}

static enum err_code add_all(const struct history_source *source, const struct kv_list *list,
                             kv_rev revision, struct history_result *ret)
{
    struct kv_list_result names = {0};
    struct buf path = {0};
    enum err_code code =
        revision == source->newest
            ? names_list(source->view, list, source->arena, &names, source->err)
            : names_list_at(source->view, list, revision, source->arena, &names, source->err);
    ret->more = names.more;
    /* A name can be both a file and a folder, and then has two differences. */
    ret->differences = ARENA_NEW_ARRAY(source->arena, struct history_difference, 2 * names.count);
    for (size_t i = 0; i < names.count && !code; i++) {
        const struct kv_name *name = &names.names[i];
        buf_assign(&path, list->directory);
        buf_append(&path, name->name);
        struct bytes key = arena_copy(source->arena, buf_bytes(&path));
        if (name->has_value || name->has_node)
            code = add(source, key, revision, false, ret);
        if (!code && name->is_directory)
            code = add(source, key, revision, true, ret);
    }
    buf_release(&path);
    return code;
}

static enum err_code folder_list(const struct history_source *source,
                                 const struct history_query *query, struct history_result *ret)
{
    kv_rev revision = query->revision ? query->revision : source->newest;
    struct history_pin pin;
    /* The folder itself. The root has an empty key, and always exists. */
    struct kv_name own = {.is_directory = true};
    enum err_code code = pins_check_source(source, &query->scope, revision, &pin);
    if (!code && query->scope.key.size)
        code = tree_name_at(source, query->scope.key, revision, &own);
    if (code)
        return code;
    if (!own.is_directory)
        return err_set(source->err, ERR_NOT_FOUND, "no such file or folder");
    struct buf directory = {0};
    buf_append(&directory, query->scope.key);
    if (query->scope.kind != HISTORY_EVERYTHING)
        buf_append_u8(&directory, '/');
    struct kv_list list = {.directory = buf_bytes(&directory),
                           .after = query->after,
                           .has_after = query->has_after,
                           .limit = query->limit ? query->limit : HISTORY_PAGE_MAX};
    code = add_all(source, &list, revision, ret);
    buf_release(&directory);
    return code;
}

/* ---- answers for many paths ---- */

/* The queries that have one answer for each of many paths: HISTORY_CONTENTS and HISTORY_LOCKS. They
 * save a command a round trip for each file. */

#define CONTENTS_SIZE_MAX (2 * (size_t)CLIENT_CHUNK_BYTES) /* the result ends after passing it */

static enum err_code read_content(const struct history_source *source, struct bytes key,
                                  kv_rev revision, struct bytes *ret)
{
    struct kv_range_result found;
    enum err_code code =
        pins_check_readable(source->view, revision, source->floor, source->newest, source->err);
    if (!code)
        code = range_read(source->view, &(struct kv_range){.key = key}, revision, source->arena,
                          &found, source->err);
    if (!code && found.count)
        *ret = found.items[0].value;
    return code == ERR_COMPACTED ? ERR_OK : code;
}

static enum err_code find_lock(const struct history_source *source, struct bytes key,
                               struct bytes *ret)
{
    struct tree_side file;
    struct kv_range_result found;
    enum err_code code = tree_side_at(source, key, source->newest, false, &file);
    if (code || !file.state.exists)
        return code;
    struct kv_range locks = kv_range_of_locks(file.state.meta.file_id, source->arena);
    locks.count_only = true;
    code = range_read(source->view, &locks, source->newest, source->arena, &found, source->err);
    if (!code && found.total)
        *ret = BYTES_LITERAL("locked");
    return code;
}

static enum err_code find_protection(const struct history_source *source, struct bytes key,
                                     struct bytes *ret)
{
    struct bytes stem = companion_stem(key);
    enum err_code code = find_lock(source, key, ret);
    return code || !stem.size ? code : find_lock(source, stem, ret);
}

static enum err_code answers_read(const struct history_source *source,
                                  const struct history_query *query, struct history_result *ret)
{
    bool wants_locks = query->kind == HISTORY_LOCKS;
    size_t limit = wants_locks ? HISTORY_PAGE_MAX : query->revision_count, size = 0;
    struct cursor paths = cursor_of(query->edits);
    struct history_edit path;
    enum err_code code = ERR_OK;
    ret->answers = ARENA_NEW_ARRAY(source->arena, struct bytes, limit);
    while (!code && ret->answer_count < limit && size <= CONTENTS_SIZE_MAX &&
           history_edit_next(&paths, &path)) {
        size_t index = ret->answer_count++;
        struct bytes *answer = &ret->answers[index];
        code = wants_locks ? find_protection(source, path.key, answer)
                           : read_content(source, path.key, query->revisions[index], answer);
        size += answer->size;
    }
    return paths.failed ? err_set(source->err, ERR_INVALID, "the paths are malformed") : code;
}

/* ---- queries ---- */

#define PAGE_BYTES_MAX ((size_t)4 * MIB)
#define PAGE_FIRST_CAPACITY 8
#define NOTE_STEPS_MAX 8 /* past more notes, a seek is cheaper */

static size_t limit_of(const struct history_query *query)
{
    return query->limit ? query->limit : HISTORY_PAGE_MAX;
}

/* ---- the log ---- */

/* Reads the notes of descending revisions, which is their order in column k. */
struct note_reader {
    const struct history_source *source;
    struct view_iterator *rows; /* NULL before the first note */
    kv_rev revision;            /* of the previous read */
    struct buf row, key;
};

static void note_reader_release(struct note_reader *reader)
{
    view_iterator_free(reader->rows);
    buf_release(&reader->row);
    buf_release(&reader->key);
}

/* Moves to the newest note up to revision. Returns false if there is none. */
static bool note_reader_move(struct note_reader *reader, kv_rev revision)
{
    bool is_near = reader->rows && reader->revision - revision <= NOTE_STEPS_MAX;
    reader->revision = revision;
    buf_clear(&reader->row);
    index_key_append(&reader->row, BYTES_LITERAL(KV_NOTE_KEY),
                     (struct revision){revision, REVISION_SUB_MAX});
    struct bytes row = buf_bytes(&reader->row);
    if (!reader->rows)
        reader->rows = view_iterator_new(reader->source->view);
    if (!is_near)
        view_iterator_seek(reader->rows, row);
    for (; view_iterator_valid(reader->rows); view_iterator_next(reader->rows)) {
        struct bytes found = view_iterator_key(reader->rows);
        if (bytes_compare(found, row) >= 0)
            return bytes_starts_with(found, bytes_of(row.data, row.size - REVISION_SIZE));
    }
    return false;
}

static enum err_code note_reader_read(struct note_reader *reader, struct history_point *point)
{
    const struct history_source *source = reader->source;
    if (!note_reader_move(reader, point->revision))
        return view_iterator_status(reader->rows, source->err);
    struct head head;
    struct bytes value;
    buf_clear(&reader->key);
    enum err_code code =
        index_key_decode(view_iterator_key(reader->rows), view_iterator_value(reader->rows),
                         &reader->key, &head, &value, source->err);
    if (code || head.mod.main != point->revision || head.is_tombstone)
        return code;
    if (!head.is_inline)
        return index_value(source->view, buf_bytes(&reader->key), &head, source->arena,
                           &point->note, source->err);
    point->note = arena_copy(source->arena, value);
    return ERR_OK;
}

enum err_code history_read_note(const struct history_source *source, struct history_point *point)
{
    struct note_reader reader = {.source = source};
    enum err_code code = note_reader_read(&reader, point);
    note_reader_release(&reader);
    return code;
}

static enum err_code add_published_move(const struct history_source *source, struct bytes key,
                                        struct history_point *point)
{
    struct arena arena = {0};
    struct published_moves moves;
    struct buf note = {0};
    enum err_code code = published_moves_load(source, point->revision, &arena, &moves);
    const struct published_file *file = code ? NULL : published_moves_find(&moves, key);
    if (file && file->partner) {
        struct note_rename rename = {.from = file->partner->key, .to = key};
        buf_append(&note, point->note);
        note_encode(&(struct note){.renames = &rename, .rename_count = 1}, &note);
        point->note = arena_copy(source->arena, buf_bytes(&note));
    }
    buf_release(&note);
    arena_release(&arena);
    return code;
}

/* Tries the oldest point, if that has created the first file at key. A name that had a file before
 * keeps its own history in the log. */
static enum err_code add_published_move_to_oldest(const struct history_source *source,
                                                  struct bytes key, struct history_result *ret)
{
    struct history_point *oldest = &ret->points[ret->count - 1];
    struct head head;
    enum err_code code = index_newest(source->view, key, oldest->revision, &head, source->err);
    if (code || head.is_tombstone || head.create_revision != oldest->revision)
        return code == ERR_NOT_FOUND ? ERR_OK : code;
    code = index_newest(source->view, key, oldest->revision - 1, &head, source->err);
    bool is_first =
        code == ERR_NOT_FOUND || (!code && head.is_tombstone && head.mod.main <= source->floor);
    return is_first ? add_published_move(source, key, oldest) : code;
}

static enum err_code run_log(const struct history_source *source, const struct history_query *query,
                             struct history_result *ret)
{
    kv_rev start = query->revision ? query->revision : source->newest;
    enum err_code code = range_check_revision(start, source->floor, source->newest, source->err);
    if (!code)
        code = history_find_changes(source, &query->scope, start, limit_of(query), ret);
    struct note_reader notes = {.source = source};
    for (size_t i = 0; i < ret->count && query->want_notes && !code; i++) {
        if (i > 0 && source->arena->taken > PAGE_BYTES_MAX) {
            ret->next = ret->points[i].revision;
            ret->count = i;
        } else {
            code = note_reader_read(&notes, &ret->points[i]);
        }
    }
    note_reader_release(&notes);
    if (!code && query->want_published_moves && query->scope.key.size && ret->count)
        code = add_published_move_to_oldest(source, query->scope.key, ret);
    CHECK(code || !ret->next || ret->next < start);
    return code ? code : effect_test_traits(source, query, ret);
}

/* ---- differences ---- */

struct page {
    struct tree_visitor visitor;
    struct arena *arena;
    size_t limit;
    struct history_result *result;
    size_t capacity; /* of result->differences */
};

/* Most pages have one or two differences, and the memory of a full one costs more than finding
 * them. */
static void page_grow(struct page *page)
{
    struct history_result *result = page->result;
    page->capacity = page->capacity ? page->limit + 1 : PAGE_FIRST_CAPACITY;
    struct history_difference *grown = arena_alloc(page->arena, page->capacity * sizeof *grown);
    if (result->count)
        memcpy(grown, result->differences, result->count * sizeof *grown);
    result->differences = grown;
}

/* A key that is both a file and a folder has two differences. They stay in one page, because the
 * next page begins after a key. So a page can have limit + 1 of them. */
static bool page_add(struct tree_visitor *visitor, const struct tree_pair *pair)
{
    struct page *page = container_of(visitor, struct page, visitor);
    struct history_result *result = page->result;
    if (!pair->aspects)
        return true;
    bool is_full =
        result->count >= page->limit || (result->count && page->arena->taken > PAGE_BYTES_MAX);
    result->more = is_full && !bytes_equal(result->differences[result->count - 1].key, pair->key);
    if (!result->more) {
        struct tree_pair copy = tree_pair_copy(pair, page->arena);
        if (result->count == page->capacity)
            page_grow(page);
        result->differences[result->count++] = tree_pair_difference(&copy);
    }
    return !result->more;
}

/* The next page begins after the last key of this one. */
static bool page_advances(const struct history_query *query, const struct history_result *result)
{
    return !result->more || !query->has_after ||
           bytes_compare(result->differences[result->count - 1].key, query->after) > 0;
}

static enum err_code add_digests(const struct history_source *source, kv_rev revision,
                                 struct history_result *ret)
{
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < ret->count && !code; i++) {
        struct history_difference *difference = &ret->differences[i];
        struct tree_side side;
        code = tree_side_at(source, difference->key, revision, difference->is_directory, &side);
        if (!code)
            code = tree_side_digest(source, difference->key, &side, &difference->digest);
    }
    return code;
}

static enum err_code run_diff(const struct history_source *source,
                              const struct history_query *query, struct history_result *ret)
{
    struct tree_comparison comparison = {.scope = query->scope,
                                         .before = query->revision,
                                         .after = query->other ? query->other : source->newest,
                                         .start_after = query->has_after ? &query->after : NULL};
    struct page page = {{page_add}, source->arena, limit_of(query), ret, 0};
    struct history_pin pin;
    enum err_code code = ERR_OK;
    if (comparison.before)
        code = pins_check_source(source, &query->scope, comparison.before, &pin);
    if (!code)
        code = pins_check_source(source, &query->scope, comparison.after, &pin);
    if (!code)
        code = compare_trees(source, &comparison, &page.visitor);
    CHECK(page_advances(query, ret));
    return code || !query->want_digests ? code : add_digests(source, comparison.after, ret);
}

static enum err_code run_effect(const struct history_source *source,
                                const struct history_query *query, struct history_result *ret)
{
    struct page page = {{page_add}, source->arena, limit_of(query), ret, 0};
    struct effect effect = {.revisions = query->revisions, .revision_count = query->revision_count};
    enum err_code code = effect_gather(source, &query->scope, SIZE_MAX, &effect, 1);
    ret->next = effect.next;
    for (size_t i = 0; i < effect.count && !code && !ret->more; i++) {
        const struct effect_key *key = &effect.keys[i];
        struct tree_comparison comparison = {.before = key->first - 1, .after = key->last};
        size_t added = ret->count;
        if (query->has_after && bytes_compare(key->key, query->after) <= 0)
            continue;
        code = compare_parts(source, &comparison, key->key, key->is_directory, &page.visitor);
        for (; added < ret->count; added++) {
            ret->differences[added].first = key->first;
            ret->differences[added].last = key->last;
        }
    }
    effect_release(&effect);
    CHECK(page_advances(query, ret));
    return code;
}

static enum err_code run_plan(const struct history_source *source,
                              const struct history_query *query, struct history_result *ret)
{
    bool is_undo = query->kind == HISTORY_UNDO_PLAN;
    struct history_change change = {.action = is_undo ? HISTORY_UNDO : HISTORY_RESTORE,
                                    .scope = query->scope,
                                    .revision = query->revision,
                                    .may_be_empty = query->may_be_empty,
                                    .edits = query->edits,
                                    .undone = query->undone,
                                    .skips_leases = true,
                                    .skips_erased = query->want_obstacles};
    struct history_plan plan;
    enum err_code code =
        is_undo ? undo_plan(source, &change, &plan) : plan_restore(source, &change, &plan);
    if (code)
        return code;
    size_t obstacle_count = is_undo || query->want_obstacles ? plan.obstacle_count : 0;
    ret->differences = ARENA_NEW_ARRAY(source->arena, struct history_difference,
                                       plan.move_count + plan.count + obstacle_count);
    for (size_t i = 0; i < plan.move_count; i++)
        ret->differences[ret->count++] = plan.moves[i];
    for (size_t i = 0; i < plan.count; i++)
        if (plan.steps[i]->pair.aspects)
            ret->differences[ret->count++] = tree_pair_difference(&plan.steps[i]->pair);
    for (size_t i = 0; i < obstacle_count; i++)
        ret->differences[ret->count++] = plan.obstacles[i];
    return ERR_OK;
}

static enum err_code run_pin_plan(const struct history_source *source,
                                  const struct history_query *query)
{
    struct history_change change = {.action = HISTORY_PIN,
                                    .scope = query->scope,
                                    .revision = query->revision ? query->revision : source->newest};
    struct history_plan plan;
    return plan_pin(source, &change, &plan);
}

enum err_code history_query_run(const struct history_source *source,
                                const struct history_query *query, struct history_result *ret)
{
    enum err_code code = history_query_validate(query, source->err);
    if (code)
        return code;
    *ret = (struct history_result){
        .floor = source->floor, .newest = source->newest, .floor_time = source->floor_time};
    switch (query->kind) {
    case HISTORY_TIMES:
        return history_find_times(source, query, ret);
    case HISTORY_LOG:
        return run_log(source, query, ret);
    case HISTORY_DIFF:
        return run_diff(source, query, ret);
    case HISTORY_PLAN:
    case HISTORY_UNDO_PLAN:
        return run_plan(source, query, ret);
    case HISTORY_PIN_PLAN:
        return run_pin_plan(source, query);
    case HISTORY_FEED:
        ret->feed = ARENA_NEW(source->arena, struct feed_page);
        return feed_read(source, query->feed, ret->feed);
    case HISTORY_EVENTS:
        return events_read(source, query->revision, query->other, ret);
    case HISTORY_LIST:
        return folder_list(source, query, ret);
    case HISTORY_EFFECT:
        return run_effect(source, query, ret);
    case HISTORY_EFFECTS:
        return runs_read(source, query, ret);
    case HISTORY_ERASE_PLAN:
    case HISTORY_ERASE_FOUND_PLAN:
        return erasure_plan_run(source, query, ret);
    case HISTORY_ERASE_SEARCH:
        return erasure_search_run(source, query, ret);
    case HISTORY_CONTENTS:
    case HISTORY_LOCKS:
        return answers_read(source, query, ret);
    case HISTORY_PINS:
        break;
    }
    return query->name.size ? pins_find_nearest(source, &query->scope, query->name, ret)
                            : pins_list(source, &query->scope, ret);
}
