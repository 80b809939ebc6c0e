/* follower->changes counts everything that may have made the copy outdated: events, and also the
 * start and end of the watch, because changes without a watch go unnoticed. A copy is current if
 * that count is still the same as when its read began. Reads begin only while the watch runs, so no
 * change falls between the two. A watch or read has an owner while it is running. */
#include "cluster/fleet/range_follower.h"

#include "proto/base/check.h"

static struct range_follower *follower_of(struct kv_watch *watch)
{
    return container_of(watch, struct range_follower, watch);
}

static void on_created(struct kv_watch *watch, kv_rev revision)
{
    struct range_follower *follower = follower_of(watch);
    (void)revision;
    follower->is_watching = true;
    follower->changes++;
    follower->wake(follower->context);
}

static void on_events(struct kv_watch *watch, const struct kv_event *const *events, size_t count,
                      kv_rev revision)
{
    struct range_follower *follower = follower_of(watch);
    (void)events, (void)revision;
    if (count == 0)
        return;
    follower->changes++;
    follower->wake(follower->context);
}

static void on_ended(struct kv_watch *watch, enum err_code code, kv_rev compact_revision)
{
    struct range_follower *follower = follower_of(watch);
    (void)compact_revision;
    follower->is_watching = false;
    follower->changes++;
    /* After a compaction, a new watch can start at once. Other errors are failures, and get no
     * wake. */
    if (follower->is_stopping || code == ERR_COMPACTED)
        follower->wake(follower->context);
}

static void on_read(struct range_follower *follower, struct kv_request *read, enum err_code code)
{
    if (code || follower->is_stopping)
        kv_request_release(read);
    else
        follower->arrived = read;
    if (!code || follower->is_stopping)
        follower->wake(follower->context);
}

static void on_first_read(struct kv_request *request, enum err_code code)
{
    on_read(container_of(request, struct range_follower, reads[0]), request, code);
}

static void on_second_read(struct kv_request *request, enum err_code code)
{
    on_read(container_of(request, struct range_follower, reads[1]), request, code);
}

static bool is_reading(const struct range_follower *follower)
{
    return follower->reads[0].owner || follower->reads[1].owner;
}

static void drop(struct kv_request **place)
{
    if (*place)
        kv_request_release(*place);
    *place = NULL;
}

static void start_watch(struct range_follower *follower)
{
    follower->watch = (struct kv_watch){.key = follower->key,
                                        .range_end = follower->end,
                                        .privileged = true,
                                        .created = on_created,
                                        .events = on_events,
                                        .ended = on_ended};
    kv_watch(follower->kv, &follower->watch);
}

static void start_read(struct range_follower *follower)
{
    /* Uses the read that does not hold the copy. */
    bool is_second = follower->shown == &follower->reads[0];
    CHECK(!follower->arrived);
    follower->read_changes = follower->changes;
    follower->reads[is_second] =
        (struct kv_request){.kind = KV_RANGE,
                            .range = {.key = follower->key,
                                      .range_end = follower->end,
                                      .serializable = true,
                                      .want_times = true},
                            .privileged = true,
                            .done = is_second ? on_second_read : on_first_read};
    kv_submit(follower->kv, &follower->reads[is_second]);
}

bool range_follower_update(struct range_follower *follower)
{
    bool has_arrived = follower->arrived != NULL;
    if (follower->is_stopping && !range_follower_is_idle(follower))
        return false;
    follower->is_stopping = false;
    if (has_arrived) {
        drop(&follower->shown);
        follower->shown = follower->arrived;
        follower->shown_changes = follower->read_changes;
        follower->arrived = NULL;
    }
    if (!follower->watch.owner)
        start_watch(follower);
    else if (follower->is_watching && !is_reading(follower) && !range_follower_is_current(follower))
        start_read(follower);
    return has_arrived;
}

const struct kv_request *range_follower_copy(const struct range_follower *follower)
{
    return follower->shown;
}

bool range_follower_is_current(const struct range_follower *follower)
{
    return follower->shown && follower->shown_changes == follower->changes;
}

void range_follower_invalidate(struct range_follower *follower)
{
    follower->changes++;
}

void range_follower_stop(struct range_follower *follower)
{
    if (follower->is_stopping)
        return;
    follower->is_stopping = true;
    drop(&follower->shown);
    drop(&follower->arrived);
    kv_unwatch(follower->kv, &follower->watch);
    for (size_t i = 0; i < ARRAY_COUNT(follower->reads); i++)
        kv_cancel(follower->kv, &follower->reads[i]);
}

bool range_follower_is_idle(const struct range_follower *follower)
{
    return !follower->watch.owner && !is_reading(follower) && !follower->shown &&
           !follower->arrived;
}
