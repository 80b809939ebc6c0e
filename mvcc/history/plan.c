#include "mvcc/history/plan.h"

#include <inttypes.h>
#include <stdlib.h>

#include "mvcc/history/edits.h"
#include "mvcc/history/pins.h"
#include "mvcc/index/large.h"
#include "mvcc/index/range.h"
#include "proto/pieces.h"

#define RECORD_SIZE_GUESS 96 /* without extended attributes */
#define KEY_PREFIX_GUESS 56  /* of a record in a pin */

/* ---- edits ---- */

static enum err_code count_edits(const struct history_source *source, struct bytes edits,
                                 size_t *ret)
{
    struct cursor cursor = cursor_of(edits);
    struct history_edit edit, previous;
    for (*ret = 0; history_edit_next(&cursor, &edit); previous = edit)
        if ((*ret)++ && history_edit_compare(&previous, &edit) >= 0)
            return err_set(source->err, ERR_INVALID, "the edits are not in order");
    return cursor.failed ? err_set(source->err, ERR_INVALID, "the edits are malformed") : ERR_OK;
}

/* The paths that a restore leaves as they are. */
struct kept {
    struct history_edit *paths; /* sorted */
    size_t count;
};

static enum err_code kept_load(const struct history_source *source,
                               const struct history_change *change, struct kept *ret)
{
    struct cursor cursor = cursor_of(change->edits);
    enum err_code code = count_edits(source, change->edits, &ret->count);
    if (code || !ret->count)
        return code;
    ret->paths = ARENA_NEW_ARRAY(source->arena, struct history_edit, ret->count);
    for (size_t i = 0; i < ret->count; i++)
        CHECK(history_edit_next(&cursor, &ret->paths[i]));
    return ERR_OK;
}

