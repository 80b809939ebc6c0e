/* The hard links of an undo. A change in place is undone in place, so through all names that the
 * file has now. A name that was removed or replaced returns to its old file if that still has a
 * name, and otherwise forms a new file with the other names that return. */
#include <stdlib.h>

#include "mvcc/history/undo.h"
#include "mvcc/index/link_rows.h"

/* The steps that write the names of one file. */
struct group {
    struct plan_step **steps;
    uint32_t size;
};

static uint64_t file_of(const struct plan_step *step)
{
    return (step->is_in_place ? &step->pair.before : &step->pair.after)->state.meta.file_id;
}

static bool is_same_group(const struct plan_step *left, const struct plan_step *right)
{
    return left->is_in_place == right->is_in_place && file_of(left) == file_of(right);
}

/* Changes in place come first, because the others compare with their outcome. */
static int by_file(const void *left, const void *right)
{
    const struct plan_step *a = *(struct plan_step *const *)left;
    const struct plan_step *b = *(struct plan_step *const *)right;
    if (a->is_in_place != b->is_in_place)
        return b->is_in_place - a->is_in_place;
    if (file_of(a) != file_of(b))
        return file_of(a) < file_of(b) ? -1 : 1;
    return bytes_compare(a->pair.key, b->pair.key);
}

/* Reports an overlap unless step gives its name the state that key has in side. */
static enum err_code require_state(const struct history_source *source, struct history_plan *plan,
                                   const struct plan_step *step, struct bytes key,
                                   const struct tree_side *side)
{
    struct arena arena = {0};
    struct history_source scratch = *source;
    unsigned aspects = 0;
    scratch.arena = &arena;
    enum err_code code =
        compare_sides(&scratch, step->pair.key, &step->pair.after, key, side, &aspects);
    arena_release(&arena);
    if (!code && (aspects & ~(unsigned)(HISTORY_MTIME | HISTORY_LINKS)))
        plan_add_obstacle(source, plan, &step->pair, HISTORY_LINK_CHANGED);
    return code;
}

/* Finds a name of the file that the plan neither deletes nor replaces, and its state afterwards.
 * ret->state.exists is false if there is none. */
static enum err_code find_survivor(const struct history_source *source,
                                   const struct history_plan *plan, uint64_t file_id,
                                   struct bytes *ret_key, struct tree_side *ret)
{
    struct bytes *names;
    uint32_t count;
    *ret = (struct tree_side){0};
    enum err_code code =
        link_rows_list(source->view, file_id, source->arena, &names, &count, source->err);
    for (uint32_t i = 0; i < count && !code; i++) {
        const struct plan_step *step = plan_find_step(plan, names[i], false);
        if (step && !step->is_in_place)
            continue;
        if (step || !ret->state.exists)
            *ret_key = names[i];
        if (step) {
            *ret = step->pair.after;
            break;
        }
        if (!ret->state.exists)
            code = tree_side_at(source, names[i], source->newest, false, ret);
    }
    return code;
}

/* Returns true if the names cannot simply refer to their old values, which must be one row. */
static bool has_several_values(struct group group)
{
    const struct head *first = &group.steps[0]->pair.after.value;
    for (uint32_t i = 1; i < group.size; i++) {
        const struct head *value = &group.steps[i]->pair.after.value;
        if (value->is_inline != first->is_inline ||
            (!value->is_inline && revision_compare(value->place, first->place) != 0))
            return true;
    }
    return false;
}

/* Decides about names that are created again. They join their old file if it survives, and else
 * form a new one. All of them must get the same state, or it is an overlap. */
static enum err_code decide_returning(const struct history_source *source,
                                      struct history_plan *plan, struct group group)
{
    struct plan_step *first = group.steps[0];
    struct bytes key = BYTES_EMPTY;
    struct tree_side state;
    enum err_code code = find_survivor(source, plan, file_of(first), &key, &state);
    bool joins = state.state.exists;
    if (!joins) {
        key = first->pair.key;
        state = first->pair.after;
    }
    for (uint32_t i = 0; i < group.size && !code; i++) {
        struct plan_step *step = group.steps[i];
        step->joins_file = joins;
        step->link_count = group.size + joins;
        step->first_link = first->pair.key;
        if (joins || i > 0)
            code = require_state(source, plan, step, key, &state);
    }
    first->writes_links = joins || has_several_values(group);
    return code;
}

static enum err_code decide_in_place(const struct history_source *source, struct history_plan *plan,
                                     struct group group)
{
    struct plan_step *first = group.steps[0];
    enum err_code code = ERR_OK;
    first->writes_links =
        tree_side_has_links(&first->pair.before) && (first->pair.aspects & HISTORY_CONTENT);
    for (uint32_t i = 1; i < group.size && !code; i++) {
        group.steps[i]->is_implied = true;
        code = require_state(source, plan, group.steps[i], first->pair.key, &first->pair.after);
    }
    return code;
}

/* A file that a save has replaced keeps its inode number, as in a restore. */
static void prefer_in_place(struct plan_step *step)
{
    const struct tree_pair *pair = &step->pair;
    step->is_in_place |= step->link_count == 1 && pair->before.state.exists &&
                         !pair->before.state.meta.links && !(pair->aspects & HISTORY_TYPE);
}

enum err_code undo_decide_links(const struct history_source *source, struct history_plan *plan)
{
    struct plan_step **files = ARENA_NEW_ARRAY(source->arena, struct plan_step *, plan->count + 1);
    size_t count = 0;
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < plan->count; i++)
        if (!plan->steps[i]->pair.is_directory && plan->steps[i]->pair.after.state.exists)
            files[count++] = plan->steps[i];
    qsort((void *)files, count, sizeof(struct plan_step *), by_file);
    for (size_t first = 0, end = 0; first < count && !code; first = end) {
        while (end < count && is_same_group(files[first], files[end]))
            end++;
        struct group group = {&files[first], (uint32_t)(end - first)};
        code = files[first]->is_in_place ? decide_in_place(source, plan, group)
                                         : decide_returning(source, plan, group);
    }
    for (size_t i = 0; i < count; i++)
        prefer_in_place(files[i]);
    return code;
}
