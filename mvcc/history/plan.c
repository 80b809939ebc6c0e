/* A restore is planned in these stages:
 *
 *   1. Compare the current tree with the source, and make a step of each difference (gather_all).
 *   2. Keep the folders above keys that are skipped: they have a lease, or are erased.
 *   3. Decide for each file whether it is changed in place or created again. The names of a file
 *      with hard links are decided together, as a *group* (decide_groups).
 *   4. Drop the steps that change nothing, sort the others, and check the limits (finish).
 *
 * A pin compares the source with an empty tree, and skips stages 2 and 3. A publish takes its
 * steps from the client's edits (edits.h). In each pair, "before" is the current state, and "after"
 * the one to write. */
#include "mvcc/history/plan.h"

#include <inttypes.h>
#include <stdlib.h>

#include "mvcc/history/edits.h"
#include "mvcc/history/pins.h"
#include "mvcc/index/large.h"
#include "mvcc/index/pinned.h"
#include "mvcc/index/range.h"
#include "proto/erasure.h"
#include "proto/pieces.h"
#include "proto/level.h"

#define RECORD_SIZE_GUESS 96 /* without extended attributes */
#define KEY_PREFIX_GUESS 56  /* of a record in a pin */

/* ---- edits ---- */

static enum err_code count_edits(const struct history_source *source, struct bytes edits,
                                 size_t *ret)
{
    struct cursor cursor = cursor_of(edits);
    struct history_edit edit, previous = {0};
    for (*ret = 0; history_edit_next(&cursor, &edit); previous = edit)
        if ((*ret)++ && history_edit_compare(&previous, &edit) >= 0)
            return err_set(source->err, ERR_INVALID, "the edits are not in order");
    return cursor.failed ? err_set(source->err, ERR_INVALID, "the edits are malformed") : ERR_OK;
}

enum err_code plan_paths_load(const struct history_source *source, struct bytes edits,
                              struct plan_paths *ret)
{
    struct cursor cursor = cursor_of(edits);
    enum err_code code = count_edits(source, edits, &ret->count);
    if (code || !ret->count)
        return code;
    ret->items = ARENA_NEW_ARRAY(source->arena, struct history_edit, ret->count);
    for (size_t i = 0; i < ret->count; i++)
        CHECK(history_edit_next(&cursor, &ret->items[i]));
    return ERR_OK;
}

