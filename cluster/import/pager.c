#include "cluster/import/pager.h"

#include "proto/base/check.h"
#include "proto/base/limits.h"

#define KEYS_FIRST 4
#define KEYS_MAX 64 /* 96 MiB, if the largest values follow small ones */
#define BYTES_WANTED (4LL * MIB)
#define COUNT_WANTED 4096

void pager_init_below(struct range_pager *pager, struct bytes prefix)
{
    *pager = (struct range_pager){.root_size = prefix.size, .limit = KEYS_FIRST, .step = 1};
    buf_assign(&pager->prefix, prefix);
    buf_assign(&pager->from, prefix.size ? prefix : SOURCE_ALL);
    kv_prefix_end(&pager->end, prefix);
}

void pager_init(struct range_pager *pager)
{
    pager_init_below(pager, BYTES_EMPTY);
}

void pager_release(struct range_pager *pager)
{
    buf_release(&pager->from);
    buf_release(&pager->end);
    buf_release(&pager->prefix);
}

struct kv_range pager_range(const struct range_pager *pager)
{
    return (struct kv_range){
        .key = buf_bytes(&pager->from), .range_end = buf_bytes(&pager->end), .limit = pager->limit};
}

/* Sets the limit to the number of keys like those of page that fit BYTES_WANTED. It at most
 * doubles. */
static void adjust_limit(struct range_pager *pager, const struct source_page *page)
{
    int64_t fitting = BYTES_WANTED * (int64_t)page->range.count / (int64_t)(page->size + 1);
    int64_t most = 2 * pager->limit < KEYS_MAX ? 2 * pager->limit : KEYS_MAX;
    pager->limit = fitting < 1 ? 1 : fitting < most ? fitting : most;
}

/* Ends the next range with the common prefix of first and last, if that is longer than the
 * present one. */
static void narrow(struct range_pager *pager, struct bytes first, struct bytes last)
{
    size_t common = 0;
    while (common < first.size && common < last.size && first.data[common] == last.data[common])
        common++;
    if (common <= pager->prefix.size)
        return;
    buf_assign(&pager->prefix, bytes_of(last.data, common));
    kv_prefix_end(&pager->end, buf_bytes(&pager->prefix));
}

/* Continues behind a range that is used up, with a shorter prefix. Long prefixes lead through
 * many empty ranges, so the step doubles with each. */
static void widen(struct range_pager *pager)
{
    struct buf last = {0};
    kv_prefix_end(&last, bytes_of(pager->prefix.data, pager->root_size));
    pager->is_done = bytes_equal(buf_bytes(&pager->end), buf_bytes(&last));
    buf_release(&last);
    if (pager->is_done)
        return;
    buf_assign(&pager->from, buf_bytes(&pager->end));
    do {
        size_t removable = pager->prefix.size - pager->root_size;
        pager->prefix.size -= pager->step < removable ? pager->step : removable;
        kv_prefix_end(&pager->end, buf_bytes(&pager->prefix));
    } while (bytes_equal(buf_bytes(&pager->end), buf_bytes(&pager->from)));
    pager->step *= 2;
}

bool pager_accepts(const struct range_pager *pager, const struct kv_range_result *range)
{
    return !range->more || (range->count && bytes_compare(range->items[range->count - 1].key,
                                                          buf_bytes(&pager->from)) >= 0);
}

void pager_advance(struct range_pager *pager, const struct source_page *page)
{
    const struct kv_range_result *range = &page->range;
    CHECK(pager_accepts(pager, range));
    if (range->count) {
        adjust_limit(pager, page);
        pager->step = 1;
    }
    if (!range->more) {
        widen(pager);
        return;
    }
    struct bytes last = range->items[range->count - 1].key;
    buf_assign(&pager->from, last);
    buf_append_u8(&pager->from, 0);
    if (range->total > COUNT_WANTED)
        narrow(pager, range->items[0].key, last);
}
