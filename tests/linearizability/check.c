#include "tests/linearizability/check.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"

#define STATES_MAX UINT64_C(20000000)   /* of one group's search; 160 MiB at eight bytes each, half full */
#define WORLDS_MAX 200000               /* that names.c holds at once */
#define WRONG_LINES_MAX 20              /* that are told; the others are counted */

void verdict_wrong(struct verdict *verdict, const struct history *history,
                   const struct operation *operation, const char *what)
{
    verdict->violations++;
    if (verdict->violations > WRONG_LINES_MAX)
        return;
    buf_append_format(&verdict->text, "%s: ", what);
    if (operation)
        operation_print(history, operation, &verdict->text);
    buf_append_u8(&verdict->text, '\n');
}

/* ---- which names belong together ---- */

static uint32_t root_of(uint32_t *parents, uint32_t path)
{
    while (parents[path] != path)
        path = parents[path] = parents[parents[path]];
    return path;
}

static void join(uint32_t *parents, uint32_t one, uint32_t other)
{
    parents[root_of(parents, one)] = root_of(parents, other);
}

/* Joins the path with the folder that it is in, if the history has that. */
static void join_folder(const struct history *history, uint32_t *parents, uint32_t path)
{
    const char *text = history->paths[path], *end = strrchr(text, '/');
    for (uint32_t i = 0; i < history->path_count && end; i++)
        if (strlen(history->paths[i]) == (size_t)(end - text) &&
            !memcmp(history->paths[i], text, (size_t)(end - text)))
            join(parents, path, i);
}

static uint32_t *join_names(const struct history *history)
{
    uint32_t *parents = mem_xalloc((history->path_count + 1) * sizeof *parents);
    for (uint32_t i = 0; i < history->path_count; i++)
        parents[i] = i;
    for (uint32_t i = 0; i < history->path_count; i++)
        join_folder(history, parents, i);
    for (size_t i = 0; i < history->count; i++) {
        const struct operation *operation = &history->operations[i];
        if (is_rename(operation->kind))
            join(parents, operation->path, operation->to);
    }
    return parents;
}

struct group {
    uint32_t *operations;
    size_t count, capacity;
    bool is_changed;            /* by more than appends */
    bool is_of_names;
    uint32_t names;
};

static void group_add(struct group *group, uint32_t number, const struct operation *operation)
{
    if (group->count == group->capacity) {
        group->capacity = group->capacity ? 2 * group->capacity : 64;
        group->operations = mem_xrealloc(group->operations, group->capacity * sizeof *group->operations);
    }
    group->operations[group->count++] = number;
    group->is_changed |= operation->kind != OPERATION_APPEND && operation->kind != OPERATION_READ;
    group->is_of_names |= is_of_names(operation->kind);
}

/* ---- the whole ---- */

static void check_alone(const struct history *history, const struct operation *operation,
                        struct verdict *verdict)
{
    bool may_tell = operation->kind == OPERATION_RENAME || operation->kind == OPERATION_CREATE ||
                    operation->kind == OPERATION_LOCK || is_of_names(operation->kind);
    verdict->counts[operation->kind][operation->outcome]++;
    if (operation->outcome == OUTCOME_TOLD && !may_tell)
        verdict_wrong(verdict, history, operation, "there is no reason for this refusal");
    if (operation->value.is_torn && operation->kind == OPERATION_READ)
        verdict_wrong(verdict, history, operation, "what was read is not what anyone wrote");
}

void check_history(const struct history *history, struct verdict *ret)
{
    uint32_t *roots = join_names(history);
    struct group *groups = mem_xzalloc((history->path_count + 1) * sizeof *groups);
    *ret = (struct verdict){0};
    for (uint32_t i = 0; i < history->count; i++) {
        const struct operation *operation = &history->operations[i];
        check_alone(history, operation, ret);
        if (operation->kind < OPERATION_LOCK)
            group_add(&groups[root_of(roots, operation->path)], i, operation);
    }
    for (uint32_t i = 0; i < history->path_count; i++)
        groups[root_of(roots, i)].names++;
    for (size_t i = 0; i < history->path_count; i++) {
        struct group *group = &groups[i];
        if (group->names > GROUP_NAMES_MAX)
            verdict_wrong(ret, history, NULL, "renames join more names than this judge can take");
        else if (group->is_of_names)
            check_names(history, group->operations, group->count, WORLDS_MAX, ret);
        else if (group->count && group->is_changed)
            check_search(history, group->operations, group->count, STATES_MAX, ret);
        else if (group->count)
            check_appends(history, group->operations, group->count, ret);
        free(group->operations);
    }
    free(groups);
    free(roots);
    check_locks(history, ret);
    check_conflicts(history, ret);
}
