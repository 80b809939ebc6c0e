/* Compares two revisions of a tree (compare.h). A name has up to three stored keys, its *parts*:
 * the value, the record with a file's attributes, and the record of a folder (proto/meta.h). They
 * are read at both revisions, the two *sides*, and condensed into what a user would see.
 *
 * compare_trees has two ways to find the names. If few changes lie between the revisions, it reads
 * only the keys that those have touched. Otherwise it walks all parts of both trees in step. */
#include "mvcc/history/compare.h"

#include <stdlib.h>

#include "mvcc/index/changes.h"
#include "mvcc/index/large.h"
#include "mvcc/index/names.h"
#include "proto/base/hash.h"
#include "proto/base/limits.h"

#define CHANGES_MAX 8192 /* between two revisions; above it, both trees are walked */

enum { BEFORE, AFTER, SIDE_COUNT };

/* The stored keys of one user's key at one revision. */
struct stored {
    struct {
        bool exists;
        struct head head;
        struct bytes bytes; /* of a value that is inline, and of a record */
    } parts[PART_COUNT];
    kv_rev changed; /* the highest revision of the parts that part_read has read, deleted or not */
};

struct tree_comparer {
    struct history_source source; /* its arena is cleared for each key */
    const struct tree_comparison *comparison;
    kv_rev revisions[SIDE_COUNT];
    struct tree_visitor *visitor;
    bool is_stopped;
};

/* ---- describing one side ---- */

static bool record_decode(const struct history_source *source, const struct stored *stored,
                          enum key_part part, struct tree_side *ret)
{
    ret->has_record = stored->parts[part].exists;
    ret->record = stored->parts[part].head;
    return ret->has_record &&
           meta_decode(stored->parts[part].bytes, source->arena, &ret->state.meta) == ERR_OK;
}

/* Condenses the value and the record of a file into a side. A record *counts* only for the life of
 * the key that it was written for, and its times only for one version (proto/meta.h). Otherwise the
 * defaults apply. FIFOs, sockets and devices (is_node) have only a record, and no value. */
static struct tree_side file_describe(const struct history_source *source, struct bytes key,
                                      const struct stored *stored)
{
    struct tree_side side = {.has_value = stored->parts[PART_VALUE].exists,
                             .value = stored->parts[PART_VALUE].head};
    struct meta *meta = &side.state.meta;
    bool counts = record_decode(source, stored, PART_RECORD, &side);
    bool is_node = counts && meta->type > META_SYMLINK && meta->type < META_DIRECTORY;
    const struct head *head = side.has_value ? &side.value : &side.record;
    if (side.has_value)
        counts = counts && meta_counts(meta, side.record.mod.main, head->create_revision);
    side.state.exists = side.has_value || is_node;
    if (!counts || !side.state.exists)
        *meta = (struct meta){0};
    if (!side.state.exists)
        return side;
    if (side.has_value && meta->type > META_SYMLINK)
        meta->type = META_FILE;
    bool times_count = counts && meta_times_count(meta, side.record.mod.main, head->mod.main);
    /* source->origin is the seed of file ids. It is unrelated to meta->origin, the revision that
     * wrote the value, which holds only while the times count. Its default is the mod revision. */
    meta_keep_identity(meta, source->origin, key, head->create_revision, head->create_time);
    meta_keep_times(meta, times_count, head->mod_time);
    if (!times_count || !meta->origin)
        meta->origin = head->mod.main;
    if (!times_count)
        meta->generation = 0;
    meta->for_create = meta->mtime_for = 0;
    side.state.size = side.has_value ? head->size : 0;
    side.state.has_lease = side.has_value && head->lease;
    side.state.is_erased = side.has_value && head->is_erased;
    side.state.erased_at = side.has_value ? head->erased_at : 0;
    return side;
}

