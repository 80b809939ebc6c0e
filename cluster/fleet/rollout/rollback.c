/* Compares the folder with its newest revision in up to two stages, page by page. The first stage
 * begins at the publish: a difference there supersedes the publish, unless its path is excluded or
 * has a lease. Those paths are collected. The second stage begins at the base, and only collects
 * more such paths. The restore gets the collected paths in history_change.edits, and leaves them as
 * they are. */
#include "cluster/fleet/rollout/rollback.h"

#include <inttypes.h>
#include <stdlib.h>

#include "proto/base/mutant.h"
#include "proto/history_edit.h"
#include "mvcc/store/rollout_edits.h"
#include "proto/rollout.h"

#define DIFFERENCES_MAX 128 /* of a page */
#define MATCHES_MAX 4096    /* paths times patterns of a page; the leader matches on its loop */

static uint32_t page_limit(const struct exclusions *exclusions)
{
    size_t limit = MATCHES_MAX / (exclusions->count + 1) + 1;
    return limit < DIFFERENCES_MAX ? (uint32_t)limit : DIFFERENCES_MAX;
}

/* The first query fixes the newest revision for all later queries, so only the first asks for a
 * quorum. The leader sends even the first as serializable (task_query). */
bool rollback_next_query(const struct rollback *rollback, struct history_query *ret)
{
    *ret = (struct history_query){.kind = HISTORY_DIFF,
                                  .scope = rollback->top.scope,
                                  .serializable = rollback->newest != 0,
                                  .revision = rollback->stage == ROLLBACK_SINCE_PUBLISH
                                                  ? rollback->published
                                                  : rollback->base,
                                  .other = rollback->newest,
                                  .limit = page_limit(rollback->exclusions),
                                  .after = rollback->last,
                                  .has_after = rollback->has_last};
    return rollback->stage != ROLLBACK_READY;
}

void rollback_take(struct rollback *rollback, const struct history_result *result)
{
    CHECK(rollback->stage != ROLLBACK_READY);
    bool is_since_publish = rollback->stage == ROLLBACK_SINCE_PUBLISH;
    rollback->newest = rollback->newest ? rollback->newest : result->newest;
    for (size_t i = 0; i < result->count; i++) {
        const struct history_difference *found = &result->differences[i];
        struct history_edit path = {.key = arena_copy(&rollback->arena, found->key),
                                    .is_directory = found->is_directory};
        rollback->last = path.key;
        if (history_ends_with_lease(found) ||
            exclusions_match(rollback->exclusions, &rollback->top, found))
            buf_append(&rollback->paths, bytes_of(&path, sizeof path));
        else
            rollback->is_superseded |= is_since_publish;
    }
    rollback->has_last = result->more && result->count && !rollback->is_superseded;
    if (rollback->has_last)
        return;
    /* The base is normally the revision before the publish. After overlapping publishes it is
     * older, and excluded paths may also have changed in between. */
    bool needs_base =
        is_since_publish && !rollback->is_superseded && rollback->base + 1 < rollback->published;
    rollback->stage = needs_base ? ROLLBACK_SINCE_BASE : ROLLBACK_READY;
    rollback->last = BYTES_EMPTY;
}

static int path_compare(const void *left, const void *right)
{
    return history_edit_compare(left, right);
}

struct history_change rollback_change(struct rollback *rollback)
{
    struct history_edit *paths = (void *)rollback->paths.data;
    size_t count = rollback->paths.size / sizeof *paths;
    CHECK(rollback->stage == ROLLBACK_READY && rollback->edits.size == 0);
    /* Both stages may have found the same path. */
    if (count)
        qsort(paths, count, sizeof *paths, path_compare);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || history_edit_compare(&paths[i - 1], &paths[i]) != 0)
            history_edit_append(&paths[i], &rollback->edits);
    /* The restore ends the guard in the same log entry, so the command and the leader cannot both
     * roll back. */
    return (struct history_change){.action = HISTORY_RESTORE,
                                   .scope = rollback->top.scope,
                                   .revision = rollback->base,
                                   .may_be_empty = true,
                                   .unchanged_since = rollback->published,
                                   .edits = buf_bytes(&rollback->edits),
                                   .has_new_times = true,
                                   .ends_guard =
                                       rollback->is_guarded && !MUTANT(GUARD_ROLLS_BACK_TWICE)};
}

void rollback_format_message(const struct rollback *rollback, struct buf *ret)
{
    buf_append_format(ret, ROLLBACK_MESSAGE "%" PRId64, rollback->published);
}

void rollback_reset(struct rollback *rollback)
{
    buf_release(&rollback->paths);
    buf_release(&rollback->edits);
    arena_release(&rollback->arena);
    *rollback = (struct rollback){.top = rollback->top,
                                  .exclusions = rollback->exclusions,
                                  .published = rollback->published,
                                  .base = rollback->base,
                                  .is_guarded = rollback->is_guarded};
}
