/* Merges the tables of column d when their dead rows slow listings down.
 *
 * A listing steps over each deleted name and each replaced row that LevelDB still has, and LevelDB
 * does not report how many. So listings are timed, and a merge begins once they have wasted about
 * as much time as it will take. A member on which nobody lists never merges.
 */
#include <time.h>

#include "mvcc/index/names.h"
#include "mvcc/store/store_internal.h"

#define NAMES_BEGIN BYTES_LITERAL("d")
#define NAMES_END BYTES_LITERAL("e")

/* Without dead rows, a listing takes less than this, once and for each name. */
#define LISTING_NS 400000
#define NAME_NS 4000
/* A merge takes about this, once and for each byte of the column. */
#define MERGE_NS (50 * NS_PER_MS)
#define MERGE_BYTE_NS 20

static int64_t read_ns(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * NS_PER_S + now.tv_nsec;
}

/* Waiting for a core or for the disk does not count. */
enum err_code store_list_timed(struct store *store, const struct view *view,
                               const struct kv_list *list, struct arena *arena,
                               struct kv_list_result *ret, struct err *err)
{
    int64_t began_ns = read_ns(CLOCK_THREAD_CPUTIME_ID);
    enum err_code code = names_list(view, list, arena, ret, err);
    if (code)
        return code;
    int64_t waste_ns =
        read_ns(CLOCK_THREAD_CPUTIME_ID) - began_ns - LISTING_NS - (int64_t)ret->count * NAME_NS;
    if (waste_ns > 0)
        store->listing_waste_ns += waste_ns;
    return ERR_OK;
}

bool store_merge_names_is_due(struct store *store)
{
    const struct backend_ops *ops = store->backend->ops;
    int64_t waste_ns = store->listing_waste_ns;
    if (!ops->reclaim || waste_ns < MERGE_NS)
        return false;
    uint64_t size = ops->disk_size(store->backend, NAMES_BEGIN, NAMES_END);
    return waste_ns >= MERGE_NS + (int64_t)size * MERGE_BYTE_NS;
}

/* The next merge also waits for the time that this one has taken, because it may not have helped:
 * a backup's snapshot keeps the dead rows, and a listing can be slow for other reasons. */
void store_merge_names(struct store *store)
{
    int64_t began_ns = read_ns(CLOCK_MONOTONIC);
    store->backend->ops->reclaim(store->backend, NAMES_BEGIN, NAMES_END);
    store->listing_waste_ns = began_ns - read_ns(CLOCK_MONOTONIC);
}
