/* Decides which task of the engine is due, and what follows from its result (engine_internal_uv.h).
 *
 * The gate begins JUDGING. engine_turn begins the other tasks by comparing states, so there is no
 * event to lose. */
#include "fs/sync/engine.h"

#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

#include "fs/sync/engine_internal_uv.h"
#include "proto/base/backoff.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"

#define PAUSE_MIN_MS 1000 /* before a failed task is repeated; doubles with each failure */
#define PAUSE_MAX_MS 30000
#define COLLECT_DELAY_MS 10000
#define NEVER INT64_MAX

static int64_t now_ms(const struct engine *engine)
{
    return (int64_t)uv_now(engine->options.loop);
}

static void wake(const struct engine *engine)
{
    engine->options.wake(engine->options.context);
}

/* ---- unconfirmed files ---- */

/* Files on trial are withheld when the mirrors could not take them back after a failed rollout:
 * while the daemon is stopped, and on a full disk. The directory then has the confirmed tree. */

/* Returns true if shown is on trial, and the tree of its fallback is stored and differs from the
 * installed one. */
static bool can_withhold(const struct engine *engine)
{
    return engine->trial.fallback && engine->trial.fallback == engine->trial.return_revision;
}

bool engine_must_withhold(const struct engine *engine)
{
    /* Files that are withheld already, as after a start, stay so until the source confirms them. */
    bool awaits_source = engine->trial.is_withheld && !engine->input.is_wanted;
    bool will_stop =
        engine->is_leaving || (engine->options.is_once && !engine->input.awaits_source);
    return can_withhold(engine) && (will_stop || engine->trial.overflowed || awaits_source);
}

void engine_note_full_disk(struct engine *engine)
{
    if (can_withhold(engine))
        engine->trial.overflowed = engine->input.durable.through;
}

static void update_trial(struct engine *engine)
{
    const struct engine_input *input = &engine->input;
    if (!input->has_unsaved_change)
        engine->trial.fallback = input->is_on_trial ? input->fallback : 0;
    if (!can_withhold(engine) || input->durable.revision > engine->trial.overflowed)
        engine->trial.overflowed = 0;
    if (input->lacks_space)
        engine_note_full_disk(engine);
}

bool engine_has_obsolete_reserve(const struct engine *engine)
{
    return engine->disk.reserve.may_exist && !engine->trial.fallback;
}

/* ---- the end of a task ---- */

static void describe_failure(const struct engine *engine, struct err *ret)
{
    const struct hook_status *result = &engine->task.result;
    struct buf text = {0};
    if (result->command == HOOK_VET)
        buf_append_format(&text, "cannot be installed: %s", result->message);
    else
        hook_failure_format(result, &text);
    err_set(ret, engine->task.code, "revision %" PRId64 " %s%.*s", result->first,
            result->command == HOOK_VET ? "" : "was ", (int)text.size, (const char *)text.data);
    buf_release(&text);
}

static void end_judging(struct engine *engine)
{
    struct err why;
    if (engine->is_leaving)
        return;
    if (engine->task.code && !engine->task.is_repeat && !engine->options.forecast) {
        describe_failure(engine, &why);
        say(engine, LOG_LEVEL_WARNING, why.text);
    }
    /* At a start, wait longer, so that the gate has time to pass the accepted state on to shown. */
    if (engine->patience_ms && !engine->task.code)
        engine->patience_ms = now_ms(engine) + ENGINE_PATIENCE_MS;
    engine->options.decided(engine->options.context, &engine->task.result);
}

static void set_position(struct engine *engine, const struct engine_position *position)
{
    engine->state.installed = *position;
    reload_set_position(&engine->reload, position);
}

