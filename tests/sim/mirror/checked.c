#include "tests/sim/mirror/checked.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/mirror/mirror_internal.h"
#include "mvcc/store/scrub.h"
#include "proto/base/hash.h"

static void require(bool holds, const char *what)
{
    if (!holds) {
        printf("the host with a check: %s\n", what);
        exit(1);
    }
}

static bool one_in(const struct checked *checked, size_t count)
{
    return rand_below(checked->received->source->rand, count) == 0;
}

static struct bytes get_prefix(void *context)
{
    return bytes_of_text(prefixes[((struct checked *)context)->received->prefix]);
}

/* Returns a digest of the keys and values in the prefix, without revisions or records. */
static uint64_t digest_values_at(struct checked *checked, struct mirror *mirror, kv_rev revision)
{
    struct buf end = {0};
    struct bytes prefix = get_prefix(checked);
    uint64_t digest = 1;
    if (!mirror->current)
        return 0;
    kv_prefix_end(&end, prefix);
    struct kv_request request = {
        .kind = KV_RANGE,
        .range = {.key = prefix, .range_end = buf_bytes(&end), .revision = revision}};
    require(store_read(copy_store(mirror->current), &request, 0) == ERR_OK, request.err.text);
    for (size_t i = 0; i < request.result.range.count; i++) {
        const struct kv_item *item = &request.result.range.items[i];
        digest = hash_bytes(hash_bytes(digest, item->key), item->value);
    }
    kv_request_release(&request);
    buf_release(&end);
    return digest;
}

static uint64_t digest_values(struct checked *checked, struct mirror *mirror)
{
    return digest_values_at(checked, mirror, 0);
}

static void begin_check(void *context, kv_rev revision)
{
    struct checked *checked = context;
    checked->checked_revision = revision;
    checked->check_count++;
    checked->candidate = digest_values(checked, checked->received->mirror);
}

static void end_check(struct checked *checked)
{
    bool accepts =
        checked->accepts ? checked->accepts(checked) : checked->accepts_all || !one_in(checked, 3);
    require(checked->candidate == digest_values(checked, checked->received->mirror),
            "the candidate has changed during its check");
    if (accepts)
        checked->accepted = checked->candidate;
    else
        checked->strict_revision = 0;
    gate_decide(checked->gate,
                &(struct hook_status){.outcome = accepts ? HOOK_SUCCEEDED : HOOK_FAILED,
                                      .first = checked->checked_revision});
    checked->checked_revision = 0;
}

static void on_changed(struct kv_observer *observer, const struct kv_changed *changed)
{
    struct checked *checked = container_of(observer, struct checked, observer);
    require(!checked->told || checked->told == changed->revision, "a step has several revisions");
    checked->told = changed->revision;
}

static void on_reset(struct kv_observer *observer)
{
    (void)observer;
}

static void on_strict_read(struct kv_request *request, enum err_code code)
{
    struct checked *checked = container_of(request, struct checked, strict);
    require(code || checked->strict_history != checked->received->source->history ||
                request->revision >= checked->strict_revision,
            "a strict read is stale");
    kv_request_release(request);
}

static void read_strictly(struct checked *checked)
{
    const struct source *source = checked->received->source;
    struct gate_state state;
    gate_state_get(checked->gate, &state);
    checked->strict = (struct kv_request){.kind = KV_CURRENT, .done = on_strict_read};
    bool may_be_held = state.rejection.outcome == HOOK_FAILED || source->has_rollouts;
    checked->strict_revision = may_be_held ? 0 : store_revision(source->newest.store);
    checked->strict_history = source->history;
    kv_submit(mirror_kv(checked->shown.mirror), &checked->strict);
}

static void start(struct checked *checked)
{
    host_open_mirror(&checked->shown);
    struct mirror *shown = checked->shown.mirror;
    kv_observe(mirror_kv(shown), &checked->observer);
    require(shown->current || !checked->content, "the accepted copy is gone after a restart");
    checked->accepted = digest_values(checked, shown);
    /* A crash can come after a state is stored, and before a turn has shown it. */
    if (checked->accepted != checked->content)
        checked->previous = checked->content;
    checked->content = checked->accepted;
    if (!trial_is_running(shown))
        checked->before_trial = checked->content;
    checked->was_applied = true;
    checked->gate = gate_new(&(struct gate_options){.received = checked->received->mirror,
                                                    .shown = shown,
                                                    .patience_ms = INT32_MAX,
                                                    .prefix = get_prefix,
                                                    .check = begin_check,
                                                    .context = checked});
}

/* The gate repairs a refused stream with a seed, which hides it from the other checks. A crash can
 * leave the received copy behind the shown one. */
static void check_problem(const struct checked *checked)
{
    const struct mirror *shown = checked->shown.mirror;
    enum err_code code = shown->problem.code;
    require(code != ERR_INVALID && code != ERR_CORRUPT, shown->problem.text);
    require(code != ERR_CONFLICT || checked->received->source->history ||
                checked->received->seen.revision < copy_label(shown->current)->point.revision,
            shown->problem.text);
}

