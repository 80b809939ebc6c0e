#include "fs/open/flush.h"

bool flush_publishes(struct flush *flush, const struct flush_facts *facts)
{
    if (!facts->by_opener && facts->opener_is_gone)
        flush->opener = FLUSH_OPENER_IS_OUT;
    bool is_out = flush->opener == FLUSH_OPENER_IS_OUT;
    if (!facts->by_opener && !is_out) {
        flush->opener = FLUSH_OPENER_SHARES_IT;
        return facts->is_last_user && facts->is_dirty;
    }
    if (!facts->is_dirty) {
        if (facts->by_opener && (facts->wrote || flush->opener == FLUSH_OPENER_SHARES_IT))
            flush->opener = FLUSH_OPENER_IS_OUT;
        return false;
    }
    if (facts->is_saving || !facts->by_opener || is_out || !facts->is_bare)
        return true;
    bool publishes = flush->held_back;
    flush->held_back = true;
    return publishes;
}