/* The warnings change together with the position, so one report has both. */
static void update_warnings(struct engine *engine)
{
    struct engine_disk *disk = &engine->disk;
    struct buf unreadable = {0};
    installer_list_unreadable(disk->installer, &unreadable);
    buf_append(&unreadable, buf_bytes(&disk->lockouts.rendered));
    warnings_set(&disk->warnings, HOST_WARNING_UNREADABLE, &unreadable);
    warnings_set(&disk->warnings, HOST_WARNING_EXPOSED, &disk->exposure.paths);
    warnings_set(&disk->warnings, HOST_WARNING_NO_ACCESS, &disk->lockouts.ruled);
    warnings_set(&disk->warnings, HOST_WARNING_OPENED, &disk->lockouts.opened);
    warnings_conclude(&disk->warnings);
    engine->state.warnings = disk->warnings.list;
    buf_release(&unreadable);
}

/* Updates the warning "edited". This follows every task, even a failed one: any task may find a
 * local edit, and the warning matters most if the repair has failed. */
static void update_edited(struct engine *engine)
{
    struct engine_disk *disk = &engine->disk;
    struct buf paths = {0};
    recent_edits_expire(&disk->recent_edits, time(NULL));
    if (!disk->recent_edits.has_changed)
        return;
    disk->recent_edits.has_changed = false;
    recent_edits_list(&disk->recent_edits, &paths);
    warnings_set_edited(&disk->warnings, &paths);
    engine->state.warnings = disk->warnings.list;
    buf_release(&paths);
}

static void repeat_after_pause(struct engine *engine)
{
    engine->inspect_ms = now_ms(engine) + engine->pause_ms;
    engine->pause_ms = backoff_next(PAUSE_MIN_MS, PAUSE_MAX_MS, engine->pause_ms);
}

static void end_following(struct engine *engine)
{
    struct err why;
    /* A refresh that was postponed or has failed is still wanted. */
    engine->wants_refresh |= engine->task.refreshes && (engine->is_postponed || engine->task.code);
    if (engine->is_postponed)
        return;
    if (!engine->task.code) {
        engine->state.is_withheld = engine->trial.was_withholding;
        engine->is_current = !engine->state.is_withheld;
        engine->problem = (struct err){0};
        engine->state.full_disk = engine->disk.full;
        if (engine->state.full_disk.code)
            repeat_after_pause(engine);
        else
            engine->pause_ms = PAUSE_MIN_MS;
        engine->state.output_changed = engine->state.is_withheld
                                           ? engine->task.position.revision
                                           : engine->disk.accepted.output_changed;
        set_position(engine, &engine->task.position);
        warnings_advance(&engine->disk.warnings, engine->task.position.revision);
        update_warnings(engine);
        return;
    }
    engine->is_current &= engine->disk.is_complete && !engine->disk.edited;
    describe_failure(engine, &why);
    if (engine->disk.edited && engine->task.result.command != HOOK_VET)
        err_wrap(&why, why.code, "a local edit is not repaired");
    if (strcmp(why.text, engine->problem.text) != 0)
        say(engine, LOG_LEVEL_ERROR, why.text);
    engine->problem = why;
    repeat_after_pause(engine);
}

static void end_tidying(struct engine *engine)
{
    if (engine->job.step == engine_disk_review && engine->is_current)
        update_warnings(engine);
    if (!engine->task.code)
        return;
    say(engine, LOG_LEVEL_WARNING, engine->task.result.message);
    engine->scrub_ms = engine->collect_ms = now_ms(engine) + PAUSE_MAX_MS;
}

void engine_end_task(struct engine *engine)
{
    enum task kind = engine->task.kind;
    engine->task.kind = IDLE;
    engine->task.result.first = engine->task.position.revision;
    engine_disk_set_tree(&engine->disk, NULL);
    if (engine->disk.installer) {
        engine->state.files = installer_status_get(engine->disk.installer);
        memcpy(engine->state.exposure, engine->disk.exposure.warning, EXPOSURE_TEXT_SIZE);
        memcpy(engine->state.lockout, engine->disk.lockouts.warning, INSTALLER_WARNING_SIZE);
        engine->state.oldest_stored = engine->disk.accepted.oldest_stored;
        engine->state.erasure = engine->disk.accepted.erasure;
        update_edited(engine);
        if (engine->task.leaves_garbage && engine->collect_ms == NEVER)
            engine->collect_ms = now_ms(engine) + COLLECT_DELAY_MS;
    }
    if (kind == JUDGING)
        end_judging(engine);
    else if (kind == FOLLOWING)
        end_following(engine);
    else
        end_tidying(engine);
    wake(engine);
}