static struct tree_side folder_describe(const struct history_source *source, struct bytes key,
                                        const struct stored *stored)
{
    struct tree_side side = {0};
    struct meta *meta = &side.state.meta;
    side.state.exists = record_decode(source, stored, PART_DIRECTORY, &side);
    if (!side.state.exists) {
        *meta = (struct meta){.type = META_DIRECTORY};
        meta->file_id = meta_file_id(source->origin, key, 0, NULL);
        return side;
    }
    meta->type = META_DIRECTORY;
    meta_keep_identity(meta, source->origin, key, side.record.create_revision,
                       side.record.create_time);
    if (!meta->mtime_for)
        meta->mtime_for = side.record.mod.main;
    return side;
}

/* ---- comparing two sides ---- */

/* Reads what is compared of a value: above FILE_SIZE_WHOLE only the list of its chunks. */
static enum err_code read_compared(const struct history_source *source, const struct stored *stored,
                                   struct bytes *ret)
{
    const struct head *head = &stored->parts[PART_VALUE].head;
    *ret = stored->parts[PART_VALUE].bytes;
    if (head->is_inline)
        return ERR_OK;
    if (!head->list_size)
        return index_stored(source->view, head, source->arena, ret, source->err);
    if (head->size > FILE_SIZE_WHOLE)
        return large_list(source->view, head, source->arena, ret, source->err);
    return large_read(source->view, head, head->size, source->arena, ret, source->err);
}

/* Values in the same row are equal without being read. Above FILE_SIZE_WHOLE, only lists of chunks
 * are compared, so equal content in other chunks counts as different. So does erased content. */
static enum err_code values_equal(const struct history_source *source,
                                  const struct stored stored[SIDE_COUNT], bool *ret)
{
    const struct head *left = &stored[BEFORE].parts[PART_VALUE].head,
                      *right = &stored[AFTER].parts[PART_VALUE].head;
    struct bytes values[SIDE_COUNT];
    *ret = left->size == right->size &&
           (left->size <= FILE_SIZE_WHOLE || !left->list_size == !right->list_size);
    if (!*ret || revision_compare(left->place, right->place) == 0)
        return ERR_OK;
    for (int side = BEFORE; side < SIDE_COUNT; side++) {
        enum err_code code = read_compared(source, &stored[side], &values[side]);
        *ret = false;
        if (code)
            return code == ERR_COMPACTED ? ERR_OK : code;
    }
    *ret = bytes_equal(values[BEFORE], values[AFTER]);
    return ERR_OK;
}

static enum err_code file_pair(const struct history_source *source, struct bytes key,
                               const struct stored stored[SIDE_COUNT], struct tree_pair *ret)
{
    bool is_equal = true;
    *ret = (struct tree_pair){.key = key,
                              .before = file_describe(source, key, &stored[BEFORE]),
                              .after = file_describe(source, key, &stored[AFTER])};
    enum err_code code = ret->before.has_value && ret->after.has_value
                             ? values_equal(source, stored, &is_equal)
                             : ERR_OK;
    ret->aspects = history_attribute_aspects(&ret->before.state, &ret->after.state) |
                   (is_equal ? 0 : HISTORY_CONTENT);
    return code;
}

enum err_code compare_sides(const struct history_source *source, struct bytes left_key,
                            const struct tree_side *left, struct bytes right_key,
                            const struct tree_side *right, unsigned *ret)
{
    const struct bytes keys[SIDE_COUNT] = {left_key, right_key};
    const struct tree_side *sides[SIDE_COUNT] = {left, right};
    struct stored stored[SIDE_COUNT] = {0};
    bool has_values = left->has_value && right->has_value, is_equal = true;
    enum err_code code = ERR_OK;
    for (int side = BEFORE; side < SIDE_COUNT && has_values && !code; side++) {
        const struct head *value = &sides[side]->value;
        stored[side].parts[PART_VALUE].head = *value;
        if (value->is_inline && left->value.size == right->value.size)
            code = index_value(source->view, keys[side], value, source->arena,
                               &stored[side].parts[PART_VALUE].bytes, source->err);
    }
    if (!code && has_values)
        code = values_equal(source, stored, &is_equal);
    *ret =
        history_attribute_aspects(&left->state, &right->state) | (is_equal ? 0 : HISTORY_CONTENT);
    return code;
}

