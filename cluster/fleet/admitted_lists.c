#include "cluster/fleet/admitted_lists.h"

void admitted_lists_set(struct admitted_lists *all, const struct kv_range_result *stored)
{
    all->count = 0;
    for (size_t i = 0; i < stored->count && i < ARRAY_COUNT(all->lists); i++) {
        const struct kv_item *item = &stored->items[i];
        if (rollout_admitted_decode(item->value, &all->lists[all->count]))
            all->folders[all->count++] = bytes_skip(item->key, strlen(ROLLOUT_ADMITTED_PREFIX));
    }
}

kv_rev admitted_lists_find_target(const struct admitted_lists *all, uint64_t host)
{
    for (size_t i = 0; i < all->count; i++)
        if (rollout_admitted_find(&all->lists[i], host))
            return all->lists[i].target;
    return 0;
}

uint64_t admitted_lists_find_test(const struct admitted_lists *all, struct bytes prefix)
{
    uint64_t test = 0;
    for (size_t i = 0; i < all->count; i++)
        if (all->lists[i].test > test && rollout_overlaps(all->folders[i], prefix))
            test = all->lists[i].test;
    return test;
}
