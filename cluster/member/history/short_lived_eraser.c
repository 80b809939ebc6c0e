#include "cluster/member/history/short_lived_eraser.h"

#include "cluster/member/history/history_warning.h"
#include "mvcc/backend/findings.h"
#include "mvcc/store/erase.h"
#include "proto/base/readable.h"
#include "proto/level.h"

static void run(struct worker_job *job)
{
    struct short_lived_eraser *eraser = container_of(job, struct short_lived_eraser, job);
    eraser->code =
        store_plan_short_lived(eraser->common->store, eraser->history_bytes, &eraser->search,
                               &eraser->arena, &eraser->plan, &eraser->err);
}

static void say_erased(const struct common *common, const struct erasure_plan *plan)
{
    struct buf what = {0};
    struct bytes example = BYTES_EMPTY;
    uint64_t bytes = 0;
    size_t count = 0;
    bool has_unsaved = false;
    for (size_t i = 0; i < plan->item_count; i++) {
        const struct erasure_item *item = &plan->items[i];
        bytes += item->bytes;
        has_unsaved |= item->kind == ERASURE_UNSAVED;
        if (item->kind == ERASURE_FILE && item->bytes && !count++)
            example = item->key;
    }
    if (count) {
        buf_append_format(&what, "%zu file%s, such as \"", count, count == 1 ? "" : "s");
        history_warning_append_key(example, &what);
        buf_append_u8(&what, '"');
    }
    if (has_unsaved || !count)
        buf_append_format(&what, "%sdata that was never saved", count ? ", and " : "");
    common_say(common, LOG_LEVEL_WARNING,
               "the quota is nearly full, so %s that were written and deleted within an hour are "
               "erased instead of older history: %.*s",
               readable_size(bytes).text, (int)what.size, (const char *)what.data);
    buf_release(&what);
}

/* Returns true if it has proposed an entry. */
static bool propose(struct short_lived_eraser *eraser)
{
    struct common *common = eraser->common;
    struct erasure_cursor cursor = {.list = cursor_of(eraser->plan.versions)};
    struct buf versions = {0};
    bool has_proposed = false;
    while (erasure_cursor_take(&cursor, &versions)) {
        struct entry_request request = {.kind = ENTRY_HISTORY,
                                        .privileged = true,
                                        .change = {.action = HISTORY_ERASE,
                                                   .revision = eraser->plan.revision,
                                                   .edits = buf_bytes(&versions)}};
        if (proposer_propose_own(eraser->proposer, common->raft, &request,
                                 clock_wall_ns(common->clock)) != ERR_OK) {
            eraser->search = (struct short_lived_search){0};
            break;
        }
        eraser->proposed = raft_last_index(common->raft);
        has_proposed = true;
    }
    buf_release(&versions);
    return has_proposed;
}

static bool is_same_term(const struct short_lived_eraser *eraser)
{
    return eraser->term == raft_current_term(eraser->common->raft);
}

static void done(struct worker_job *job)
{
    struct short_lived_eraser *eraser = container_of(job, struct short_lived_eraser, job);
    struct common *common = eraser->common;
    bool may_propose = !eraser->code && !common->stopping && is_same_term(eraser) &&
                       raft_role(common->raft) == RAFT_LEADER;
    eraser->in_flight = false;
    eraser->has_found_none = eraser->code || !eraser->plan.versions.size;
    if (eraser->code && !findings_explain(store_backend(common->store)->findings, eraser->code))
        common_fail(common, eraser->code, &eraser->err);
    if (may_propose && propose(eraser))
        say_erased(common, &eraser->plan);
    arena_release(&eraser->arena);
    common_wake(common);
}

bool short_lived_eraser_try(struct short_lived_eraser *eraser, uint64_t history_bytes,
                            kv_rev copy_revision)
{
    struct common *common = eraser->common;
    CHECK(!short_lived_eraser_is_busy(eraser));
    if (!is_same_term(eraser))
        *eraser = (struct short_lived_eraser){.common = common,
                                              .proposer = eraser->proposer,
                                              .term = raft_current_term(common->raft)};
    if (eraser->has_found_none || eraser->proposer->level < LEVEL_ERASURES) {
        eraser->has_found_none = false;
        return false;
    }
    eraser->in_flight = true;
    eraser->history_bytes = history_bytes;
    eraser->search.copy_revision = copy_revision;
    eraser->job = (struct worker_job){.run = run, .done = done};
    worker_submit(common->worker, WORKER_WORK, &eraser->job);
    return true;
}

bool short_lived_eraser_is_busy(const struct short_lived_eraser *eraser)
{
    return eraser->in_flight ||
           (is_same_term(eraser) && store_applied(eraser->common->store) < eraser->proposed);
}
