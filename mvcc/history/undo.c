/* undo_plan works in these stages (undo.h has the rules):
 *
 *   1. List the *touches*: which of the revisions has changed which selected file or folder.
 *   2. Reverse the renames if possible (undo_moves.c), and drop the touches that this undoes.
 *   3. For each remaining path, merge base, result and current state into a step or an obstacle.
 *   4. Check that the steps fit the tree: deleted folders become empty, and created files have
 *      their parents and a free name.
 *   5. Decide about hard links (undo_links.c).
 *
 * Editors' swap files get special treatment: they are never brought back, cause no overlap, and are
 * deleted with their folder. */
#include "mvcc/history/undo.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "mvcc/history/query.h"
#include "mvcc/index/changes.h"
#include "mvcc/index/range.h"
#include "proto/base/limits.h"
#include "proto/revision_set.h"
#include "proto/temp_name.h"

/* Stored keys that the revisions may change, for each file of the setting rename_keys. A save under
 * a temporary name changes about ten. */
#define CHANGES_PER_FILE 32

#define ATTRIBUTES (HISTORY_MODE | HISTORY_OWNER | HISTORY_XATTRS)
#define WHOLE (HISTORY_EXISTENCE | HISTORY_TYPE | HISTORY_LINKS) /* never merged with others */

/* One revision's change of a file or folder. */
struct touch {
    struct bytes key;
    bool is_directory;
    kv_rev revision;
    bool is_of_rename; /* the note of the revision has a rename of selected names */
};

struct undo_planner {
    const struct history_source *source;
    struct history_source scratch; /* its arena is cleared for each path */
    struct history_scope scope;
    struct plan_paths paths;
    kv_rev first;       /* of all revisions */
    struct buf touches; /* of struct touch */
    struct buf renames; /* of struct undo_rename: those with both names selected */
    struct buf
        replaced; /* of struct bytes: files that return once the moves have freed their names */
    struct buf leftovers;  /* of struct plan_step *: they delete swap files with their folders */
    kv_rev noted, renamed; /* the last revision whose note was read, and that had a rename */
    uint64_t counts[2][2]; /* of steps, by is_directory and whether they delete */
    struct history_plan *plan;
};

/* ---- what the revisions have touched ---- */

/* Returns true if the undo covers a path: it is in the scope, or in undo->paths. An entry there
 * with is_directory selects only that folder, and any other entry the whole tree at its key. */
static bool is_selected(const struct undo_planner *undo, const struct touch *touch)
{
    if (history_scope_contains(&undo->scope, touch->key))
        return touch->is_directory ? undo->scope.kind != HISTORY_FILE : true;
    if (touch->is_directory && plan_paths_contain(&undo->paths, touch->key, true))
        return true;
    for (struct history_scope tree = {HISTORY_TREE, touch->key};
         undo->paths.count && tree.kind == HISTORY_TREE; tree = history_parent_of(tree.key))
        if (plan_paths_contain(&undo->paths, tree.key, false))
            return true;
    return false;
}

static bool is_tree_selected(const struct undo_planner *undo, struct bytes key)
{
    return is_selected(undo, &(struct touch){.key = key});
}

static enum err_code add_renames(struct undo_planner *undo, kv_rev revision)
{
    struct note note = {0};
    struct history_point point = {.revision = revision};
    enum err_code code = history_read_note(&undo->scratch, &point);
    undo->noted = revision;
    if (code || !note_decode(point.note, undo->scratch.arena, &note))
        return code;
    for (size_t i = 0; i < note.rename_count; i++) {
        struct undo_rename noted = {note.renames[i], revision};
        struct note_rename *rename = &noted.rename;
        if (rename->is_link || !is_tree_selected(undo, rename->from) ||
            !is_tree_selected(undo, rename->to))
            continue;
        rename->from = arena_copy(undo->source->arena, rename->from);
        rename->to = arena_copy(undo->source->arena, rename->to);
        buf_append(&undo->renames, bytes_of(&noted, sizeof noted));
        undo->renamed = revision;
    }
    return ERR_OK;
}

