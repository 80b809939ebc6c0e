#include "mvcc/index/value_reader.h"

#include <stdlib.h>

#include "mvcc/backend/value_files.h"
#include "mvcc/backend/values.h"
#include "proto/base/check.h"
#include "proto/base/limits.h"

#define NEAR_ROWS 6                 /* so many steps cost less than a look-up */
#define STEPPED_SIZE_MAX (16 * KIB) /* beside a larger value, a look-up costs little */

static int request_compare(const void *left, const void *right)
{
    const struct value_request *a = left, *b = right;
    return revision_compare(a->head->place, b->head->place);
}

/* Estimates by the revisions whether a few steps lead from one value row to the other. */
static bool is_near(const struct head *before, const struct head *head)
{
    return head->place.main - before->place.main <= NEAR_ROWS && head->size <= STEPPED_SIZE_MAX &&
           before->size <= STEPPED_SIZE_MAX;
}

/* Returns true if iterator reaches row within a few steps. */
static bool step_to(struct backend_iterator *iterator, struct bytes row)
{
    for (int step = 0; iterator->ops->valid(iterator); step++) {
        int order = bytes_compare(iterator->ops->key(iterator), row);
        if (order >= 0 || step == NEAR_ROWS)
            return order == 0;
        iterator->ops->next(iterator);
    }
    return false;
}

/* follows: iterator is on a row shortly before that of head. */
static bool move_to(struct backend_iterator *iterator, const struct head *head, bool follows)
{
    uint8_t encoded[VALUE_ROW_SIZE];
    struct bytes row = index_value_row(encoded, head->place);
    if (follows && step_to(iterator, row))
        return true;
    iterator->ops->seek(iterator, row);
    return step_to(iterator, row);
}

/* Returns false if a value is missing or unreadable. A look-up then reports why. */
static bool read_stepping(struct backend_iterator *iterator, const struct value_request *requests,
                          size_t count, struct arena *arena)
{
    struct value_run run = {0};
    for (size_t i = 0; i < count; i++) {
        const struct head *head = requests[i].head;
        if (!move_to(iterator, head, i > 0))
            return false;
        uint8_t *to = arena_alloc(arena, head->size);
        if (!values_add_to_run(iterator, &run, to, head->size))
            return false;
        *requests[i].value = bytes_of(to, head->size);
    }
    return values_end_run(iterator, &run);
}

static enum err_code look_up(const struct view *view, const struct value_request *requests,
                             size_t count, struct arena *arena, struct err *err)
{
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < count && !code; i++)
        code = index_stored(view, requests[i].head, arena, requests[i].value, err);
    return code;
}

/* Counts the first request, and those after it that are each near the one before. */
static size_t count_near(const struct value_request *requests, size_t count)
{
    size_t near = 1;
    while (near < count && is_near(requests[near - 1].head, requests[near].head))
        near++;
    return near;
}

enum err_code value_reader_run(const struct view *view, struct value_request *requests,
                               size_t count, struct arena *arena, struct err *err)
{
    struct backend_iterator *iterator = NULL;
    enum err_code code = ERR_OK;
    CHECK(!view->batch);
    if (count)
        qsort(requests, count, sizeof *requests, request_compare);
    while (count && !code) {
        size_t near = count_near(requests, count);
        if (near > 1 && !iterator)
            iterator = view->backend->ops->iterator_new(view->backend, view->snapshot);
        if (near > 1 && read_stepping(iterator, requests, near, arena))
            code = view_spend(view, VIEW_SEEK_STEPS + near, err);
        else
            code = look_up(view, requests, near, arena, err);
        requests += near;
        count -= near;
    }
    if (iterator)
        iterator->ops->free(iterator);
    return code;
}
