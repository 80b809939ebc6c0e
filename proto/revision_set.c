#include "proto/revision_set.h"

#include "proto/base/check.h"

int revision_compare_items(const void *left, const void *right)
{
    kv_rev a = *(const kv_rev *)left, b = *(const kv_rev *)right;
    return (a > b) - (a < b);
}

void revision_set_encode(const kv_rev *revisions, size_t count, struct buf *ret)
{
    kv_rev last = 0;
    for (size_t i = 0; i < count;) {
        kv_rev first = revisions[i++];
        CHECK(first > last);
        buf_append_varint(ret, (uint64_t)(first - last - 1));
        for (last = first; i < count && revisions[i] == last + 1; i++)
            last++;
        buf_append_varint(ret, (uint64_t)(last - first));
    }
}

bool revision_set_next(struct cursor *set, struct revision_run *run)
{
    if (set->failed || set->rest.size == 0)
        return false;
    uint64_t skipped = cursor_varint(set);
    uint64_t further = cursor_varint(set);
    /* Revisions must stay below KV_PIN_BASE, where the numbers of pins begin. That also keeps the
     * sums from overflowing. */
    uint64_t left = (uint64_t)(KV_PIN_BASE - 1 - run->last);
    set->failed |= skipped >= left || further >= left - skipped;
    if (set->failed)
        return false;
    run->first = run->last + 1 + (kv_rev)skipped;
    run->last = run->first + (kv_rev)further;
    return true;
}

struct revision_run revision_set_bounds(struct bytes set)
{
    struct cursor cursor = cursor_of(set);
    struct revision_run run = {0};
    kv_rev first = 0;
    while (revision_set_next(&cursor, &run))
        first = first ? first : run.first;
    return cursor.failed ? (struct revision_run){0} : (struct revision_run){first, run.last};
}