/* ---- the beginning of a task ---- */

static void begin_task(struct engine *engine, enum task kind)
{
    const struct engine_input *input = &engine->input;
    CHECK(engine->task.kind == IDLE && !engine->closed);
    memset(&engine->task, 0, sizeof engine->task);
    engine->task.kind = kind;
    engine->task.position = input->durable;
    engine->task.result = (struct hook_status){.outcome = HOOK_SUCCEEDED, .command = HOOK_CHECK};
    engine->disk.pass = (struct engine_pass){
        .side = kind == JUDGING ? SIDE_RECEIVED : SIDE_SHOWN,
        .installation = {.history = {input->durable.cluster_id, input->adopted},
                         .revision = input->durable.revision,
                         .fallback = input->fallback,
                         .erasure = input->erasure},
        .oldest_stored = input->oldest_stored,
        .undos = {.keys = input->undone,
                  .since = engine->state.installed.through,
                  .revision = input->durable.revision}};
}

void engine_check(struct engine *engine, kv_rev revision, bool is_repeat)
{
    begin_task(engine, JUDGING);
    engine->task.position.revision = revision;
    engine->task.is_repeat = is_repeat;
    engine->task.leaves_garbage = true;
    engine_begin_export(engine);
}

/* Returns true if the directory should have other files than at the last FOLLOWING. */
static bool has_goal_changed(const struct engine *engine)
{
    return engine->input.change_count != engine->followed_count ||
           engine_must_withhold(engine) != engine->trial.was_withholding;
}

static void begin_following(struct engine *engine)
{
    bool is_change = has_goal_changed(engine);
    begin_task(engine, FOLLOWING);
    engine->task.is_repeat = engine->problem.code && !is_change;
    engine->task.refreshes = engine->wants_refresh;
    /* Looking for local edits costs a stat of each file. Only a plain change of complete,
     * unrendered files skips it. */
    engine->task.inspects = !is_change || engine->trial.is_withheld || !engine->disk.is_complete ||
                            engine->options.render;
    engine->task.leaves_garbage = is_change;
    engine->is_current &= !is_change;
    if (engine->task.inspects)
        engine->inspect_ms = now_ms(engine) + ENGINE_INSPECT_MS;
    if (now_ms(engine) >= engine->patience_ms || (is_change && engine->is_postponed))
        engine->patience_ms = 0;
    engine->wants_refresh = engine->is_postponed = engine->trial.was_withholding = false;
    engine->followed_count = engine->input.change_count;
    engine_begin_export(engine);
}

static void begin_tidying(struct engine *engine, engine_step *step)
{
    begin_task(engine, TIDYING);
    engine_start_step(engine, step, engine_end_task);
}

/* Drops the exporter of received first. Its last export may be of a rejected state, whose objects
 * the scrub would otherwise keep. */
static void begin_scrub(struct engine *engine)
{
    export_free(engine->disk.exporters[SIDE_RECEIVED]);
    engine->disk.exporters[SIDE_RECEIVED] = NULL;
    begin_tidying(engine, engine_disk_scrub);
}

static void on_timer(uv_timer_t *timer)
{
    wake(timer->data);
}

/* Returns true if the installed files were on trial, and now have to be withheld or replaced. */
static bool is_return_due(const struct engine *engine)
{
    return engine->trial.return_revision && has_goal_changed(engine) &&
           (can_withhold(engine) || !engine->trial.fallback);
}

bool engine_is_review_due(const struct engine *engine)
{
    return engine->state.files.awaits_review && !hook_has_run_pending(engine->reload.hook);
}

/* Returns true if installer_confirm is due. The confirmation does not wait for --on-change to
 * succeed: until then, an adopted file stays when it is deleted in the cluster (install_loans.h),
 * and a host whose hook is broken must still delete such files. */
static bool is_confirmation_due(const struct engine *engine)
{
    const struct engine_input *input = &engine->input;
    bool shows_installed =
        engine->is_current && !input->has_unsaved_change && !has_goal_changed(engine);
    return engine->state.files.awaits_confirmation && shows_installed && !input->is_on_trial;
}