static enum err_code add_touch(struct undo_planner *undo, const struct change_row *row)
{
    struct touch touch = {.is_directory = bytes_starts_with(row->key, part_prefix(PART_DIRECTORY)),
                          .revision = row->revision.main};
    if (!scope_is_changed_by(&(struct history_scope){.kind = HISTORY_EVERYTHING}, row->key,
                             &touch.key) ||
        !is_selected(undo, &touch))
        return ERR_OK;
    enum err_code code = undo->noted == touch.revision ? ERR_OK : add_renames(undo, touch.revision);
    touch.is_of_rename = undo->renamed == touch.revision;
    touch.key = arena_copy(undo->source->arena, touch.key);
    buf_append(&undo->touches, bytes_of(&touch, sizeof touch));
    return code;
}

static enum err_code gather_run(struct undo_planner *undo, struct revision_run run, uint64_t *seen)
{
    const struct history_source *source = &undo->scratch;
    uint64_t limit = source->settings.rename_keys_max;
    struct change_cursor cursor;
    struct change_row row;
    enum err_code code;
    limit = limit > RENAME_KEYS_MAX_DEFAULT ? limit : RENAME_KEYS_MAX_DEFAULT;
    change_cursor_init(&cursor, source->view, (struct revision){run.first, 0});
    while (!(code = change_cursor_next(&cursor, source->arena, &row, source->err)) &&
           row.revision.main <= run.last && ++*seen / CHANGES_PER_FILE <= limit &&
           !(code = add_touch(undo, &row)))
        arena_clear(source->arena);
    change_cursor_release(&cursor);
    if (*seen / CHANGES_PER_FILE > limit)
        return err_set_cause(
            source->err, ERR_TOO_WIDE, ERR_CAUSE_RENAME_KEYS,
            "the command has made more changes than the setting rename_keys allows");
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

static int compare_paths(const struct touch *left, const struct touch *right)
{
    int order = bytes_compare(left->key, right->key);
    return order ? order : left->is_directory - right->is_directory;
}

static int by_path_and_revision(const void *left, const void *right)
{
    const struct touch *a = left, *b = right;
    int order = compare_paths(a, b);
    return order ? order : (a->revision > b->revision) - (a->revision < b->revision);
}

static enum err_code gather_touches(struct undo_planner *undo, struct bytes revisions)
{
    struct cursor set = cursor_of(revisions);
    struct revision_run run = {0};
    uint64_t seen = 0;
    enum err_code code = ERR_OK;
    while (!code && revision_set_next(&set, &run))
        code = gather_run(undo, run, &seen);
    if (!code && undo->touches.size)
        qsort(undo->touches.data, undo->touches.size / sizeof(struct touch), sizeof(struct touch),
              by_path_and_revision);
    return code;
}

/* ---- renames ---- */

/* Both names of each rename, and all folders above them. */
struct ends {
    struct buf names, folders; /* of struct bytes, sorted */
};

static void add_end(struct ends *ends, struct bytes key)
{
    buf_append(&ends->names, bytes_of(&key, sizeof key));
    for (key = history_parent_of(key).key; key.size; key = history_parent_of(key).key)
        buf_append(&ends->folders, bytes_of(&key, sizeof key));
}

static void sort_keys(struct buf *keys)
{
    if (keys->size)
        qsort(keys->data, keys->size / sizeof(struct bytes), sizeof(struct bytes),
              bytes_compare_items);
}

static bool has_key(const struct buf *keys, struct bytes key)
{
    return keys->size &&
           bsearch(&key, keys->data, keys->size / sizeof key, sizeof key, bytes_compare_items);
}

static bool is_moved(const struct ends *ends, struct bytes key)
{
    while (key.size && !has_key(&ends->names, key))
        key = history_parent_of(key).key;
    return key.size > 0;
}

/* Plans the reverse of the renames if that is possible, and then drops the touches that it undoes.
 */
static enum err_code plan_renames(struct undo_planner *undo)
{
    const struct undo_rename *renames = (const void *)undo->renames.data;
    struct touch *touches = (void *)undo->touches.data;
    size_t count = undo->renames.size / sizeof *renames, kept = 0;
    size_t touch_count = undo->touches.size / sizeof *touches;
    struct ends ends = {0};
    bool is_possible = count > 0;
    for (size_t i = 0; i < count; i++) {
        add_end(&ends, renames[i].rename.from);
        add_end(&ends, renames[i].rename.to);
    }
    sort_keys(&ends.names);
    sort_keys(&ends.folders);
    for (size_t i = 0; i < touch_count && is_possible; i++)
        is_possible = touches[i].is_of_rename ||
                      !(is_moved(&ends, touches[i].key) || has_key(&ends.folders, touches[i].key));
    enum err_code code = is_possible ? undo_plan_moves(undo->source, renames, count, undo->plan,
                                                       &undo->replaced, &is_possible)
                                     : ERR_OK;
    for (size_t i = 0; i < touch_count; i++)
        if (!is_possible || !is_moved(&ends, touches[i].key) ||
            has_key(&undo->replaced, touches[i].key))
            touches[kept++] = touches[i];
    undo->touches.size = kept * sizeof *touches;
    buf_release(&ends.names);
    buf_release(&ends.folders);
    return code;
}

/* ---- one file or folder ---- */

/* Returns true for an editor's swap file, unless the user has named it in the command. */
static bool is_swap_file(const struct undo_planner *undo, const struct tree_pair *pair)
{
    return !pair->is_directory && temp_name_is_swap(pair->key) &&
           !bytes_equal(pair->key, undo->scope.key) &&
           !plan_paths_contain(&undo->paths, pair->key, false);
}

struct states {
    struct touch path; /* with its last revision */
    struct tree_side base, result, current;
};

static enum err_code side_at(const struct undo_planner *undo, const struct touch *path,
                             kv_rev revision, struct tree_side *ret)
{
    return tree_side_at(&undo->scratch, path->key, revision, path->is_directory, ret);
}

/* Times and link counts are ignored: an undo does not restore the first, and the second follow from
 * other names. */
static enum err_code differ(const struct undo_planner *undo, struct bytes key,
                            const struct tree_side *left, const struct tree_side *right,
                            unsigned *ret)
{
    enum err_code code = compare_sides(&undo->scratch, key, left, key, right, ret);
    *ret &= ~(unsigned)(HISTORY_MTIME | HISTORY_LINKS);
    return code;
}

/* Returns HISTORY_LINKS if the name has left or joined a file with other names. */
static unsigned relinked(const struct tree_side *left, const struct tree_side *right)
{
    bool is_other_file = left->state.exists && right->state.exists &&
                         left->state.meta.file_id != right->state.meta.file_id;
    return is_other_file && (tree_side_has_links(left) || tree_side_has_links(right))
               ? HISTORY_LINKS
               : 0;
}

/* Finds whether a stored key of path has a version after path->revision, up to until. */
static enum err_code was_written(const struct undo_planner *undo, const struct touch *path,
                                 kv_rev until, bool *ret)
{
    const struct history_source *source = &undo->scratch;
    enum key_part end = path->is_directory ? PART_COUNT : PART_DIRECTORY;
    *ret = false;
    for (enum key_part part = path->is_directory ? PART_DIRECTORY : PART_VALUE;
         part < end && until > path->revision && !*ret; part++) {
        struct head head;
        enum err_code code = index_newest(source->view, part_key(part, path->key, source->arena),
                                          until, &head, source->err);
        if (code && code != ERR_NOT_FOUND)
            return code;
        *ret = !code && head.mod.main > path->revision;
    }
    return ERR_OK;
}

/* Finds whether others have changed the path between two of its touches. */
static enum err_code find_interruption(const struct undo_planner *undo, const struct touch *touches,
                                       size_t count, bool *ret)
{
    enum err_code code = ERR_OK;
    unsigned aspects = 0;
    for (size_t i = 0; i + 1 < count && !code && !aspects; i++) {
        struct tree_side left, right;
        kv_rev until = touches[i + 1].revision - 1;
        bool is_written;
        arena_clear(undo->scratch.arena);
        code = was_written(undo, &touches[i], until, &is_written);
        if (code || !is_written)
            continue;
        code = side_at(undo, &touches[i], touches[i].revision, &left);
        if (!code)
            code = side_at(undo, &touches[i], until, &right);
        if (!code)
            code = differ(undo, touches[i].key, &left, &right, &aspects);
    }
    *ret = aspects != 0;
    return code;
}

/* Reads the base, which is the state of path before first, the revision of its first touch, and the
 * current state. A folder without a record exists only through the keys below it, which earlier
 * revisions of the undo may have created or deleted. So it is read before all of the revisions. */
static enum err_code read_ends(const struct undo_planner *undo, kv_rev first, struct states *states)
{
    const struct touch *path = &states->path;
    struct tree_comparison ends = {.before = first - 1, .after = undo->source->newest};
    struct tree_pair pair = {0};
    struct tree_side earlier;
    enum err_code code = tree_sides_at(&undo->scratch, &ends, path->key, path->is_directory, &pair);
    states->base = pair.before;
    states->current = pair.after;
    if (code || !path->is_directory || states->base.has_record || first == undo->first)
        return code;
    code = side_at(undo, path, undo->first - 1, &earlier);
    if (!code && !earlier.has_record)
        states->base = earlier;
    return code;
}

static enum err_code read_states(const struct undo_planner *undo, kv_rev first,
                                 struct states *states)
{
    const struct touch *path = &states->path;
    enum err_code code = read_ends(undo, first, states);
    bool is_written = states->current.changed > path->revision;
    if (has_key(&undo->replaced, path->key)) {
        states->current = (struct tree_side){0};
        is_written = false;
    }
    states->result = states->current;
    return code || !is_written ? code : side_at(undo, path, path->revision, &states->result);
}

/* Widens aspects to the parts that are merged as a whole: the content, and the attributes. One of
 * WHOLE affects both. */
static unsigned parts_of(unsigned aspects)
{
    if (aspects & WHOLE)
        return WHOLE | HISTORY_CONTENT | ATTRIBUTES;
    return (aspects & HISTORY_CONTENT) | (aspects & ATTRIBUTES ? ATTRIBUTES : 0);
}

static bool grants_privileges(const struct meta *meta)
{
    bool grants = meta->has_mode && (meta->mode & (S_ISUID | S_ISGID));
    for (size_t i = 0; i < meta->xattr_count; i++)
        grants |= bytes_equal(meta->xattrs[i].name, XATTR_CAPABILITY);
    return grants;
}

/* Returns the base, except for the part that only others have changed. */
static struct tree_side merge(const struct states *states, unsigned kept)
{
    const struct tree_side *attributes = kept & ATTRIBUTES ? &states->current : &states->base;
    struct tree_side side = kept & HISTORY_CONTENT ? states->current : states->base;
    side.state.meta = attributes->state.meta;
    side.state.meta.file_id = states->base.state.meta.file_id;
    side.has_record = attributes->has_record;
    side.record = attributes->record;
    return side;
}

static enum err_code add_step(struct undo_planner *undo, const struct tree_pair *pair,
                              const struct states *states, kv_rev first)
{
    struct plan_step *step = ARENA_NEW(undo->source->arena, struct plan_step);
    const struct history_state *base = &states->base.state, *result = &states->result.state;
    *step = (struct plan_step){.pair = tree_pair_copy(pair, undo->source->arena),
                               .base_revision = first - 1};
    step->is_in_place = pair->before.state.exists && pair->after.state.exists &&
                        !(pair->aspects & HISTORY_TYPE) &&
                        (pair->is_directory || base->meta.file_id == result->meta.file_id);
    undo->plan->steps[undo->plan->count++] = step;
    uint64_t *count = &undo->counts[pair->is_directory][!pair->after.state.exists];
    return ++*count > undo->source->settings.rename_keys_max ? plan_too_many_keys(undo->source)
                                                             : ERR_OK;
}

/* Sets *ret_obstacle, or else pair->after and pair->aspects, which are 0 if nothing is to do. It
 * compares three sets of aspects:
 *
 *     own         from base to result: what the revisions have changed
 *     others      from result to current: what was changed since
 *     remaining   from current to base: what still differs
 *
 * The parts with own changes go back to the base. It is an overlap if others have changed such a
 * part too, unless it equals the base again. */
static enum err_code decide(const struct undo_planner *undo, const struct states *states,
                            struct tree_pair *pair, enum history_obstacle *ret_obstacle)
{
    unsigned own = 0, others = 0, remaining = 0;
    enum err_code code = differ(undo, pair->key, &states->base, &states->result, &own);
    if (!code)
        code = differ(undo, pair->key, &states->result, &states->current, &others);
    remaining = own;
    if (!code && others)
        code = differ(undo, pair->key, &states->current, &states->base, &remaining);
    if (relinked(&states->base, &states->result)) {
        own |= HISTORY_LINKS;
        remaining |= relinked(&states->current, &states->base);
    }
    pair->aspects = own && (others & WHOLE) ? remaining : remaining & parts_of(own);
    if (code || !pair->aspects)
        return code;
    unsigned kept = parts_of(others);
    pair->after = merge(states, kept);
    /* Nobody has made this combination of content and attributes, so it gets no privileges. */
    bool is_unsafe = kept && !pair->is_directory && grants_privileges(&pair->after.state.meta);
    if (tree_pair_has_lease(pair))
        *ret_obstacle = HISTORY_HAS_LEASE;
    else if ((kept & parts_of(pair->aspects)) || is_unsafe)
        *ret_obstacle = HISTORY_CHANGED_SINCE;
    return ERR_OK;
}

/* Finds whether a rename has taken away what the revisions created at the path. It then still
 * exists, under a name that is not theirs to change. */
static enum err_code was_moved_away(const struct undo_planner *undo, const struct states *states,
                                    bool *ret)
{
    const struct history_source *source = &undo->scratch;
    const struct touch *path = &states->path;
    struct head head;
    struct note note = {0};
    *ret = false;
    if (states->base.state.exists || !states->result.state.exists || states->current.state.exists)
        return ERR_OK;
    enum key_part part = path->is_directory         ? PART_DIRECTORY
                         : states->result.has_value ? PART_VALUE
                                                    : PART_RECORD;
    enum err_code code = index_newest(source->view, part_key(part, path->key, source->arena),
                                      source->newest, &head, source->err);
    if (code || head.mod.main <= path->revision)
        return code == ERR_NOT_FOUND ? ERR_OK : code;
    struct history_point end = {.revision = head.mod.main};
    code = history_read_note(source, &end);
    if (code || !note_decode(end.note, source->arena, &note))
        return code;
    for (size_t i = 0; i < note.rename_count && !*ret; i++) {
        const struct note_rename *rename = &note.renames[i];
        *ret =
            !rename->is_link && (history_is_within(path->key, rename->from) ||
                                 (rename->is_exchange && history_is_within(path->key, rename->to)));
    }
    return ERR_OK;
}

static enum err_code plan_path(struct undo_planner *undo, const struct touch *touches, size_t count)
{
    struct states states = {.path = touches[count - 1]};
    enum history_obstacle obstacle = HISTORY_NO_OBSTACLE;
    bool is_interrupted, is_moved = false;
    enum err_code code = find_interruption(undo, touches, count, &is_interrupted);
    arena_clear(undo->scratch.arena);
    if (!code)
        code = read_states(undo, touches[0].revision, &states);
    if (!code)
        code = was_moved_away(undo, &states, &is_moved);
    struct tree_pair pair = {.key = states.path.key,
                             .is_directory = states.path.is_directory,
                             .before = states.current,
                             .after = states.base};
    if (!code && is_interrupted)
        obstacle = tree_pair_has_lease(&pair) ? HISTORY_HAS_LEASE : HISTORY_CHANGED_BETWEEN;
    else if (is_moved)
        obstacle = HISTORY_CHANGED_SINCE;
    else if (!code)
        code = decide(undo, &states, &pair, &obstacle);
    bool revives = pair.after.state.exists && (pair.aspects & (WHOLE | HISTORY_CONTENT));
    if (is_swap_file(undo, &pair) && (revives || history_is_overlap(obstacle)))
        return code;
    if (!code && obstacle)
        plan_add_obstacle(undo->source, undo->plan, &pair, obstacle);
    return code || obstacle || !pair.aspects ? code
                                             : add_step(undo, &pair, &states, touches[0].revision);
}

static enum err_code plan_paths(struct undo_planner *undo)
{
    const struct touch *touches = (const void *)undo->touches.data;
    size_t count = undo->touches.size / sizeof *touches;
    enum err_code code = ERR_OK;
    undo->plan->steps = ARENA_NEW_ARRAY(undo->source->arena, struct plan_step *, count);
    for (size_t first = 0, end = 0; first < count && !code; first = end) {
        while (end < count && compare_paths(&touches[first], &touches[end]) == 0)
            end++;
        code = plan_path(undo, &touches[first], end - first);
    }
    return code;
}

/* ---- the tree around the steps ---- */

static bool deletes(const struct undo_planner *undo, struct bytes key, bool is_directory)
{
    const struct plan_step *step = plan_find_step(undo->plan, key, is_directory);
    return step && !step->pair.after.state.exists;
}

static void report(struct undo_planner *undo, struct bytes key, bool is_directory,
                   enum history_obstacle obstacle)
{
    plan_add_obstacle(undo->source, undo->plan,
                      &(struct tree_pair){.key = key, .is_directory = is_directory}, obstacle);
}

struct emptiness_check {
    struct tree_visitor visitor;
    struct undo_planner *undo;
    struct bytes folder;
    size_t found;
};

static void add_leftover(struct undo_planner *undo, const struct tree_pair *listed)
{
    struct plan_step *step = ARENA_NEW(undo->source->arena, struct plan_step);
    struct tree_pair pair = {
        .key = listed->key, .aspects = HISTORY_EXISTENCE, .before = listed->after};
    *step = (struct plan_step){.pair = tree_pair_copy(&pair, undo->source->arena)};
    buf_append(&undo->leftovers, bytes_of((void *)&step, sizeof(struct plan_step *)));
}

static int by_step_path(const void *left, const void *right)
{
    const struct tree_pair *a = &(*(struct plan_step *const *)left)->pair;
    const struct tree_pair *b = &(*(struct plan_step *const *)right)->pair;
    int order = compare_paths(&(struct touch){.key = a->key, .is_directory = a->is_directory},
                              &(struct touch){.key = b->key, .is_directory = b->is_directory});
    return order ? order : a->after.state.exists - b->after.state.exists;
}

/* Adds the deletions of swap files to the steps, in the order of keys. If such a file has a step
 * already, the deletion sorts first and replaces it. */
static void merge_leftovers(struct undo_planner *undo)
{
    struct history_plan *plan = undo->plan;
    size_t size = sizeof(struct plan_step *);
    if (!undo->leftovers.size)
        return;
    buf_append(&undo->leftovers, bytes_of((void *)plan->steps, plan->count * size));
    struct plan_step **all = (struct plan_step **)(void *)undo->leftovers.data;
    size_t count = undo->leftovers.size / size;
    qsort((void *)all, count, size, by_step_path);
    plan->steps = ARENA_NEW_ARRAY(undo->source->arena, struct plan_step *, count);
    plan->count = 0;
    for (size_t i = 0; i < count; i++)
        if (!i || all[i]->pair.is_directory || !bytes_equal(all[i]->pair.key, all[i - 1]->pair.key))
            plan->steps[plan->count++] = all[i];
}

static bool check_remainder(struct tree_visitor *visitor, const struct tree_pair *pair)
{
    struct emptiness_check *check = container_of(visitor, struct emptiness_check, visitor);
    if (!pair->after.state.exists || bytes_equal(pair->key, check->folder) ||
        deletes(check->undo, pair->key, pair->is_directory))
        return true;
    if (is_swap_file(check->undo, pair) && !tree_pair_has_lease(pair)) {
        add_leftover(check->undo, pair);
    } else {
        report(check->undo, pair->key, pair->is_directory, HISTORY_IN_THE_WAY);
        check->found++;
    }
    return check->found < HISTORY_PAGE_MAX;
}

/* Reports all that would stay below the folder at key as in the way, except for swap files. */
static enum err_code check_emptied(struct undo_planner *undo, struct bytes key)
{
    struct history_scope parent = history_parent_of(key);
    struct emptiness_check check = {{check_remainder}, undo, key, 0};
    struct tree_comparison listing = {.scope = {HISTORY_TREE, key}, .after = undo->source->newest};
    if (parent.kind == HISTORY_TREE && deletes(undo, parent.key, true))
        return ERR_OK; /* it is listed with its parent */
    return compare_trees(&undo->scratch, &listing, &check.visitor);
}

static bool has_kind(const struct kv_name *name, bool is_directory)
{
    return is_directory ? name->is_directory : name->has_value || name->has_node;
}

/* A file must not appear where a folder is now, or a folder where a file is, unless the key was
 * both before the command. */
static enum err_code check_kind(struct undo_planner *undo, struct bytes key, bool is_directory)
{
    struct kv_name name;
    struct tree_side folder = {0};
    enum err_code code = tree_name_at(&undo->scratch, key, undo->source->newest, &name);
    if (code || !has_kind(&name, !is_directory) || deletes(undo, key, !is_directory))
        return code;
    code = tree_name_at(&undo->scratch, key, undo->first - 1, &name);
    if (code || has_kind(&name, !is_directory))
        return code;
    if (!is_directory)
        code = tree_side_at(&undo->scratch, key, undo->source->newest, true, &folder);
    if (!code && !is_directory && !folder.has_record)
        return check_emptied(undo, key); /* it vanishes with its last key */
    report(undo, key, !is_directory, HISTORY_IN_THE_WAY);
    return code;
}

/* A missing folder is an overlap, unless it only existed through the keys below it. */
static enum err_code check_parents(struct undo_planner *undo, const struct plan_step *step)
{
    enum err_code code = ERR_OK;
    for (struct history_scope folder = history_parent_of(step->pair.key); folder.key.size && !code;
         folder = history_parent_of(folder.key)) {
        struct touch path = {.key = folder.key, .is_directory = true};
        struct tree_side now, then;
        const struct plan_step *own = plan_find_step(undo->plan, folder.key, true);
        if (own && own->pair.after.state.exists)
            break;
        code = side_at(undo, &path, undo->source->newest, &now);
        if (code || (now.state.exists && !own))
            break;
        code = side_at(undo, &path, step->base_revision, &then);
        if (!code && then.has_record)
            report(undo, folder.key, true, HISTORY_FOLDER_GONE);
        else if (!code)
            code = check_kind(undo, folder.key, true);
    }
    return code;
}

static enum err_code check_tree(struct undo_planner *undo)
{
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < undo->plan->count && !code; i++) {
        const struct plan_step *step = undo->plan->steps[i];
        const struct tree_pair *pair = &step->pair;
        arena_clear(undo->scratch.arena);
        if (pair->is_directory && !pair->after.state.exists)
            code = check_emptied(undo, pair->key);
        if (pair->before.state.exists)
            continue;
        code = check_kind(undo, pair->key, pair->is_directory);
        if (!code)
            code = check_parents(undo, step);
    }
    merge_leftovers(undo);
    return code;
}

