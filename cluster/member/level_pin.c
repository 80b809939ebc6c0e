#include "cluster/member/level_pin.h"

#include "proto/base/check.h"
#include "proto/base/units.h"

unsigned level_pin_limit(struct store *store, unsigned current, unsigned wanted)
{
    struct kv_range range = {.key = BYTES_LITERAL(LEVEL_PIN_KEY)};
    struct kv_range_result found;
    struct arena arena = {0};
    struct err ignored;
    kv_rev revision;
    uint64_t limit = wanted;
    CHECK(current <= wanted);
    bool is_known = store_range(store, &range, &arena, &found, &revision, &ignored) == ERR_OK &&
                    (!found.count || units_count(found.items[0].value, &limit));
    arena_release(&arena);
    if (!is_known || limit < current)
        return current;
    return limit < wanted ? (unsigned)limit : wanted;
}