/* Begins the most urgent task, or sets the timer. While the engine is leaving, only the return to
 * the confirmed files may begin. */
static void begin_due_task(struct engine *engine)
{
    const struct engine_input *input = &engine->input;
    int64_t now = now_ms(engine);
    bool is_durable = !input->has_unsaved_change || MUTANT(ENGINE_INSTALLS_UNSAVED);
    bool may_follow = input->has_copy && (is_durable || engine_must_withhold(engine));
    int64_t repeat_ms = engine->is_postponed ? engine->patience_ms : engine->inspect_ms;
    int64_t follow_ms = !may_follow ? NEVER : has_goal_changed(engine) ? now : repeat_ms;
    /* The engine may still have data that the cluster has scrubbed. It scrubs its own copies once
     * the mirrors have erased theirs. */
    bool needs_scrub =
        (engine->state.oldest_stored < input->scrubbed || engine->state.erasure < input->erasure) &&
        input->scrubbed <= input->oldest_stored;
    if (engine->is_leaving) {
        if (may_follow && is_return_due(engine))
            begin_following(engine);
    } else if (engine_is_review_due(engine)) {
        begin_tidying(engine, engine_disk_review);
    } else if (is_confirmation_due(engine)) {
        begin_tidying(engine, engine_disk_confirm);
    } else if (now >= follow_ms) {
        begin_following(engine);
    } else if (needs_scrub && may_follow && engine->is_current && now >= engine->scrub_ms) {
        begin_scrub(engine);
    } else if (now >= engine->collect_ms) {
        engine->collect_ms = NEVER;
        begin_tidying(engine, engine_disk_collect);
    } else if (engine->reload.stage == PENDING_RECORDED || engine_has_obsolete_reserve(engine)) {
        begin_tidying(engine, NULL);
    } else {
        int64_t due_ms = follow_ms < engine->collect_ms ? follow_ms : engine->collect_ms;
        uv_timer_start(&engine->timer, on_timer, (uint64_t)(due_ms - now), 0);
    }
}

/* ---- the daemon's calls ---- */

static void update_text(char **text, const char *value)
{
    if (!value || strcmp(*text, value) == 0)
        return;
    free(*text);
    *text = mem_xstrdup(value);
}

void engine_turn(struct engine *engine, const struct engine_input *input)
{
    if (engine->closed)
        return;
    engine->input = *input;
    update_trial(engine);
    if (!input->awaits_source)
        engine->patience_ms = 0;
    if (engine->awaited == AWAITS_HOOK)
        engine_await_hook(engine);
    if (engine->is_current && engine->task.kind != FOLLOWING && !has_goal_changed(engine))
        set_position(engine, &input->durable);
    if (engine->task.kind != IDLE)
        return;
    update_text(&engine->name, input->name);
    update_text(&engine->group, input->group);
    begin_due_task(engine);
}

bool engine_needs_standstill(const struct engine *engine)
{
    return engine->task.kind == FOLLOWING;
}

bool engine_may_check(const struct engine *engine)
{
    bool is_saving = engine->input.has_unsaved_change && !engine->input.is_broken;
    return engine->task.kind == IDLE && !engine->closed && !is_saving &&
           !hook_needs_standstill(engine->reload.hook);
}

static bool is_reloading_return(const struct engine *engine)
{
    return engine->trial.has_returned && hook_has_run_pending(engine->reload.hook);
}

bool engine_leave(struct engine *engine)
{
    bool may_install =
        engine->task.kind == FOLLOWING && (engine->trial.fallback || engine->trial.return_revision);
    engine->is_leaving = true;
    bool needs_standstill = may_install || is_return_due(engine);
    if (!needs_standstill && !is_reloading_return(engine))
        return false;
    runner_shorten(engine->runner, 0);
    hook_wind_down(engine->reload.hook, needs_standstill);
    return true;
}

bool engine_has_left(const struct engine *engine)
{
    CHECK(engine->is_leaving);
    return engine->task.kind == IDLE && !is_return_due(engine) && !is_reloading_return(engine);
}

