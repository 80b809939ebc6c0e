#include "mvcc/index/value_reader.h"

#include <stdlib.h>

#include "proto/base/limits.h"

#define NEAR_ROWS 6                 /* so many steps cost less than a look-up */
#define STEPPED_SIZE_MAX (16 * KIB) /* an iterator copies a value once more */

static int request_compare(const void *left, const void *right)
{
    const struct value_request *a = left, *b = right;
    return revision_compare(a->head->place, b->head->place);
}

static bool is_near(const struct head *before, const struct head *head)
{
    return head->place.main - before->place.main <= NEAR_ROWS && head->size <= STEPPED_SIZE_MAX &&
           before->size <= STEPPED_SIZE_MAX;
}

/* Returns true if iterator reaches row within a few steps. */
static bool step_to(struct view_iterator *iterator, struct bytes row)
{
    for (int step = 0; view_iterator_valid(iterator); step++) {
        int order = bytes_compare(view_iterator_key(iterator), row);
        if (order >= 0 || step == NEAR_ROWS)
            return order == 0;
        view_iterator_next(iterator);
    }
    return false;
}

/* Returns false if the value is missing or unreadable. A look-up then reports why. */
static bool read_stepping(struct view_iterator *iterator, const struct value_request *request,
                          bool follows, struct arena *arena)
{
    uint8_t encoded[VALUE_ROW_SIZE];
    struct bytes row = index_value_row(encoded, request->head->place);
    if (!follows || !step_to(iterator, row)) {
        view_iterator_seek(iterator, row);
        if (!step_to(iterator, row))
            return false;
    }
    struct bytes value = view_iterator_value(iterator);
    if (value.size != request->head->size || view_iterator_status(iterator, NULL))
        return false;
    *request->value = arena_copy(arena, value);
    return true;
}

enum err_code value_reader_run(const struct view *view, struct value_request *requests,
                               size_t count, struct arena *arena, struct err *err)
{
    struct view_iterator *iterator = NULL;
    enum err_code code = ERR_OK;
    bool follows = false; /* the iterator is on a row shortly before this one */
    if (count)
        qsort(requests, count, sizeof *requests, request_compare);
    for (size_t i = 0; i < count && !code; i++) {
        const struct value_request *request = &requests[i];
        bool leads = i + 1 < count && is_near(request->head, request[1].head);
        if (leads && !iterator)
            iterator = view_iterator_new(view);
        bool is_read = (follows || leads) && read_stepping(iterator, request, follows, arena);
        if (!is_read)
            code = index_stored(view, request->head, arena, request->value, err);
        follows = is_read && leads;
    }
    view_iterator_free(iterator);
    return code;
}
