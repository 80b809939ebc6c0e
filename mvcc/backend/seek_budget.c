#include "mvcc/backend/seek_budget.h"

#include <stdatomic.h>
#include <time.h>

static int64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * NS_PER_S + now.tv_nsec;
}

static int64_t clamp(int64_t ns)
{
    if (ns < -SEEK_BUDGET_DEBT_MAX_NS)
        return -SEEK_BUDGET_DEBT_MAX_NS;
    return ns < SEEK_BUDGET_MAX_NS ? ns : SEEK_BUDGET_MAX_NS;
}

static void adjust(struct seek_budget *budget, int64_t ns)
{
    int64_t before = budget->ns;
    while (!atomic_compare_exchange_weak(&budget->ns, &before, clamp(before + ns)))
        continue;
}

void seek_budget_add(struct seek_budget *budget, uint32_t bytes)
{
    adjust(budget, (int64_t)bytes * SEEK_BUDGET_NS_PER_BYTE);
}

/* Leaves ret unchanged after an error. */
static enum err_code read_by_seek(struct backend *tables, struct bytes key, struct buf *ret)
{
    struct backend_iterator *rows = tables->ops->iterator_new(tables, NULL);
    rows->ops->seek(rows, key);
    bool is_found = rows->ops->valid(rows) && bytes_equal(rows->ops->key(rows), key);
    struct bytes value = is_found ? rows->ops->value(rows) : BYTES_EMPTY;
    enum err_code code = rows->ops->status(rows, NULL);
    if (!code)
        buf_append(ret, value);
    rows->ops->free(rows);
    return code || is_found ? code : ERR_NOT_FOUND;
}

enum err_code seek_budget_read(struct seek_budget *budget, struct backend *tables, struct bytes key,
                               struct buf *ret, struct err *err)
{
    if (budget->ns > 0) {
        int64_t began_ns = now_ns();
        enum err_code code = read_by_seek(tables, key, ret);
        adjust(budget, began_ns - now_ns());
        /* Any other error may be of a block that a get does not need. */
        if (code == ERR_OK || code == ERR_NOT_FOUND)
            return code;
    }
    return tables->ops->get(tables, NULL, key, ret, err);
}