/* ---- the whole plan ---- */

static enum err_code check_revisions(const struct history_source *source, struct revision_run all)
{
    if (all.last > source->newest)
        return err_set(source->err, ERR_FUTURE, "the revision is in the future");
    return range_check_revision(all.first - 1, source->floor, source->newest, source->err);
}

enum err_code undo_plan(const struct history_source *source, const struct history_change *change,
                        struct history_plan *ret)
{
    struct arena scratch = {0};
    struct undo_planner undo = {
        .source = source, .scratch = *source, .scope = change->scope, .plan = ret};
    struct revision_run all = revision_set_bounds(change->undone);
    struct view view = *source->view;
    struct view_iterator *spare;
    CHECK(all.first > 1); /* history_change_validate */
    view_keep_spare(&view, &spare);
    undo.scratch.view = &view;
    undo.first = all.first;
    undo.scratch.arena = &scratch;
    *ret = (struct history_plan){.source.source = all.last};
    enum err_code code = check_revisions(source, all);
    if (!code)
        code = plan_paths_load(source, change->edits, &undo.paths);
    if (!code)
        code = gather_touches(&undo, change->undone);
    if (!code)
        code = plan_renames(&undo);
    if (!code)
        code = plan_paths(&undo);
    if (!code)
        code = check_tree(&undo);
    if (!code)
        code = undo_decide_links(source, ret);
    buf_release(&undo.touches);
    buf_release(&undo.renames);
    buf_release(&undo.replaced);
    buf_release(&undo.leftovers);
    arena_release(&scratch);
    view_drop_spare(&view);
    plan_sort_obstacles(ret);
    return code ? code : plan_measure(source, ret);
}

enum err_code undo_check_overlaps(const struct history_plan *plan, struct err *err)
{
    for (size_t i = 0; i < plan->obstacle_count; i++) {
        const struct history_difference *found = &plan->obstacles[i];
        if (history_is_overlap(found->obstacle))
            return err_set(err, ERR_CONFLICT, "\"%.*s\" overlaps with a change by another command",
                           (int)found->key.size, (const char *)found->key.data);
    }
    return ERR_OK;
}