/* Returns the first path that is not before the given one, or NULL. */
static const struct history_edit *kept_seek(const struct kept *kept, struct history_edit path)
{
    size_t low = 0, high = kept->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (history_edit_compare(&kept->paths[middle], &path) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low < kept->count ? &kept->paths[low] : NULL;
}

static bool kept_contains(const struct kept *kept, const struct tree_pair *pair)
{
    struct history_edit path = {.key = pair->key, .is_directory = pair->is_directory};
    const struct history_edit *found = kept_seek(kept, path);
    return found && history_edit_compare(found, &path) == 0;
}

/* Returns true if pair would delete a folder above a kept path. */
static bool kept_needs(const struct kept *kept, const struct tree_pair *pair)
{
    struct buf below = {0};
    if (!kept->count || !pair->is_directory || pair->after.state.exists)
        return false;
    buf_append(&below, pair->key);
    buf_append_u8(&below, '/');
    const struct history_edit *found =
        kept_seek(kept, (struct history_edit){.key = buf_bytes(&below)});
    bool is_needed = found && bytes_starts_with(found->key, buf_bytes(&below));
    buf_release(&below);
    return is_needed;
}

/* ---- gathering steps ---- */

struct gatherer {
    struct tree_visitor visitor;
    const struct history_source *source;
    struct kept kept;
    struct buf steps;   /* of struct plan_step * */
    uint64_t differing; /* of them, those that are written for certain */
    bool has_links;
    unsigned ignored_aspects;
};

static bool gather(struct tree_visitor *visitor, const struct tree_pair *pair)
{
    struct gatherer *gatherer = container_of(visitor, struct gatherer, visitor);
    struct arena *arena = gatherer->source->arena;
    if (kept_contains(&gatherer->kept, pair) || kept_needs(&gatherer->kept, pair))
        return true;
    unsigned aspects = pair->aspects & ~gatherer->ignored_aspects;
    bool has_links = tree_side_has_links(&pair->before) || tree_side_has_links(&pair->after);
    if (pair->aspects && !aspects && !has_links)
        return true;
    struct plan_step *step = ARENA_NEW(arena, struct plan_step);
    step->pair = tree_pair_copy(pair, arena);
    step->pair.aspects = aspects;
    step->current_names = 1;
    buf_append(&gatherer->steps, bytes_of(&step, sizeof(struct plan_step *)));
    gatherer->has_links |= has_links;
    gatherer->differing += (aspects & ~(unsigned)HISTORY_LINKS) != 0;
    return gatherer->differing <= gatherer->source->settings.rename_keys_max;
}

/* Adds the folders above the scope that do not exist in the state before. */
static enum err_code gather_parents(struct gatherer *gatherer,
                                    const struct tree_comparison *comparison)
{
    const struct history_source *source = gatherer->source;
    struct history_scope folder = comparison->scope;
    while ((folder = history_scope_of_directory(kv_lookup_of(folder.key).directory)).kind !=
           HISTORY_EVERYTHING) {
        struct kv_name now, then;
        struct tree_pair pair;
        enum err_code code = tree_name_at(source, folder.key, comparison->before, &now);
        if (code || now.is_directory)
            return code;
        code = tree_name_at(source, folder.key, comparison->after, &then);
        if (!code && (now.has_node || now.has_value) && !then.has_node && !then.has_value)
            code = err_set(source->err, ERR_EXISTS,
                           "a folder above this path is now a file: restore that folder instead");
        if (!code)
            code = compare_folder(source, comparison, folder.key, &pair);
        if (code)
            return code;
        if (pair.after.has_record)
            gather(&gatherer->visitor, &pair);
    }
    return ERR_OK;
}

static enum err_code too_many_keys(const struct history_source *source)
{
    return err_set(source->err, ERR_TOO_WIDE,
                   "this would write more than %" PRIu64
                   " files and folders, the limit of the setting rename_keys",
                   source->settings.rename_keys_max);
}

/* Hard links are decided by all names of a file, so a restore that meets one looks again. */
static enum err_code gather_all(const struct history_source *source,
                                struct tree_comparison comparison, bool has_parents,
                                struct kept kept, unsigned ignored_aspects, struct plan *ret)
{
    struct gatherer gatherer = {
        .visitor = {gather}, .source = source, .kept = kept, .ignored_aspects = ignored_aspects};
    enum err_code code = compare_trees(source, &comparison, &gatherer.visitor);
    bool fits = gatherer.differing <= source->settings.rename_keys_max;
    if (!code && fits && gatherer.has_links && comparison.before) {
        buf_clear(&gatherer.steps);
        gatherer.differing = 0;
        comparison.wants_links = true;
        code = compare_trees(source, &comparison, &gatherer.visitor);
    }
    if (!code)
        code = !fits         ? too_many_keys(source)
               : has_parents ? gather_parents(&gatherer, &comparison)
                             : ERR_OK;
    ret->count = gatherer.steps.size / sizeof(struct plan_step *);
    ret->steps = ARENA_NEW_ARRAY(source->arena, struct plan_step *, ret->count);
    if (ret->count)
        memcpy((void *)ret->steps, gatherer.steps.data, gatherer.steps.size);
    buf_release(&gatherer.steps);
    return code;
}

/* ---- hard links ---- */

static const struct tree_pair *pair_at(const void *element)
{
    return &(*(struct plan_step *const *)element)->pair;
}

static int by_key(const void *left, const void *right)
{
    int order = bytes_compare(pair_at(left)->key, pair_at(right)->key);
    return order ? order : pair_at(left)->is_directory - pair_at(right)->is_directory;
}

/* Both return the file id that the names of one file share, or 0. */
static uint64_t current_group(const struct tree_pair *pair)
{
    return tree_side_has_links(&pair->before) && pair->after.state.exists
               ? pair->before.state.meta.file_id
               : 0;
}

static uint64_t source_group(const struct tree_pair *pair)
{
    return tree_side_has_links(&pair->after) ? pair->after.state.meta.file_id : 0;
}

static int by_current_group(const void *left, const void *right)
{
    uint64_t a = current_group(pair_at(left)), b = current_group(pair_at(right));
    return a < b ? -1 : a > b;
}

static int by_source_group(const void *left, const void *right)
{
    uint64_t a = source_group(pair_at(left)), b = source_group(pair_at(right));
    return a == b ? by_key(left, right) : a < b ? -1 : 1;
}

/* Returns the number of steps from first on that are in one group. */
static uint32_t group_size(const struct plan *plan, size_t first,
                           uint64_t (*group_of)(const struct tree_pair *))
{
    uint64_t group = group_of(&plan->steps[first]->pair);
    size_t end = first + 1;
    while (group && end < plan->count && group_of(&plan->steps[end]->pair) == group)
        end++;
    return (uint32_t)(end - first);
}

static void count_current_names(struct plan *plan)
{
    qsort((void *)plan->steps, plan->count, sizeof(struct plan_step *), by_current_group);
    for (size_t first = 0; first < plan->count;) {
        uint32_t size = group_size(plan, first, current_group);
        for (uint32_t i = 0; i < size; i++)
            plan->steps[first++]->current_names = size;
    }
}

/* Decides about the names that one file has in the source. Names outside the scope, and those that
 * are deleted, do not keep a file from being equal. */
static void decide_group(struct plan_step **steps, uint32_t size)
{
    const struct tree_side *current = &steps[0]->pair.before;
    bool is_same_file = true;
    unsigned aspects = 0;
    for (uint32_t i = 0; i < size; i++) {
        aspects |= steps[i]->pair.aspects & ~(unsigned)HISTORY_LINKS;
        is_same_file &= steps[i]->current_names == size &&
                        current_group(&steps[i]->pair) == current_group(&steps[0]->pair);
    }
    bool has_other_names = current->state.meta.links > size;
    bool is_in_place = is_same_file && !(aspects & (HISTORY_EXISTENCE | HISTORY_TYPE)) &&
                       (!aspects || !has_other_names);
    for (uint32_t i = 0; i < size; i++) {
        struct tree_pair *pair = &steps[i]->pair;
        steps[i]->is_in_place = is_in_place;
        steps[i]->link_count = size;
        steps[i]->first_link = steps[0]->pair.key;
        if (is_in_place)
            pair->aspects &= ~(unsigned)HISTORY_LINKS;
        else if (!pair->aspects)
            pair->aspects = HISTORY_LINKS;
    }
}

static void decide_groups(struct plan *plan)
{
    count_current_names(plan);
    qsort((void *)plan->steps, plan->count, sizeof(struct plan_step *), by_source_group);
    for (size_t first = 0; first < plan->count;) {
        uint32_t size = group_size(plan, first, source_group);
        decide_group(&plan->steps[first], size);
        first += size;
    }
}

/* ---- the whole plan ---- */

/* A folder that is equal but lacks its record gets it only along with other changes, which may
 * delete the last key that keeps it. */
static void drop_equal(struct plan *plan)
{
    size_t kept = 0, differing = 0;
    for (size_t i = 0; i < plan->count; i++) {
        const struct tree_pair *pair = &plan->steps[i]->pair;
        differing += pair->aspects != 0;
        if (pair->aspects || (pair->is_directory && pair->after.has_record))
            plan->steps[kept++] = plan->steps[i];
    }
    plan->count = differing ? kept : 0;
}

/* Values above VALUE_INLINE_MAX are referenced, and cost nothing. */
static uint64_t step_bytes(const struct plan_step *step)
{
    const struct tree_side *after = &step->pair.after;
    uint64_t bytes = 2 * (step->pair.key.size + KEY_PREFIX_GUESS);
    if (!after->state.exists)
        return bytes;
    bytes += RECORD_SIZE_GUESS + (after->has_record ? after->record.size : 0);
    if (step->has_data)
        bytes += step->data.size;
    else if (after->has_value && after->value.is_inline)
        bytes += after->value.size;
    return bytes;
}

/* Adds the keys that the chunks of a large file may need again, with the base of a patched list. */
static enum err_code add_piece_bytes(const struct history_source *source,
                                     const struct plan_step *step, uint64_t *sum)
{
    const struct tree_side *after = &step->pair.after;
    struct arena arena = {0};
    struct bytes list = step->data;
    if (!after->state.exists || !after->value.list_size)
        return ERR_OK;
    enum err_code code = ERR_OK;
    if (!step->has_data)
        code = large_list(source->view, &after->value, &arena, &list, source->err);
    *sum += (list.size / PIECE_EXTENT_SIZE_MIN + 1) * PIECE_KEY_SIZE;
    arena_release(&arena);
    return code;
}

enum err_code plan_check_bytes(const struct history_source *source, uint64_t bytes)
{
    if (bytes <= source->settings.rename_bytes_max)
        return ERR_OK;
    return err_set(source->err, ERR_TOO_WIDE,
                   "this would write %" PRIu64 " bytes, more than the %" PRIu64
                   " of the setting rename_bytes",
                   bytes, source->settings.rename_bytes_max);
}

static enum err_code finish(const struct history_source *source, struct plan *plan)
{
    qsort((void *)plan->steps, plan->count, sizeof(struct plan_step *), by_key);
    for (size_t i = 0; i < plan->count; i++) {
        enum err_code code = add_piece_bytes(source, plan->steps[i], &plan->bytes);
        if (code)
            return code;
        plan->bytes += step_bytes(plan->steps[i]);
        plan->creates |= plan->steps[i]->pair.after.state.exists;
    }
    if (plan->count > source->settings.rename_keys_max)
        return too_many_keys(source);
    return plan_check_bytes(source, plan->bytes);
}

struct detector {
    struct tree_visitor visitor;
    struct kept kept;
    bool has_difference;
};

static bool detect(struct tree_visitor *visitor, const struct tree_pair *pair)
{
    struct detector *detector = container_of(visitor, struct detector, visitor);
    detector->has_difference = pair->aspects != 0 && !kept_contains(&detector->kept, pair);
    return !detector->has_difference;
}

static enum err_code check_unchanged(const struct history_source *source,
                                     const struct history_change *change, struct kept kept)
{
    struct tree_comparison comparison = {
        .scope = change->scope, .before = change->unchanged_since, .after = source->newest};
    struct detector detector = {.visitor = {detect}, .kept = kept};
    if (!comparison.before)
        return ERR_OK;
    if (comparison.before > source->newest)
        return err_set(source->err, ERR_FUTURE, "the revision is in the future");
    enum err_code code =
        range_check_revision(comparison.before, source->floor, source->newest, source->err);
    if (!code)
        code = compare_trees(source, &comparison, &detector.visitor);
    if (code || !detector.has_difference)
        return code;
    return err_set(source->err, ERR_CONFLICT, "the folder has changed since revision %" PRId64,
                   comparison.before);
}

enum err_code plan_check_unchanged(const struct history_source *source, struct history_scope scope,
                                   kv_rev since)
{
    struct history_change change = {.scope = scope, .unchanged_since = since};
    return check_unchanged(source, &change, (struct kept){0});
}

/* Checks the source, and finds what it has at the key. The root of all keys always exists. */
static enum err_code begin(const struct history_source *source, const struct history_change *change,
                           struct kv_name *ret_name, struct plan *ret)
{
    *ret = (struct plan){0};
    *ret_name = (struct kv_name){.is_directory = true};
    enum err_code code = pins_check_source(source, &change->scope, change->revision, &ret->source);
    if (code || change->scope.kind == HISTORY_EVERYTHING)
        return code;
    return tree_name_at(source, change->scope.key, change->revision, ret_name);
}

enum err_code plan_restore(const struct history_source *source, const struct history_change *change,
                           struct plan *ret)
{
    struct tree_comparison comparison = {
        .scope = change->scope, .before = source->newest, .after = change->revision};
    struct kv_name name;
    struct kept kept = {0};
    enum err_code code = begin(source, change, &name, ret);
    if (!code)
        code = kept_load(source, change, &kept);
    if (!code)
        code = check_unchanged(source, change, kept);
    if (code)
        return code;
    bool exists = name.has_value || name.has_node ||
                  (name.is_directory && change->scope.kind != HISTORY_FILE);
    if (!exists && !change->may_be_empty)
        return err_set(source->err, ERR_NOT_FOUND, "the path did not exist at that point");
    code = gather_all(source, comparison, exists, kept, change->has_new_times ? HISTORY_MTIME : 0,
                      ret);
    if (code)
        return code;
    decide_groups(ret);
    drop_equal(ret);
    return finish(source, ret);
}

/* Missing folders above a published one need no record, but they must not hide a file. */
static enum err_code check_parents(const struct history_source *source, struct history_scope folder)
{
    while ((folder = history_scope_of_directory(kv_lookup_of(folder.key).directory)).kind !=
           HISTORY_EVERYTHING) {
        struct kv_name name;
        enum err_code code = tree_name_at(source, folder.key, source->newest, &name);
        if (code || name.is_directory)
            return code;
        if (name.has_node || name.has_value)
            return err_set(source->err, ERR_EXISTS, "\"%.*s\" is not a folder",
                           (int)folder.key.size, (const char *)folder.key.data);
    }
    return ERR_OK;
}

static enum err_code gather_edits(const struct history_source *source,
                                  const struct history_scope *scope, struct bytes edits,
                                  struct plan *ret)
{
    struct cursor cursor;
    struct history_edit edit;
    size_t count;
    enum err_code code = count_edits(source, edits, &count);
    if (code)
        return code;
    if (count > source->settings.rename_keys_max)
        return too_many_keys(source);
    ret->steps = ARENA_NEW_ARRAY(source->arena, struct plan_step *, count);
    for (cursor = cursor_of(edits); !code && history_edit_next(&cursor, &edit); ret->count++) {
        ret->steps[ret->count] = ARENA_NEW(source->arena, struct plan_step);
        code = edits_plan_step(source, scope, &edit, ret->steps[ret->count]);
    }
    return code;
}

enum err_code plan_publish(const struct history_source *source, const struct history_change *change,
                           struct plan *ret)
{
    struct bytes edits;
    *ret = (struct plan){0};
    enum err_code code = plan_check_unchanged(source, change->scope, change->unchanged_since);
    if (!code)
        code = check_parents(source, change->scope);
    if (!code)
        code = edits_load(source, change, &edits);
    if (!code)
        code = gather_edits(source, &change->scope, edits, ret);
    return code ? code : finish(source, ret);
}

enum err_code plan_pin(const struct history_source *source, const struct history_change *change,
                       struct plan *ret)
{
    struct tree_comparison comparison = {.scope = change->scope, .after = change->revision};
    struct kv_name name;
    enum err_code code = begin(source, change, &name, ret);
    if (!code && !name.is_directory && change->scope.key.size)
        code = err_set(source->err, ERR_NOT_FOUND, "no such folder existed at that point");
    if (!code)
        code = gather_all(source, comparison, true, (struct kept){0}, 0, ret);
    return code ? code : finish(source, ret);
}