/* Returns the first path that is not before the given one, or NULL. */
static const struct history_edit *kept_seek(const struct plan_paths *kept, struct history_edit path)
{
    size_t low = 0, high = kept->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (history_edit_compare(&kept->items[middle], &path) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low < kept->count ? &kept->items[low] : NULL;
}

bool plan_paths_contain(const struct plan_paths *paths, struct bytes key, bool is_directory)
{
    struct history_edit path = {.key = key, .is_directory = is_directory};
    const struct history_edit *found = kept_seek(paths, path);
    return found && history_edit_compare(found, &path) == 0;
}

/* Returns true if pair would delete a folder above a kept path. */
static bool kept_needs(const struct plan_paths *kept, const struct tree_pair *pair)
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

/* ---- obstacles ---- */

void plan_add_obstacle(const struct history_source *source, struct history_plan *plan,
                       const struct tree_pair *pair, enum history_obstacle obstacle)
{
    if (plan->obstacle_count == plan->obstacle_capacity) {
        const struct history_difference *old = plan->obstacles;
        plan->obstacle_capacity = 2 * plan->obstacle_capacity + 8;
        plan->obstacles =
            ARENA_NEW_ARRAY(source->arena, struct history_difference, plan->obstacle_capacity);
        if (old)
            memcpy(plan->obstacles, old, plan->obstacle_count * sizeof *old);
    }
    struct tree_pair copy = tree_pair_copy(pair, source->arena);
    plan->obstacles[plan->obstacle_count] = tree_pair_difference(&copy);
    plan->obstacles[plan->obstacle_count++].obstacle = obstacle;
}

static int compare_paths(const struct history_difference *left,
                         const struct history_difference *right)
{
    int order = bytes_compare(left->key, right->key);
    return order ? order : left->is_directory - right->is_directory;
}

/* Overlaps come first, because they must not be dropped. */
static int by_path_and_obstacle(const void *left, const void *right)
{
    const struct history_difference *a = left, *b = right;
    int order = compare_paths(a, b);
    order = order ? order : history_is_overlap(b->obstacle) - history_is_overlap(a->obstacle);
    return order ? order : (int)a->obstacle - (int)b->obstacle;
}

void plan_sort_obstacles(struct history_plan *plan)
{
    struct history_difference *all = plan->obstacles;
    size_t kept = 0;
    if (plan->obstacle_count)
        qsort(all, plan->obstacle_count, sizeof *all, by_path_and_obstacle);
    for (size_t i = 0; i < plan->obstacle_count; i++)
        if (!kept || compare_paths(&all[kept - 1], &all[i]) != 0)
            all[kept++] = all[i];
    plan->obstacle_count = kept;
}

/* ---- keys with a lease ---- */

/* A pin's copies have no lease, so its marks supply has_lease. */
static enum err_code read_pinned_lease(const struct history_source *source, kv_rev revision,
                                       struct tree_pair *pair)
{
    struct index_cursor cursor;
    struct buf mark = {0};
    if (!kv_is_pin(revision) || !pair->after.has_value)
        return ERR_OK;
    buf_append(&mark, BYTES_LITERAL(PIN_LEASED_PREFIX));
    buf_append(&mark, pair->key);
    index_cursor_init(&cursor, source->view, buf_bytes(&mark), BYTES_EMPTY, revision);
    enum err_code code = index_cursor_next(&cursor, source->err);
    pair->after.state.has_lease = !code && cursor.found;
    index_cursor_release(&cursor);
    buf_release(&mark);
    return code;
}

/* ---- erased content ---- */

static enum err_code is_erased(const struct history_source *source, const struct tree_side *side,
                               bool *ret)
{
    *ret = false;
    return side->has_value && side->value.mod.main <= source->erased_floor
               ? large_is_erased(source->view, &side->value, ret, source->err)
               : ERR_OK;
}

/* Returns COMPACTED if step would write a value that is erased. */
static enum err_code check_content(const struct history_source *source,
                                   const struct plan_step *step)
{
    const struct tree_pair *pair = &step->pair;
    bool keeps_value = step->is_in_place && !(pair->aspects & HISTORY_CONTENT), is_lost = false;
    enum err_code code =
        step->has_data || keeps_value ? ERR_OK : is_erased(source, &pair->after, &is_lost);
    if (code || !is_lost)
        return code;
    return err_set_cause(source->err, ERR_COMPACTED, ERR_CAUSE_ERASED,
                         "the old content of \"%.*s\" was erased", (int)pair->key.size,
                         (const char *)pair->key.data);
}

/* ---- skipped keys ---- */

/* Drops the steps that would delete a folder above a skipped key. */
static void keep_folders_of_skipped(const struct history_source *source, struct history_plan *plan)
{
    struct plan_paths kept = {
        .items = ARENA_NEW_ARRAY(source->arena, struct history_edit, plan->obstacle_count)};
    size_t count = 0;
    for (size_t i = 0; i < plan->obstacle_count; i++)
        if (plan->obstacles[i].before.exists)
            kept.items[kept.count++].key = plan->obstacles[i].key;
    for (size_t i = 0; i < plan->count; i++)
        if (!kept_needs(&kept, &plan->steps[i]->pair))
            plan->steps[count++] = plan->steps[i];
    plan->count = count;
}

/* ---- gathering steps ---- */

struct gatherer {
    struct tree_visitor visitor;
    const struct history_source *source;
    const struct history_change *change;
    struct history_plan *plan;
    enum err_code code;     /* of the visitor */
    struct plan_paths kept; /* what a restore leaves as it is */
    struct buf steps;       /* of struct plan_step * */
    uint64_t differing;     /* of them, those that are written for certain */
    bool has_links;
};

bool plan_has_new_times(const struct history_source *source, const struct history_change *change)
{
    return change->has_new_times || change->action == HISTORY_UNDO ||
           (change->action == HISTORY_RESTORE && source->settings.level >= LEVEL_RESTORE_TIMES);
}

/* Returns false if the plan has too many steps. If the change sets new times anyway, a file that
 * differs only in its modification time needs no step. */
static bool add_step(struct gatherer *gatherer, const struct tree_pair *pair)
{
    struct arena *arena = gatherer->source->arena;
    bool has_new_times = plan_has_new_times(gatherer->source, gatherer->change);
    unsigned aspects = pair->aspects & ~(has_new_times ? HISTORY_MTIME : 0U);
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

static bool gather(struct tree_visitor *visitor, const struct tree_pair *visited)
{
    struct gatherer *gatherer = container_of(visitor, struct gatherer, visitor);
    const struct history_change *change = gatherer->change;
    struct tree_pair pair = *visited;
    if (plan_paths_contain(&gatherer->kept, pair.key, pair.is_directory) ||
        kept_needs(&gatherer->kept, &pair))
        return true;
    if (change->skips_leases &&
        (gatherer->code = read_pinned_lease(gatherer->source, change->revision, &pair)))
        return false;
    bool is_leased =
        change->skips_leases && change->action != HISTORY_PIN && tree_pair_has_lease(&pair);
    bool is_lost = false;
    if (change->skips_erased &&
        pair.aspects & (HISTORY_EXISTENCE | HISTORY_TYPE | HISTORY_CONTENT) &&
        (gatherer->code = is_erased(gatherer->source, &pair.after, &is_lost)))
        return false;
    if (!is_leased && !is_lost)
        return add_step(gatherer, &pair);
    plan_add_obstacle(gatherer->source, gatherer->plan, &pair,
                      is_leased ? HISTORY_HAS_LEASE : HISTORY_IS_ERASED);
    return true;
}

/* Adds the folders above the scope that do not exist in the state before. */
static enum err_code gather_parents(struct gatherer *gatherer,
                                    const struct tree_comparison *comparison)
{
    const struct history_source *source = gatherer->source;
    struct history_scope folder = comparison->scope;
    while ((folder = history_parent_of(folder.key)).kind != HISTORY_EVERYTHING) {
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
            code = tree_sides_at(source, comparison, folder.key, true, &pair);
        if (code)
            return code;
        if (pair.after.has_record)
            gather(&gatherer->visitor, &pair);
    }
    return ERR_OK;
}

enum err_code plan_too_many_keys(const struct history_source *source)
{
    return err_set_cause(source->err, ERR_TOO_WIDE, ERR_CAUSE_RENAME_KEYS,
                         "this would write more than %" PRIu64
                         " files and folders, the limit of the setting rename_keys",
                         source->settings.rename_keys_max);
}

/* Fills the steps of ret. Hard links are decided by all names of a file, also by those that are
 * equal. So if a restore meets one, it compares the trees again, and includes those names.
 * has_parents: the folders above the scope are added if they are missing. */
static enum err_code gather_all(const struct history_source *source,
                                const struct history_change *change,
                                struct tree_comparison comparison, bool has_parents,
                                struct plan_paths kept, struct history_plan *ret)
{
    struct gatherer gatherer = {
        .visitor = {gather}, .source = source, .change = change, .plan = ret, .kept = kept};
    enum err_code code = compare_trees(source, &comparison, &gatherer.visitor);
    bool fits = gatherer.differing <= source->settings.rename_keys_max;
    if (!code && !gatherer.code && fits && gatherer.has_links && comparison.before) {
        buf_clear(&gatherer.steps);
        gatherer.differing = ret->obstacle_count = 0;
        comparison.wants_links = true;
        code = compare_trees(source, &comparison, &gatherer.visitor);
    }
    code = code ? code : gatherer.code;
    if (!code)
        code = !fits         ? plan_too_many_keys(source)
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
static uint32_t group_size(const struct history_plan *plan, size_t first,
                           uint64_t (*group_of)(const struct tree_pair *))
{
    uint64_t group = group_of(&plan->steps[first]->pair);
    size_t end = first + 1;
    while (group && end < plan->count && group_of(&plan->steps[end]->pair) == group)
        end++;
    return (uint32_t)(end - first);
}

static void count_current_names(struct history_plan *plan)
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
    /* The file is changed in place only if the same names form one file now, and if the change
     * would not also reach a name that the plan does not have. */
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

static void decide_groups(struct history_plan *plan)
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
static void drop_equal(struct history_plan *plan)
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

/* The key counts twice: once for the value, and once for the record. */
uint64_t plan_path_bytes(struct bytes key, bool exists)
{
    return 2 * (key.size + KEY_PREFIX_GUESS) + (exists ? RECORD_SIZE_GUESS : 0);
}

/* Values above VALUE_INLINE_MAX are referenced, and cost nothing. */
static uint64_t step_bytes(const struct plan_step *step)
{
    const struct tree_side *after = &step->pair.after;
    uint64_t bytes = plan_path_bytes(step->pair.key, after->state.exists);
    if (!after->state.exists)
        return bytes;
    bytes += after->has_record ? after->record.size : 0;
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
    return code == ERR_COMPACTED ? ERR_OK
                                 : code; /* check_content has found that it is not needed */
}

enum err_code plan_check_bytes(const struct history_source *source, uint64_t bytes)
{
    if (bytes <= source->settings.rename_bytes_max)
        return ERR_OK;
    return err_set_cause(source->err, ERR_TOO_WIDE, ERR_CAUSE_RENAME_BYTES,
                         "this would write %" PRIu64 " bytes, more than the %" PRIu64
                         " of the setting rename_bytes",
                         bytes, source->settings.rename_bytes_max);
}

const struct plan_step *plan_find_step(const struct history_plan *plan, struct bytes key,
                                       bool is_directory)
{
    const struct plan_step step = {.pair = {.key = key, .is_directory = is_directory}};
    const struct plan_step *wanted = &step;
    struct plan_step **found =
        plan->count ? (struct plan_step **)bsearch((const void *)&wanted, (void *)plan->steps,
                                                   plan->count, sizeof(struct plan_step *), by_key)
                    : NULL;
    return found ? *found : NULL;
}

enum err_code plan_measure(const struct history_source *source, struct history_plan *plan)
{
    for (size_t i = 0; i < plan->count; i++) {
        enum err_code code = check_content(source, plan->steps[i]);
        if (!code)
            code = add_piece_bytes(source, plan->steps[i], &plan->bytes);
        if (code)
            return code;
        plan->bytes += step_bytes(plan->steps[i]);
        plan->creates |= plan->steps[i]->pair.after.state.exists;
    }
    return plan_check_bytes(source, plan->bytes);
}

static enum err_code finish(const struct history_source *source, struct history_plan *plan)
{
    qsort((void *)plan->steps, plan->count, sizeof(struct plan_step *), by_key);
    return plan->count > source->settings.rename_keys_max ? plan_too_many_keys(source)
                                                          : plan_measure(source, plan);
}

struct detector {
    struct tree_visitor visitor;
    struct plan_paths kept;
    bool skips_leases, has_difference;
};

static bool detect(struct tree_visitor *visitor, const struct tree_pair *pair)
{
    struct detector *detector = container_of(visitor, struct detector, visitor);
    struct history_difference found = tree_pair_difference(pair);
    detector->has_difference = pair->aspects != 0 &&
                               !(detector->skips_leases && history_ends_with_lease(&found)) &&
                               !plan_paths_contain(&detector->kept, pair->key, pair->is_directory);
    return !detector->has_difference;
}

static enum err_code check_unchanged(const struct history_source *source,
                                     const struct history_change *change, struct plan_paths kept)
{
    struct tree_comparison comparison = {
        .scope = change->scope, .before = change->unchanged_since, .after = source->newest};
    struct detector detector = {
        .visitor = {detect}, .kept = kept, .skips_leases = change->skips_leases};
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
    return check_unchanged(source, &change, (struct plan_paths){0});
}

/* Checks the source, and finds what it has at the key. The root of all keys always exists. */
static enum err_code begin(const struct history_source *source, const struct history_change *change,
                           struct kv_name *ret_name, struct history_plan *ret)
{
    *ret = (struct history_plan){0};
    *ret_name = (struct kv_name){.is_directory = true};
    enum err_code code = pins_check_source(source, &change->scope, change->revision, &ret->source);
    if (code || change->scope.kind == HISTORY_EVERYTHING)
        return code;
    return tree_name_at(source, change->scope.key, change->revision, ret_name);
}

enum err_code plan_restore(const struct history_source *source, const struct history_change *change,
                           struct history_plan *ret)
{
    struct tree_comparison comparison = {
        .scope = change->scope, .before = source->newest, .after = change->revision};
    struct kv_name name;
    struct plan_paths kept = {0};
    enum err_code code = begin(source, change, &name, ret);
    if (!code)
        code = plan_paths_load(source, change->edits, &kept);
    if (!code)
        code = check_unchanged(source, change, kept);
    if (code)
        return code;
    bool exists = name.has_value || name.has_node ||
                  (name.is_directory && change->scope.kind != HISTORY_FILE);
    if (!exists && !change->may_be_empty)
        return err_set(source->err, ERR_NOT_FOUND, "the path did not exist at that point");
    code = gather_all(source, change, comparison, exists, kept, ret);
    if (code)
        return code;
    keep_folders_of_skipped(source, ret);
    decide_groups(ret);
    drop_equal(ret);
    return finish(source, ret);
}

/* Missing folders above a published one need no record, but they must not hide a file. */
static enum err_code check_parents(const struct history_source *source, struct history_scope folder)
{
    while ((folder = history_parent_of(folder.key)).kind != HISTORY_EVERYTHING) {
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
                                  const struct history_change *change, struct bytes edits,
                                  struct history_plan *ret)
{
    struct cursor cursor;
    struct history_edit edit;
    size_t count;
    enum err_code code = count_edits(source, edits, &count);
    if (code)
        return code;
    if (count > source->settings.rename_keys_max)
        return plan_too_many_keys(source);
    ret->steps = ARENA_NEW_ARRAY(source->arena, struct plan_step *, count);
    for (cursor = cursor_of(edits); !code && history_edit_next(&cursor, &edit);) {
        struct plan_step *step = ARENA_NEW(source->arena, struct plan_step);
        code = edits_plan_step(source, &change->scope, &edit, step);
        if (!change->skips_leases || !tree_pair_has_lease(&step->pair))
            ret->steps[ret->count++] = step;
    }
    return code;
}

enum err_code plan_publish(const struct history_source *source, const struct history_change *change,
                           struct history_plan *ret)
{
    struct bytes edits;
    *ret = (struct history_plan){0};
    enum err_code code = check_unchanged(source, change, (struct plan_paths){0});
    if (!code)
        code = check_parents(source, change->scope);
    if (!code)
        code = edits_load(source, change, &edits);
    if (!code)
        code = gather_edits(source, change, edits, ret);
    return code ? code : finish(source, ret);
}

enum err_code plan_pin(const struct history_source *source, const struct history_change *change,
                       struct history_plan *ret)
{
    struct tree_comparison comparison = {.scope = change->scope, .after = change->revision};
    struct kv_name name;
    enum err_code code = begin(source, change, &name, ret);
    if (code)
        return code;
    bool exists = name.is_directory || !change->scope.key.size;
    if (!exists && (!change->may_be_empty || name.has_value || name.has_node))
        return err_set(source->err, ERR_NOT_FOUND, "no such folder existed at that point");
    code = gather_all(source, change, comparison, exists, (struct plan_paths){0}, ret);
    return code ? code : finish(source, ret);
}