bool engine_retry(struct engine *engine)
{
    if (!engine->problem.code && !engine->state.full_disk.code)
        return false;
    engine->inspect_ms = 0;
    wake(engine);
    return true;
}

void engine_refresh(struct engine *engine)
{
    engine->wants_refresh = true;
    engine->inspect_ms = 0;
    wake(engine);
}

struct hook *engine_hook(struct engine *engine)
{
    return engine->reload.hook;
}

/* Returns true if a review might end one of the warnings; the host's report then waits for the
 * review. No review ends the warning "edited", so this kind delays no report. */
static bool depend_on_review(const struct host_warnings *warnings)
{
    struct cursor list = cursor_of(host_warnings_bytes(warnings));
    for (struct host_warning warning; host_warnings_next(&list, &warning);)
        if (warning.kind != HOST_WARNING_EDITED)
            return true;
    return false;
}

void engine_state_get(const struct engine *engine, struct engine_state *ret)
{
    *ret = engine->state;
    if (engine->input.oldest_stored < ret->oldest_stored)
        ret->oldest_stored = engine->input.oldest_stored;
    ret->overflowed = ret->is_withheld ? engine->trial.overflowed : 0;
    ret->are_warnings_in_doubt = engine_is_review_due(engine) && depend_on_review(&ret->warnings);
    ret->problem = engine->problem.code ? &engine->problem : NULL;
    ret->is_stuck =
        engine->task.kind == IDLE && engine->input.is_broken && engine->input.has_unsaved_change;
    ret->is_settled = engine->task.kind == IDLE && !has_goal_changed(engine) &&
                      !engine->is_postponed &&
                      (ret->problem || engine->reload.stage != PENDING_NEW);
}

/* ---- life ---- */

struct engine *engine_open(const struct engine_options *options)
{
    struct engine *engine = mem_xzalloc(sizeof *engine);
    engine->options = *options;
    engine->setup = engine_hash_setup(options);
    engine->name = mem_xstrdup("");
    engine->group = mem_xstrdup("");
    engine->followed_count = UINT64_MAX; /* so that the first turn sees a change */
    engine->collect_ms = NEVER;
    engine->pause_ms = PAUSE_MIN_MS;
    engine->patience_ms = now_ms(engine) + ENGINE_PATIENCE_MS;
    engine_disk_init(&engine->disk, &engine->options);
    reload_init(&engine->reload, &engine->options);
    engine->runner = runner_new(&(struct runner_options){.name = "check",
                                                         .data_path = options->data_route,
                                                         .loop = options->loop,
                                                         .say = options->say,
                                                         .say_context = options->context,
                                                         .ended = engine_on_run_ended,
                                                         .context = engine});
    engine->timer.data = engine->job.work.data = engine;
    CHECK(uv_timer_init(options->loop, &engine->timer) == 0);
    return engine;
}

static void destroy(struct engine *engine)
{
    void (*closed)(void *context) = engine->closed;
    void *context = engine->closed_context;
    engine_disk_release(&engine->disk);
    reload_release(&engine->reload);
    free(engine->name);
    free(engine->group);
    free(engine);
    closed(context);
}

void engine_unref(void *context)
{
    struct engine *engine = context;
    if (--engine->open_count == 0)
        engine_start_step(engine, engine_disk_close, destroy);
}

static void on_timer_closed(uv_handle_t *handle)
{
    engine_unref(handle->data);
}

void engine_close(struct engine *engine, void (*closed)(void *context), void *context)
{
    CHECK(closed && !engine->closed);
    engine->closed = closed;
    engine->closed_context = context;
    /* The hook, the runner and the timer, and a step or export that is under way. */
    engine->open_count = 3 + (engine->awaited == AWAITS_STEP || engine->awaited == AWAITS_EXPORT);
    hook_close(engine->reload.hook, engine_unref, engine);
    engine->reload.hook = NULL;
    runner_close(engine->runner, engine_unref);
    uv_close((uv_handle_t *)&engine->timer, on_timer_closed);
}