static void turn_shown(struct checked *checked)
{
    struct mirror *shown = checked->shown.mirror;
    bool is_held = one_in(checked, 4);
    uint64_t change_count = shown->change_count;
    if (one_in(checked, 2))
        host_advance_job(&checked->shown);
    bool is_returning = shown->job_kind == JOB_RETURN;
    checked->told = 0;
    mirror_hold(shown, is_held);
    enum err_code old_problem = shown->problem.code;
    mirror_turn(shown);
    if (shown->problem.code != old_problem)
        check_problem(checked);
    if (shown->change_count == change_count)
        return;
    require(!is_held, "it has changed while it was held");
    uint64_t content = digest_values(checked, shown);
    bool may_skip_check = checked->hook.outcome != HOOK_NONE || checked->was_on_trial ||
                          copy_label(checked->received->mirror->current)->source.is_pinned;
    bool is_before_trial = content == checked->before_trial || content == checked->before_series;
    /* New content must be what the last check has accepted. Two ways back need no check: to the
     * last files on which the commands have succeeded, and to those from before a trial. */
    require(content == checked->content || content == checked->accepted ||
                (may_skip_check && content == checked->applied) ||
                ((checked->was_on_trial || is_returning) && is_before_trial),
            "it shows what no check has accepted");
    require(is_returning || host_digest(&checked->shown, DIGEST_VERSIONS) ==
                                host_digest(checked->received, DIGEST_VERSIONS),
            "it differs from the candidate");
    struct store *store = copy_store(shown->current);
    require(store_compact_revision(store) == store_revision(store) ||
                digest_values_at(checked, shown, store_revision(store) - 1) == checked->content,
            "its history has a state between two accepted ones");
    if (content == checked->content)
        return;
    if (checked->was_applied)
        checked->applied = checked->content;
    if (!checked->was_on_trial)
        checked->before_series = checked->content;
    checked->was_applied = false;
    checked->was_on_trial = trial_is_running(checked->received->mirror);
    checked->previous = checked->content;
    checked->content = content;
    checked->content_revision = store_revision(store);
}

void checked_step(struct checked *checked)
{
    if (!checked->gate)
        start(checked);
    host_fill_disk(&checked->shown, checked->received->is_full);
    if (checked->checked_revision && one_in(checked, 6))
        end_check(checked);
    if (!checked->strict.owner && one_in(checked, 10))
        read_strictly(checked);
    if (checked->accepts_all || (!checked->is_unattended && one_in(checked, 100)))
        (void)gate_retry(checked->gate);
    const struct hook_status *hook = &checked->hook;
    checked->was_applied |=
        hook->outcome == HOOK_NONE || !checked->applied ||
        (hook->outcome == HOOK_SUCCEEDED && hook->last >= checked->content_revision);
    gate_note_hook(checked->gate, hook);
    /* A host that is past the revision of its attempt's return is on trial for a later attempt. */
    if (!checked->was_on_trial && trial_is_running(checked->shown.mirror)) {
        checked->was_on_trial = true;
        checked->before_trial = checked->previous;
    }
    turn_shown(checked);
    struct mirror *received = checked->received->mirror;
    /* The trial has ended without a change of the files. */
    if ((checked->before_trial != checked->content || checked->was_on_trial) &&
        !trial_is_running(received) && digest_values(checked, received) == checked->content) {
        checked->before_trial = checked->content;
        checked->was_on_trial &= trial_is_running(checked->shown.mirror);
    }
    gate_turn(checked->gate, true);
}

bool checked_settle(struct checked *checked)
{
    struct mirror_state state;
    checked->accepts_all = true;
    if (!checked->gate)
        return false;
    mirror_state_get(checked->shown.mirror, &state);
    const struct mirror_state *received = &checked->received->seen;
    kv_rev scrubbed = store_scrub_get(checked->received->source->newest.store).requested.floor;
    bool is_same_history = state.source.cluster_id == received->source.cluster_id &&
                           state.source.adopted == received->source.adopted;
    if (!state.is_connected || !is_same_history ||
        state.durable_through != received->durable_through ||
        received->durable_through != received->revision ||
        (state.oldest_stored < scrubbed && received->oldest_stored >= scrubbed))
        return false;
    require(host_digest(&checked->shown, DIGEST_VERSIONS) ==
                host_digest(checked->received, DIGEST_VERSIONS),
            "it differs from its source at the end");
    return true;
}

void checked_crash(struct checked *checked)
{
    gate_free(checked->gate);
    checked->gate = NULL;
    checked->checked_revision = 0;
    host_crash(&checked->shown);
}

void checked_init(struct checked *checked, struct host *received)
{
    *checked = (struct checked){.received = received,
                                .observer = {.changed = on_changed, .reset = on_reset}};
    host_init(&checked->shown, received->source, received->prefix, received->clock);
    received->checked = checked;
}

void checked_release(struct checked *checked)
{
    host_release(&checked->shown);
}
