/* Chooses the ranges in which all keys of the source are read, in order. Pure.
 *
 * etcd cannot limit a response in bytes, so a page has few keys, and fewer where values are large.
 *
 * etcd also counts every key of a range, whatever the limit. Pages that all reach to the last key
 * would cost it quadratic time. A page therefore ends with a prefix of the key read last. The
 * prefix is lengthened when the count is high, and shortened when its keys are used up.
 */
#ifndef CLUSTER_IMPORT_PAGER_H
#define CLUSTER_IMPORT_PAGER_H

#include "cluster/import/source.h"

struct range_pager {
    bool is_done;
    struct buf from, end; /* of the next page */
    struct buf prefix;    /* what end is the end of */
    size_t root_size;     /* of the prefix that all keys have */
    size_t step;          /* bytes by which it is shortened next */
    int64_t limit;
};

void pager_init(struct range_pager *pager);
/* Reads only the keys that begin with prefix. */
void pager_init_below(struct range_pager *pager, struct bytes prefix);
void pager_release(struct range_pager *pager);
/* Returns the next range, which borrows from pager until pager_advance. */
struct kv_range pager_range(const struct range_pager *pager);
/* Returns false if range, the response to it, announces more keys but would not advance pager. */
bool pager_accepts(const struct range_pager *pager, const struct kv_range_result *range);
/* Moves behind page, a response that pager accepts. */
void pager_advance(struct range_pager *pager, const struct source_page *page);

#endif