enum err_code tree_side_digest(const struct history_source *source, struct bytes key,
                               const struct tree_side *side, uint64_t *ret)
{
    struct arena scratch = {0};
    struct history_source reader = *source;
    struct stored stored = {.parts[PART_VALUE].head = side->value};
    struct bytes content = BYTES_EMPTY;
    enum err_code code = ERR_OK;
    reader.arena = &scratch;
    if (side->has_value && side->value.is_inline)
        code = index_value(source->view, key, &side->value, &scratch, &content, source->err);
    else if (side->has_value)
        code = read_compared(&reader, &stored, &content);
    *ret = !code && content.size ? hash_bytes(0, content) : 0;
    arena_release(&scratch);
    return code;
}

enum err_code tree_name_at(const struct history_source *source, struct bytes key, kv_rev revision,
                           struct kv_name *ret)
{
    struct kv_lookup lookup = kv_lookup_of(key);
    enum err_code code = ERR_NOT_FOUND;
    if (revision == source->newest)
        code = names_lookup(source->view, &lookup, source->arena, ret, source->err);
    else if (revision)
        code = names_lookup_at(source->view, &lookup, revision, source->arena, ret, source->err);
    if (code)
        *ret = (struct kv_name){0};
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

/* A folder without a record exists while keys are below it. */
static enum err_code folder_pair(const struct history_source *source,
                                 const kv_rev revisions[SIDE_COUNT], struct bytes key,
                                 const struct stored stored[SIDE_COUNT], struct tree_pair *ret)
{
    *ret = (struct tree_pair){.key = key,
                              .is_directory = true,
                              .before = folder_describe(source, key, &stored[BEFORE]),
                              .after = folder_describe(source, key, &stored[AFTER])};
    struct history_state *states[SIDE_COUNT] = {&ret->before.state, &ret->after.state};
    enum err_code code = ERR_OK;
    for (int side = BEFORE; side < SIDE_COUNT && !code; side++) {
        struct kv_name name;
        if (states[side]->exists)
            continue;
        code = tree_name_at(source, key, revisions[side], &name);
        states[side]->exists = name.is_directory;
    }
    ret->aspects = history_attribute_aspects(&ret->before.state, &ret->after.state);
    return code;
}

static bool is_same_version(const struct stored stored[SIDE_COUNT], enum key_part part)
{
    return stored[BEFORE].parts[part].exists == stored[AFTER].parts[part].exists &&
           revision_compare(stored[BEFORE].parts[part].head.mod,
                            stored[AFTER].parts[part].head.mod) == 0;
}

static void visit(struct tree_comparer *comparer, const struct tree_pair *pair)
{
    comparer->is_stopped = !comparer->visitor->visit(comparer->visitor, pair);
}

static enum err_code compare_key(struct tree_comparer *comparer, struct bytes key,
                                 const struct stored stored[SIDE_COUNT])
{
    bool wants_links = comparer->comparison->wants_links;
    struct tree_pair pair;
    enum err_code code = ERR_OK;
    if (wants_links || !is_same_version(stored, PART_VALUE) ||
        !is_same_version(stored, PART_RECORD)) {
        code = file_pair(&comparer->source, key, stored, &pair);
        if (!code && (pair.aspects || (wants_links && tree_side_has_links(&pair.after))))
            visit(comparer, &pair);
    }
    if (code || comparer->is_stopped || is_same_version(stored, PART_DIRECTORY))
        return code;
    code = folder_pair(&comparer->source, comparer->revisions, key, stored, &pair);
    if (!code && (pair.aspects || pair.before.has_record != pair.after.has_record))
        visit(comparer, &pair);
    return code;
}

/* ---- reading single keys ---- */

static enum err_code part_take(const struct history_source *source, struct index_cursor *cursor,
                               enum key_part part, struct stored *ret)
{
    ret->parts[part].exists = true;
    ret->parts[part].head = cursor->head;
    if (part == PART_VALUE && !cursor->head.is_inline)
        return ERR_OK;
    return index_cursor_value(cursor, source->arena, &ret->parts[part].bytes, source->err);
}

static enum err_code part_read(const struct history_source *source, struct bytes key,
                               enum key_part part, const kv_rev revisions[SIDE_COUNT],
                               struct stored ret[SIDE_COUNT])
{
    /* The versions of a key are adjacent, newest first. So one seek can serve both sides. */
    bool goes_back = revisions[BEFORE] <= revisions[AFTER] && !kv_is_pin(revisions[AFTER]);
    struct index_cursor cursor = {0};
    enum err_code code = ERR_OK;
    for (int side = AFTER; side >= (revisions[BEFORE] ? BEFORE : AFTER) && !code; side--) {
        if (side == BEFORE && goes_back) {
            code = index_cursor_go_back(&cursor, revisions[side], source->err);
        } else {
            index_cursor_release(&cursor);
            index_cursor_init(&cursor, source->view, part_key(part, key, source->arena),
                              BYTES_EMPTY, revisions[side]);
            code = index_cursor_next(&cursor, source->err);
        }
        if (index_cursor_changed(&cursor) > ret[side].changed)
            ret[side].changed = index_cursor_changed(&cursor);
        if (!code && cursor.found)
            code = part_take(source, &cursor, part, &ret[side]);
    }
    index_cursor_release(&cursor);
    return code;
}

/* Reads the two parts of a file, or the one of a folder. */
static enum err_code parts_read(const struct history_source *source, struct bytes key,
                                bool is_directory, const kv_rev revisions[SIDE_COUNT],
                                struct stored ret[SIDE_COUNT])
{
    enum err_code code = ERR_OK;
    for (enum key_part part = PART_VALUE; part < PART_COUNT && !code; part++)
        if ((part == PART_DIRECTORY) == is_directory)
            code = part_read(source, key, part, revisions, ret);
    return code;
}

enum err_code tree_sides_at(const struct history_source *source,
                            const struct tree_comparison *comparison, struct bytes key,
                            bool is_directory, struct tree_pair *ret)
{
    const kv_rev revisions[SIDE_COUNT] = {comparison->before, comparison->after};
    struct stored stored[SIDE_COUNT] = {0};
    enum err_code code = parts_read(source, key, is_directory, revisions, stored);
    if (!code && is_directory) {
        code = folder_pair(source, revisions, key, stored, ret);
    } else {
        ret->before = file_describe(source, key, &stored[BEFORE]);
        ret->after = file_describe(source, key, &stored[AFTER]);
    }
    ret->before.changed = stored[BEFORE].changed;
    ret->after.changed = stored[AFTER].changed;
    return code;
}

enum err_code tree_side_at(const struct history_source *source, struct bytes key, kv_rev revision,
                           bool is_directory, struct tree_side *ret)
{
    struct tree_pair pair = {0};
    enum err_code code = tree_sides_at(source, &(struct tree_comparison){.after = revision}, key,
                                       is_directory, &pair);
    *ret = pair.after;
    return code;
}

enum err_code compare_parts(const struct history_source *source,
                            const struct tree_comparison *comparison, struct bytes key,
                            bool is_directory, struct tree_visitor *visitor)
{
    struct arena scratch = {0};
    struct tree_comparer comparer = {.source = *source,
                                     .comparison = comparison,
                                     .revisions = {comparison->before, comparison->after},
                                     .visitor = visitor};
    struct stored stored[SIDE_COUNT] = {0};
    comparer.source.arena = &scratch;
    enum err_code code =
        parts_read(&comparer.source, key, is_directory, comparer.revisions, stored);
    if (!code)
        code = compare_key(&comparer, key, stored);
    arena_release(&scratch);
    return code;
}

/* ---- comparing the keys that changed ---- */

struct candidates {
    struct arena arena;
    struct bytes *keys;
    size_t count;
};

/* Gathers the keys of the scope that changed between the revisions. ret->keys stays NULL if the
 * trees must be walked instead:
 *   - one side is the empty tree (revision 0), so every key differs;
 *   - one side is a pin, whose number is above all revisions and has no place among the changes;
 *   - there are too many revisions, or too many changes in them;
 *   - wants_links also asks for files that have not changed;
 *   - the scope is one file, for which the walk reads only that file's keys. */
static enum err_code candidates_gather(const struct tree_comparer *comparer, struct candidates *ret)
{
    const struct tree_comparison *comparison = comparer->comparison;
    kv_rev low = comparison->before < comparison->after ? comparison->before : comparison->after;
    kv_rev high = comparison->before < comparison->after ? comparison->after : comparison->before;
    if (!low || kv_is_pin(high) || high - low > CHANGES_MAX || comparison->wants_links ||
        comparison->scope.kind == HISTORY_FILE)
        return ERR_OK;
    struct bytes *keys = arena_alloc(&ret->arena, CHANGES_MAX * sizeof *keys);
    struct change_cursor cursor;
    struct change_row row;
    enum err_code code;
    size_t seen = 0;
    change_cursor_init(&cursor, comparer->source.view, (struct revision){low + 1, 0});
    while (!(code = change_cursor_next(&cursor, &ret->arena, &row, comparer->source.err)) &&
           row.revision.main <= high && ++seen <= CHANGES_MAX)
        ret->count += scope_is_changed_by(&comparison->scope, row.key, &keys[ret->count]);
    change_cursor_release(&cursor);
    if (seen <= CHANGES_MAX)
        ret->keys = keys;
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

static enum err_code candidates_compare(struct tree_comparer *comparer,
                                        struct candidates *candidates)
{
    const struct bytes *last = comparer->comparison->start_after;
    enum err_code code = ERR_OK;
    qsort(candidates->keys, candidates->count, sizeof *candidates->keys, bytes_compare_items);
    for (size_t i = 0; i < candidates->count && !code && !comparer->is_stopped; i++) {
        struct stored stored[SIDE_COUNT] = {0};
        if (last && bytes_compare(candidates->keys[i], *last) <= 0)
            continue;
        last = &candidates->keys[i];
        arena_clear(comparer->source.arena);
        for (enum key_part part = PART_VALUE; part < PART_COUNT && !code; part++)
            code = part_read(&comparer->source, *last, part, comparer->revisions, stored);
        if (!code)
            code = compare_key(comparer, *last, stored);
    }
    return code;
}

/* ---- walking both trees ---- */

struct part_walk {
    struct index_cursor cursor;
    int side;
    enum key_part part;
    struct bytes resume;
};

static struct bytes walk_key(const struct part_walk *walk)
{
    return bytes_skip(index_cursor_key(&walk->cursor), part_prefix(walk->part).size);
}

/* Moves to the next key of the scope, and skips the one run of other keys that its interval can
 * contain (struct scope_interval). */
static enum err_code walk_next(const struct tree_comparer *comparer, struct part_walk *walk)
{
    enum err_code code = index_cursor_next(&walk->cursor, comparer->source.err);
    if (code || !walk->cursor.found ||
        history_scope_contains(&comparer->comparison->scope, walk_key(walk)))
        return code;
    index_cursor_skip_to(&walk->cursor, walk->resume);
    return index_cursor_next(&walk->cursor, comparer->source.err);
}

static enum err_code walk_begin(const struct tree_comparer *comparer, struct arena *arena,
                                struct part_walk *walk)
{
    const struct tree_comparison *comparison = comparer->comparison;
    struct scope_interval interval = scope_interval(&comparison->scope, walk->part, arena);
    walk->resume = interval.resume;
    index_cursor_init(&walk->cursor, comparer->source.view, interval.first, interval.end,
                      comparer->revisions[walk->side]);
    if (comparison->start_after &&
        bytes_compare(*comparison->start_after, comparison->scope.key) >= 0) {
        struct buf first = {0};
        buf_append(&first, part_key(walk->part, *comparison->start_after, arena));
        buf_append_u8(&first, 0);
        index_cursor_skip_to(&walk->cursor, buf_bytes(&first));
        buf_release(&first);
    }
    return walk_next(comparer, walk);
}

static const struct part_walk *first_walk(const struct part_walk *walks, size_t count)
{
    const struct part_walk *first = NULL;
    for (size_t i = 0; i < count; i++)
        if (walks[i].cursor.found &&
            (!first || bytes_compare(walk_key(&walks[i]), walk_key(first)) < 0))
            first = &walks[i];
    return first;
}

static enum err_code walks_compare(struct tree_comparer *comparer, struct part_walk *walks,
                                   size_t count)
{
    const struct part_walk *first;
    enum err_code code = ERR_OK;
    while (!code && !comparer->is_stopped && (first = first_walk(walks, count))) {
        struct stored stored[SIDE_COUNT] = {0};
        arena_clear(comparer->source.arena);
        struct bytes key = arena_copy(comparer->source.arena, walk_key(first));
        for (struct part_walk *walk = walks; walk < walks + count && !code; walk++) {
            if (!walk->cursor.found || !bytes_equal(walk_key(walk), key))
                continue;
            code = part_take(&comparer->source, &walk->cursor, walk->part, &stored[walk->side]);
            if (!code)
                code = walk_next(comparer, walk);
        }
        if (!code)
            code = compare_key(comparer, key, stored);
    }
    return code;
}

static enum err_code compare_by_walking(struct tree_comparer *comparer)
{
    struct part_walk walks[SIDE_COUNT * PART_COUNT];
    struct arena arena = {0};
    size_t count = 0;
    enum err_code code = ERR_OK;
    for (int side = comparer->revisions[BEFORE] ? BEFORE : AFTER; side < SIDE_COUNT; side++) {
        for (enum key_part part = PART_VALUE;
             part < scope_part_count(&comparer->comparison->scope) && !code; part++) {
            walks[count] = (struct part_walk){.side = side, .part = part};
            code = walk_begin(comparer, &arena, &walks[count++]);
        }
    }
    if (!code)
        code = walks_compare(comparer, walks, count);
    for (size_t i = 0; i < count; i++)
        index_cursor_release(&walks[i].cursor);
    arena_release(&arena);
    return code;
}

enum err_code compare_trees(const struct history_source *source,
                            const struct tree_comparison *comparison, struct tree_visitor *visitor)
{
    struct arena scratch = {0};
    struct candidates candidates = {0};
    struct tree_comparer comparer = {.source = *source,
                                     .comparison = comparison,
                                     .revisions = {comparison->before, comparison->after},
                                     .visitor = visitor};
    comparer.source.arena = &scratch;
    enum err_code code = candidates_gather(&comparer, &candidates);
    if (!code)
        code = candidates.keys ? candidates_compare(&comparer, &candidates)
                               : compare_by_walking(&comparer);
    arena_release(&candidates.arena);
    arena_release(&scratch);
    return code;
}

static void xattrs_copy(struct meta *meta, struct arena *arena)
{
    const struct meta_xattr *from = meta->xattrs;
    meta->xattrs = ARENA_NEW_ARRAY(arena, struct meta_xattr, meta->xattr_count);
    for (size_t i = 0; i < meta->xattr_count; i++)
        meta->xattrs[i] =
            (struct meta_xattr){arena_copy(arena, from[i].name), arena_copy(arena, from[i].value)};
}

struct tree_pair tree_pair_copy(const struct tree_pair *pair, struct arena *arena)
{
    struct tree_pair copy = *pair;
    copy.key = arena_copy(arena, pair->key);
    xattrs_copy(&copy.before.state.meta, arena);
    xattrs_copy(&copy.after.state.meta, arena);
    return copy;
}
