#include "mvcc/history/effect.h"

#include <stdlib.h>

#include "mvcc/index/changes.h"
#include "mvcc/index/range.h"
#include "mvcc/index/system.h"
#include "proto/base/mem.h"

/* To skip more revisions than this, or the rest of a revision with more changes, a seek is cheaper
 * than steps. */
#define SKIPPED_MAX 16

/* A position in column r. */
struct reading {
    const struct history_source *source;
    struct change_cursor cursor;
    struct change_row row; /* the first that is not consumed; revision 0 before the first seek */
    struct arena scratch;  /* of row */
};

/* Reads the next change. At the end, the revision of row becomes INT64_MAX, which ends all loops.
 */
static enum err_code step(struct reading *reading)
{
    arena_clear(&reading->scratch);
    enum err_code code = change_cursor_next(&reading->cursor, &reading->scratch, &reading->row,
                                            reading->source->err);
    if (code == ERR_NOT_FOUND)
        reading->row.revision.main = INT64_MAX;
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

static enum err_code skip_to(struct reading *reading, kv_rev revision)
{
    enum err_code code = ERR_OK;
    struct revision from = {revision, 0}, position = reading->row.revision;
    if (!position.main || revision_compare(position, from) > 0 ||
        revision - position.main > SKIPPED_MAX || position.sub > SKIPPED_MAX) {
        change_cursor_release(&reading->cursor);
        change_cursor_init(&reading->cursor, reading->source->view, from);
        reading->row.revision.main = 0;
    }
    while (!code && reading->row.revision.main < revision)
        code = step(reading);
    return code;
}

/* Adds the changes that revision has made in scope. If they do not all fit, it adds none, and sets
 * effect->next. */
static enum err_code add_revision(struct reading *reading, const struct history_scope *scope,
                                  kv_rev revision, size_t seen_max, struct effect *effect)
{
    size_t count = effect->count;
    enum err_code code = skip_to(reading, revision);
    for (; !code && reading->row.revision.main == revision; code = step(reading)) {
        struct bytes key;
        bool is_in_scope = scope_is_changed_by(scope, reading->row.key, &key);
        if (effect->seen++ == seen_max || (is_in_scope && count == EFFECT_CHANGES_MAX)) {
            effect->next = revision;
            return ERR_OK;
        }
        if (!effect->deleted.size && reading->row.kind == CHANGE_DELETE &&
            !system_is_inside(reading->row.key))
            effect->deleted = arena_copy(&effect->arena, reading->row.key);
        if (!is_in_scope)
            continue;
        if (count == effect->capacity) {
            effect->capacity = count * 2 + 16;
            effect->keys = mem_xrealloc(effect->keys, effect->capacity * sizeof *effect->keys);
        }
        effect->keys[count++] = (struct effect_key){
            .key = arena_copy(&effect->arena, key),
            .is_directory = bytes_starts_with(reading->row.key, part_prefix(PART_DIRECTORY)),
            .first = revision,
            .last = revision};
    }
    effect->count = count;
    return code;
}

static int by_name(const struct effect_key *left, const struct effect_key *right)
{
    int order = bytes_compare(left->key, right->key);
    return order ? order : left->is_directory - right->is_directory;
}

static int by_name_and_revision(const void *one, const void *other)
{
    const struct effect_key *left = one, *right = other;
    int order = by_name(left, right);
    return order ? order : (left->first > right->first) - (left->first < right->first);
}

static void merge_equal_keys(struct effect *effect)
{
    size_t count = effect->count;
    if (count)
        qsort(effect->keys, count, sizeof *effect->keys, by_name_and_revision);
    effect->count = 0;
    for (size_t i = 0; i < count; i++) {
        if (effect->count && by_name(&effect->keys[effect->count - 1], &effect->keys[i]) == 0)
            effect->keys[effect->count - 1].last = effect->keys[i].last;
        else
            effect->keys[effect->count++] = effect->keys[i];
    }
}

static enum err_code gather(struct reading *reading, const struct history_scope *scope,
                            size_t seen_max, struct effect *effect)
{
    CHECK(effect->revision_count > 0);
    const struct history_source *source = reading->source;
    kv_rev first = effect->revisions[0], last = effect->revisions[effect->revision_count - 1];
    enum err_code code = range_check_revision(last, source->floor, source->newest, source->err);
    /* The keys will be compared with their state before first, so that must be readable too. */
    if (!code && first > 1)
        code = range_check_revision(first - 1, source->floor, source->newest, source->err);
    for (size_t i = 0; i < effect->revision_count && !code && !effect->next; i++)
        code = add_revision(reading, scope, effect->revisions[i], seen_max, effect);
    merge_equal_keys(effect);
    return code;
}

enum err_code effect_gather(const struct history_source *source, const struct history_scope *scope,
                            size_t seen_max, struct effect *effects, size_t count)
{
    struct reading reading = {.source = source};
    enum err_code code = ERR_OK;
    for (size_t i = count; i > 0 && !code; i--)
        code = gather(&reading, scope, seen_max, &effects[i - 1]);
    change_cursor_release(&reading.cursor);
    arena_release(&reading.scratch);
    return code;
}

void effect_release(struct effect *effect)
{
    free(effect->keys);
    arena_release(&effect->arena);
}

/* ---- traits ---- */

/* Removes from *absent the trait of the current change. A put whose version is not found may have
 * created its key, so it counts as a creation. */
static enum err_code test_change(struct reading *reading, unsigned *absent)
{
    const struct change_row *row = &reading->row;
    if (row->kind == CHANGE_DELETE) {
        *absent &= ~(unsigned)HISTORY_DELETES;
        return ERR_OK;
    }
    if (!(*absent & HISTORY_CREATES))
        return ERR_OK;
    struct head head;
    enum err_code code = index_get_exact(reading->source->view, row->key, row->revision,
                                         &reading->scratch, &head, NULL, reading->source->err);
    if (code || head.create_revision == row->revision.main)
        *absent &= ~(unsigned)HISTORY_CREATES;
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

/* Leaves absent_traits at 0, which claims nothing, if the revision has too many changes. */
static enum err_code test_revision(struct reading *reading, const struct history_query *query,
                                   struct history_point *point)
{
    unsigned absent = query->tested_traits & (HISTORY_CREATES | HISTORY_DELETES);
    enum err_code code = skip_to(reading, point->revision);
    for (size_t count = 0; !code && reading->row.revision.main == point->revision; count++) {
        struct bytes key;
        if (count == EFFECT_TESTED_MAX)
            return ERR_OK;
        if (scope_is_changed_by(&query->scope, reading->row.key, &key))
            code = test_change(reading, &absent);
        if (!code)
            code = step(reading);
    }
    point->absent_traits = absent;
    return code;
}

enum err_code effect_test_traits(const struct history_source *source,
                                 const struct history_query *query, struct history_result *result)
{
    if (!query->tested_traits || !result->count)
        return ERR_OK;
    struct reading reading = {.source = source};
    /* The points are sorted newest first, but the cursor only moves forward. */
    enum err_code code = ERR_OK;
    for (size_t i = result->count; i > 0 && !code; i--)
        code = test_revision(&reading, query, &result->points[i - 1]);
    change_cursor_release(&reading.cursor);
    arena_release(&reading.scratch);
    return code;
}
