/* The engine does one task at a time. Each is a chain of steps (engine_disk.h) and commands:
 *
 *     JUDGING     export received ─▶ make a tree ─▶ verdict
 *     FOLLOWING   export shown ─▶ [inspect] ─▶ find or make its tree ─▶ await the hook ─▶ install
 *                 or, by E8: [inspect] ─▶ await the hook ─▶ install the confirmed tree
 *     TIDYING     review, confirm, scrub, collect, or only clear the pending paths and the reserve
 *
 * The gate begins the first. engine_turn begins the others by comparing states, so there is no
 * event to lose. Any error ends the chain in fail. */
#include "fs/sync/engine.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <uv.h>

#include "fs/hook/cause.h"
#include "fs/hook/runner.h"
#include "fs/sync/engine_disk.h"
#include "fs/sync/reload.h"
#include "fs/sync/work_folder.h"
#include "proto/base/backoff.h"
#include "proto/base/hash.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"

#define PAUSE_MIN_MS 1000 /* before a problem is repeated; it doubles */
#define PAUSE_MAX_MS 30000
#define COLLECT_DELAY_MS 10000
#define LEAVING_TIMEOUT_MS 1000 /* of --render and --check */
#define NEVER INT64_MAX

enum task { IDLE, JUDGING, FOLLOWING, TIDYING };
enum awaited { AWAITS_NOTHING, AWAITS_STEP, AWAITS_EXPORT, AWAITS_COMMAND, AWAITS_HOOK };

typedef void continuation(struct engine *engine);

struct engine {
    struct engine_options options;
    struct engine_disk disk;
    struct reload reload;
    struct runner *runner;
    uv_timer_t timer;
    uint64_t setup;

    struct engine_input input;
    char *name, *group; /* they change only between tasks */
    struct engine_state state;
    struct err problem;
    uint64_t followed_count; /* the change_count at the last FOLLOWING */
    bool is_current;         /* those files are installed */
    bool wants_refresh;
    int64_t inspect_ms, collect_ms, scrub_ms; /* when each is due */
    int64_t pause_ms;
    int64_t patience_ms; /* when E7 ends; 0: it has */
    bool is_postponed;   /* the last FOLLOWING, by E7 */
    bool is_leaving;

    struct {
        kv_rev fallback;        /* of the durable files of shown; 0: they are not on trial */
        kv_rev overflowed;      /* as in engine_state */
        kv_rev return_revision; /* these two are those of disk.accepted, after the last step */
        bool is_withheld;
        bool was_withholding; /* the last FOLLOWING */
        bool has_returned;    /* the last installation was of the confirmed tree */
    } trial;

    struct {
        enum task kind;
        struct engine_position position;
        bool is_repeat; /* so its commands are not logged */
        bool is_test, inspects, refreshes;
        bool has_met_damage, leaves_garbage;
        struct hook_status result;
        enum err_code code; /* of a failed result */
    } task;
    enum awaited awaited;
    continuation *next;

    struct {
        uv_work_t work;
        engine_step *step; /* may be NULL */
        bool clears_pending, removes_reserve;
        struct err err;
        enum err_code code;
    } job;

    void (*closed)(void *context); /* not NULL: it is closing */
    void *closed_context;
    int open_count; /* of the timer, the runner, the hook, and a step or export */
};

static continuation begin_export, end_task, await_hook;
static void release(void *context);

static int64_t now_ms(const struct engine *engine)
{
    return (int64_t)uv_now(engine->options.loop);
}

static void wake(const struct engine *engine)
{
    engine->options.wake(engine->options.context);
}

static void say(const struct engine *engine, enum log_level level, const char *line)
{
    engine->options.say(engine->options.context, level, line);
}

static void on_left_out(void *context, const char *path)
{
    struct engine *engine = context;
    installer_spare(engine->disk.installer, path);
    if (engine->disk.pass.side != SIDE_SHOWN)
        return;
    char *line =
        mem_xformat("\"%s\" is still being written, and is left out until it is finished", path);
    say(context, LOG_LEVEL_WARNING, line);
    free(line);
}

/* ---- unconfirmed files (E8) ---- */

static bool can_withhold(const struct engine *engine)
{
    return engine->trial.fallback && engine->trial.fallback == engine->trial.return_revision;
}

static bool must_withhold(const struct engine *engine)
{
    bool awaits_source = engine->trial.is_withheld && !engine->input.is_wanted;
    bool will_stop =
        engine->is_leaving || (engine->options.is_once && !engine->input.awaits_source);
    return can_withhold(engine) && (will_stop || engine->trial.overflowed || awaits_source);
}

static void note_full_disk(struct engine *engine)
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
        note_full_disk(engine);
}

static bool has_obsolete_reserve(const struct engine *engine)
{
    return engine->disk.reserve.may_exist && !engine->trial.fallback;
}

/* ---- steps and commands ---- */

static void fail(struct engine *engine, enum hook_command command, const struct err *why);

static void run_job(uv_work_t *work)
{
    struct engine *engine = work->data;
    if (engine->job.clears_pending)
        installer_clear_pending(engine->disk.installer);
    if (engine->job.removes_reserve)
        reserve_remove(&engine->disk.reserve);
    engine->job.code =
        engine->job.step ? engine->job.step(&engine->disk, &engine->job.err) : ERR_OK;
}

static void on_job_done(uv_work_t *work, int status)
{
    struct engine *engine = work->data;
    (void)status;
    engine->awaited = AWAITS_NOTHING;
    engine_disk_log(&engine->disk);
    const struct accepted *accepted = &engine->disk.accepted;
    bool is_same_setup = accepted->trees[TREE_INSTALLED].origin.setup == engine->setup;
    engine->trial.return_revision = is_same_setup ? accepted_return_revision(accepted) : 0;
    engine->trial.is_withheld = accepted->is_withheld;
    if (engine->closed && engine->open_count && engine->job.step != engine_disk_export)
        release(engine);
    else if (engine->job.code)
        fail(engine, engine->job.step == engine_disk_read_output ? HOOK_RENDER : HOOK_VET,
             &engine->job.err);
    else
        engine->next(engine);
}

static void start_step(struct engine *engine, engine_step *step, continuation *next)
{
    CHECK(engine->awaited != AWAITS_STEP);
    engine->awaited = AWAITS_STEP;
    engine->next = next;
    engine->job.step = step;
    engine->job.removes_reserve = has_obsolete_reserve(engine);
    engine->job.clears_pending = engine->reload.stage == PENDING_RECORDED;
    if (engine->job.clears_pending)
        engine->reload.stage = PENDING_NONE;
    CHECK(uv_queue_work(engine->options.loop, &engine->job.work, run_job, on_job_done) == 0);
}

/* Exporting and rendering again replace a damaged object. */
static void repeat_after_damage(struct engine *engine)
{
    engine->task.has_met_damage = true;
    export_reset(engine->disk.exporters[engine->disk.pass.side]);
    begin_export(engine);
}

static void fail(struct engine *engine, enum hook_command command, const struct err *why)
{
    struct hook_status *result = &engine->task.result;
    if (why->code == ERR_CORRUPT && engine->disk.pass.source && !engine->task.has_met_damage) {
        say(engine, LOG_LEVEL_WARNING, why->text);
        start_step(engine, engine_disk_clean, repeat_after_damage);
        return;
    }
    *result = (struct hook_status){.outcome = HOOK_FAILED, .exit_status = 1, .command = command};
    cause_append(result->message, sizeof result->message, why->text);
    engine->task.code = why->code;
    if (why->code == ERR_NO_SPACE)
        note_full_disk(engine);
    start_step(engine, engine_disk_clean, end_task);
}

/* Makes the accepted tree of the source that of the pass. Returns false if there is none. */
static bool find_tree(struct engine *engine)
{
    struct engine_disk *disk = &engine->disk;
    const struct accepted_tree *tree = accepted_find(&disk->accepted, &disk->pass.tree.origin);
    if (tree)
        engine_disk_set_tree(disk, file_set_ref(tree->files));
    return tree != NULL;
}

/* A bare directory, as on a tmpfs at boot, has no edit that a failure should preserve. */
static void on_run_ended(void *context, const struct hook_status *result)
{
    struct engine *engine = context;
    engine->awaited = AWAITS_NOTHING;
    if (result->outcome != HOOK_FAILED) {
        engine->next(engine);
    } else if (engine->disk.pass.is_bare && find_tree(engine)) {
        start_step(engine, engine_disk_clean, await_hook);
    } else {
        engine->task.result = *result;
        engine->task.code = ERR_CONFLICT;
        start_step(engine, engine_disk_clean, end_task);
    }
}

static void start_command(struct engine *engine, struct run *run, continuation *next)
{
    const struct engine_options *options = &engine->options;
    run->launch.mountpoint = options->directory;
    run->launch.revision = engine->task.position.revision;
    run->timeout_ms = options->timeout_ms ? options->timeout_ms : HOOK_TIMEOUT_DEFAULT_MS;
    if (engine->is_leaving)
        run->timeout_ms = LEAVING_TIMEOUT_MS;
    run->is_quiet = engine->task.is_repeat;
    engine->awaited = AWAITS_COMMAND;
    engine->next = next;
    runner_start(engine->runner, run, NULL);
}

/* ---- making a tree ---- */

static void accept_tree(struct engine *engine)
{
    start_step(engine, engine->task.is_test ? engine_disk_clean : engine_disk_accept,
               engine->task.kind == JUDGING ? end_task : await_hook);
}

static void run_check(struct engine *engine)
{
    const struct engine_options *options = &engine->options;
    struct run run = {.kind = HOOK_CHECK,
                      .launch = {.command = options->check,
                                 .candidate = options->check_uses_candidate
                                                  ? engine->disk.candidate_path
                                                  : options->directory,
                                 .overlay_fd = engine->disk.pass.overlay_fd,
                                 .overlay_kind = OVERLAY_LAYER}};
    start_command(engine, &run, accept_tree);
}

/* The gate sees no undo if other keys have changed meanwhile, but the output shows it. */
static bool needs_check(const struct engine *engine, const struct file_set *files)
{
    const struct engine_disk *disk = &engine->disk;
    bool is_repair = engine->task.kind == FOLLOWING && disk->edited;
    bool is_unchanged = accepted_has_files(&disk->accepted, TREE_INSTALLED, files);
    bool is_undo = !engine->reload.has_succeeded &&
                   accepted_has_files(&disk->accepted, TREE_APPLIED, files) &&
                   !MUTANT(ENGINE_CHECKS_UNDO);
    return engine->options.check &&
           (engine->task.is_test || is_repair || !(is_unchanged || is_undo));
}

/* Returns true if files is empty after a change of the options, and would delete installed ones. */
static bool is_emptied_by_options(const struct engine *engine, const struct file_set *files)
{
    const struct accepted_tree *installed = &engine->disk.accepted.trees[TREE_INSTALLED];
    if (file_set_count(files) || installed->origin.setup == engine->setup)
        return false;
    for (size_t i = 0; i < file_set_count(installed->files); i++)
        if (scope_contains(engine->options.scope, file_set_at(installed->files, i)->path))
            return true;
    return false;
}

static void vet_tree(struct engine *engine)
{
    struct engine_pass *pass = &engine->disk.pass;
    struct file_set *selected;
    struct err err;
    if (scope_select(engine->options.scope, pass->tree.files, &selected, &err) != ERR_OK) {
        fail(engine, HOOK_VET, &err);
        return;
    }
    engine_disk_set_tree(&engine->disk, selected);
    if (is_emptied_by_options(engine, selected)) {
        fail(engine, HOOK_VET,
             &(struct err){ERR_CONFLICT, "the new options select no file, so the old files stay; "
                                         "correct -o prefix= or the PATHs"});
        return;
    }
    pass->needs_check = needs_check(engine, selected);
    start_step(engine, engine_disk_vet, pass->needs_check ? run_check : accept_tree);
}

static void read_output(struct engine *engine)
{
    start_step(engine, engine_disk_read_output, vet_tree);
}

static void run_renderer(struct engine *engine)
{
    const struct engine_disk *disk = &engine->disk;
    struct run run = {.kind = HOOK_RENDER,
                      .launch = {.command = engine->options.render,
                                 .source = disk->source_path,
                                 .candidate = disk->candidate_path,
                                 .host_name = engine->name,
                                 .group = engine->group,
                                 .is_private = work_folder_is_private(disk->pass.source)}};
    start_command(engine, &run, read_output);
}

static void make_tree(struct engine *engine)
{
    engine->task.leaves_garbage = true;
    if (engine->options.render) {
        start_step(engine, engine_disk_prepare_render, run_renderer);
        return;
    }
    engine_disk_set_tree(&engine->disk, file_set_ref(engine->disk.pass.source));
    vet_tree(engine);
}

/* ---- installing ---- */

static void on_installed(struct engine *engine)
{
    struct engine_disk *disk = &engine->disk;
    char line[64];
    snprintf(line, sizeof line, "installed revision %" PRId64, engine->task.position.revision);
    if (disk->pending.size)
        say(engine, LOG_LEVEL_INFO, line);
    reload_set_files(&engine->reload, disk->pass.tree.files, &disk->pending);
    end_task(engine);
}

/* --on-change has run for the installed files. */
static bool is_review_due(const struct engine *engine)
{
    return engine->state.files.awaits_review && !hook_has_run_pending(engine->reload.hook);
}

static void await_hook(struct engine *engine)
{
    struct engine_disk *disk = &engine->disk;
    disk->pass.installation.follows_success = engine->reload.has_succeeded;
    bool withholds = engine->trial.was_withholding;
    if (disk->is_complete && !disk->edited && !withholds && !disk->accepted.is_withheld &&
        accepted_has_files(&disk->accepted, TREE_INSTALLED, disk->pass.tree.files)) {
        start_step(engine, engine_disk_note_installed, end_task);
    } else if (hook_needs_standstill(engine->reload.hook)) {
        engine->awaited = AWAITS_HOOK;
    } else if (is_review_due(engine)) {
        engine->state.files.awaits_review = false;
        start_step(engine, engine_disk_review, await_hook);
    } else {
        reload_pause(&engine->reload);
        engine->trial.has_returned =
            accepted_has_files(&disk->accepted, TREE_CONFIRMED, disk->pass.tree.files);
        start_step(engine, withholds ? engine_disk_withhold : engine_disk_install, on_installed);
    }
}

/* E2 cannot repair an edit, because shown lacks the source of the confirmed tree. */
static void continue_withholding(struct engine *engine)
{
    if (!engine->disk.edited || engine->disk.pass.is_bare) {
        await_hook(engine);
    } else if (engine->patience_ms) {
        engine->is_postponed = true;
        end_task(engine);
    } else {
        fail(engine, HOOK_VET,
             &(struct err){ERR_CONFLICT,
                           "a local edit stays until the result of the rollout is known"});
    }
}

static void withhold(struct engine *engine)
{
    struct engine_disk *disk = &engine->disk;
    kv_rev revision = engine->trial.fallback;
    engine->trial.was_withholding = true;
    engine->task.position.revision = engine->task.position.through = revision;
    engine_disk_set_tree(disk, file_set_ref(disk->accepted.trees[TREE_CONFIRMED].files));
    if (disk->accepted.is_withheld) {
        start_step(engine, engine_disk_inspect, continue_withholding);
        return;
    }
    say(engine, LOG_LEVEL_NOTICE,
        engine->trial.overflowed && !engine->is_leaving
            ? "returning to the confirmed files, because the disk is full"
            : "returning to the confirmed files before the stop");
    await_hook(engine);
}

/* Applies E2, E6 and E7. An edit may be newer than the candidate, but does not delay a return. */
static void choose_tree(struct engine *engine)
{
    const struct engine_disk *disk = &engine->disk;
    const struct accepted_tree *tree = &disk->pass.tree;
    bool renders = engine->options.render != NULL, is_known = find_tree(engine);
    bool is_installed =
        is_known && accepted_has_files(&disk->accepted, TREE_INSTALLED, tree->files);
    bool is_new_output =
        renders && accepted_has_origin(&disk->accepted, TREE_CANDIDATE, &tree->origin);
    bool is_repair = disk->edited && (is_installed || is_new_output);
    bool is_refresh = engine->task.refreshes && is_installed && !is_new_output;
    if (!is_known || is_repair || is_refresh || (renders && engine->task.has_met_damage)) {
        engine->is_postponed = engine->patience_ms && !disk->pass.is_bare;
        if (engine->is_postponed)
            end_task(engine);
        else
            make_tree(engine);
        return;
    }
    if (renders && is_installed && !is_new_output && !engine->state.installed.revision)
        engine_refresh(engine);
    await_hook(engine);
}

/* ---- exporting ---- */

static uint64_t hash_text(uint64_t seed, const char *text)
{
    return hash_bytes(seed, text ? bytes_of(text, strlen(text) + 1) : BYTES_EMPTY);
}

static void use_source(struct engine *engine)
{
    struct engine_disk *disk = &engine->disk;
    struct tree_origin *origin = &disk->pass.tree.origin;
    for (enum engine_side side = 0; side < SIDE_COUNT; side++)
        if (disk->exporters[side])
            export_share(disk->exporters[disk->pass.side], export_files(disk->exporters[side]));
    disk->pass.source = export_files(disk->exporters[disk->pass.side]);
    *origin =
        (struct tree_origin){.source = file_set_digest(disk->pass.source), .setup = engine->setup};
    if (engine->options.render && engine->name[0])
        origin->host = hash_text(hash_text(0, engine->name), engine->group);
    if (engine->task.kind == JUDGING) {
        engine->task.is_test =
            engine->task.is_repeat && accepted_has_origin(&disk->accepted, TREE_INSTALLED, origin);
        make_tree(engine);
    } else if (engine->task.inspects || disk->edited) {
        start_step(engine, engine_disk_inspect, choose_tree);
    } else {
        choose_tree(engine);
    }
}

static void on_exported(void *context, const struct err *err)
{
    struct engine *engine = context;
    engine->awaited = AWAITS_NOTHING;
    if (engine->closed)
        release(engine);
    else if (err)
        fail(engine, HOOK_VET, err);
    else
        use_source(engine);
}

static void resume_export(struct engine *engine)
{
    engine->awaited = AWAITS_EXPORT;
    export_resume(engine->disk.exporters[engine->disk.pass.side]);
}

static void offload_export(void *context)
{
    start_step(context, engine_disk_export, resume_export);
}

static void begin_export(struct engine *engine)
{
    const struct engine_options *options = &engine->options;
    struct engine_disk *disk = &engine->disk;
    enum engine_side side = disk->pass.side;
    if (!disk->installer) {
        start_step(engine, engine_disk_open, begin_export);
        return;
    }
    if (engine->task.kind == FOLLOWING && must_withhold(engine)) {
        withhold(engine);
        return;
    }
    if (!disk->exporters[side])
        disk->exporters[side] = export_new(
            &(struct export_options){.kv = side == SIDE_SHOWN ? options->shown : options->received,
                                     .layout = options->layout,
                                     .scope = options->render ? NULL : options->scope,
                                     .objects = disk->objects,
                                     .previous = disk->accepted.source,
                                     .offload = offload_export,
                                     .updated = on_exported,
                                     .left_out = on_left_out,
                                     .context = engine});
    engine->awaited = AWAITS_EXPORT;
    export_update(disk->exporters[side]);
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
    if (engine->task.code && !engine->task.is_repeat) {
        describe_failure(engine, &why);
        say(engine, LOG_LEVEL_WARNING, why.text);
    }
    if (engine->patience_ms && !engine->task.code) /* for the gate to pass the state on */
        engine->patience_ms = now_ms(engine) + ENGINE_PATIENCE_MS;
    engine->options.decided(engine->options.context, &engine->task.result);
}

static void set_position(struct engine *engine, const struct engine_position *position)
{
    engine->state.installed = *position;
    reload_set_position(&engine->reload, position);
}

static void end_following(struct engine *engine)
{
    struct err why;
    engine->wants_refresh |= engine->task.refreshes && (engine->is_postponed || engine->task.code);
    if (engine->is_postponed)
        return;
    if (!engine->task.code) {
        engine->state.is_withheld = engine->trial.was_withholding;
        engine->is_current = !engine->state.is_withheld;
        engine->problem = (struct err){0};
        engine->pause_ms = PAUSE_MIN_MS;
        engine->state.output_changed = engine->state.is_withheld
                                           ? engine->task.position.revision
                                           : engine->disk.accepted.output_changed;
        set_position(engine, &engine->task.position);
        return;
    }
    engine->is_current &= engine->disk.is_complete && !engine->disk.edited;
    describe_failure(engine, &why);
    if (engine->disk.edited && engine->task.result.command != HOOK_VET)
        err_wrap(&why, why.code, "a local edit is not repaired");
    if (strcmp(why.text, engine->problem.text) != 0)
        say(engine, LOG_LEVEL_ERROR, why.text);
    engine->problem = why;
    engine->inspect_ms = now_ms(engine) + engine->pause_ms;
    engine->pause_ms = backoff_next(PAUSE_MIN_MS, PAUSE_MAX_MS, engine->pause_ms);
}

static void end_tidying(struct engine *engine)
{
    if (!engine->task.code)
        return;
    say(engine, LOG_LEVEL_WARNING, engine->task.result.message);
    engine->scrub_ms = engine->collect_ms = now_ms(engine) + PAUSE_MAX_MS;
}

static void end_task(struct engine *engine)
{
    enum task kind = engine->task.kind;
    engine->task.kind = IDLE;
    engine->task.result.first = engine->task.position.revision;
    engine_disk_set_tree(&engine->disk, NULL);
    if (engine->disk.installer) {
        engine->state.files = installer_status_get(engine->disk.installer);
        memcpy(engine->state.exposure, engine->disk.exposure.warning, EXPOSURE_TEXT_SIZE);
        engine->state.oldest_stored = engine->disk.accepted.oldest_stored;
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
                         .fallback = input->fallback},
        .oldest_stored = input->oldest_stored,
        .undos = {input->undone, engine->state.installed.through, input->durable.revision}};
}

void engine_check(struct engine *engine, kv_rev revision, bool is_repeat)
{
    begin_task(engine, JUDGING);
    engine->task.position.revision = revision;
    engine->task.is_repeat = is_repeat;
    engine->task.leaves_garbage = true;
    begin_export(engine);
}

/* Returns true if the directory should have other files than at the last FOLLOWING. */
static bool has_goal_changed(const struct engine *engine)
{
    return engine->input.change_count != engine->followed_count ||
           must_withhold(engine) != engine->trial.was_withholding;
}

static void begin_following(struct engine *engine)
{
    bool is_change = has_goal_changed(engine);
    begin_task(engine, FOLLOWING);
    engine->task.is_repeat = engine->problem.code && !is_change;
    engine->task.refreshes = engine->wants_refresh;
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
    begin_export(engine);
}

static void begin_tidying(struct engine *engine, engine_step *step)
{
    begin_task(engine, TIDYING);
    start_step(engine, step, end_task);
}

/* The last export of received may be of a rejected state. */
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

/* The installed files were on trial, and are to be withheld or replaced. */
static bool is_return_due(const struct engine *engine)
{
    return engine->trial.return_revision && has_goal_changed(engine) &&
           (can_withhold(engine) || !engine->trial.fallback);
}

/* It does not wait for --on-change, because a host whose hook is broken must still delete files. */
static bool is_confirmation_due(const struct engine *engine)
{
    const struct engine_input *input = &engine->input;
    bool shows_installed =
        engine->is_current && !input->has_unsaved_change && !has_goal_changed(engine);
    return engine->state.files.awaits_confirmation && shows_installed && !input->is_on_trial;
}

static void begin_due_task(struct engine *engine)
{
    const struct engine_input *input = &engine->input;
    int64_t now = now_ms(engine);
    bool is_durable = !input->has_unsaved_change || MUTANT(ENGINE_INSTALLS_UNSAVED);
    bool may_follow = input->has_copy && (is_durable || must_withhold(engine));
    int64_t repeat_ms = engine->is_postponed ? engine->patience_ms : engine->inspect_ms;
    int64_t follow_ms = !may_follow ? NEVER : has_goal_changed(engine) ? now : repeat_ms;
    bool needs_scrub =
        engine->state.oldest_stored < input->scrubbed && input->scrubbed <= input->oldest_stored;
    if (engine->is_leaving) {
        if (may_follow && is_return_due(engine))
            begin_following(engine);
    } else if (is_review_due(engine)) {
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
    } else if (engine->reload.stage == PENDING_RECORDED || has_obsolete_reserve(engine)) {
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
        await_hook(engine);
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
    if (!engine->problem.code)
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

void engine_state_get(const struct engine *engine, struct engine_state *ret)
{
    *ret = engine->state;
    if (engine->input.oldest_stored < ret->oldest_stored)
        ret->oldest_stored = engine->input.oldest_stored;
    ret->overflowed = ret->is_withheld ? engine->trial.overflowed : 0;
    ret->problem = engine->problem.code ? &engine->problem : NULL;
    ret->is_settled = engine->task.kind == IDLE && !has_goal_changed(engine) &&
                      !engine->is_postponed &&
                      (ret->problem || engine->reload.stage != PENDING_NEW);
}

/* ---- life ---- */

/* The order of the paths does not count. */
static uint64_t hash_setup(const struct engine_options *options)
{
    uint64_t hash = hash_text(hash_text(0, options->directory), options->render);
    hash = hash_bytes(hash, options->layout.prefix);
    for (size_t i = 0; options->scope && i < options->scope->count; i++)
        hash += hash_text(options->scope->paths[i].is_folder, options->scope->paths[i].path);
    return hash | 1;
}

struct engine *engine_open(const struct engine_options *options)
{
    struct engine *engine = mem_xzalloc(sizeof *engine);
    engine->options = *options;
    engine->setup = hash_setup(options);
    engine->name = mem_xstrdup("");
    engine->group = mem_xstrdup("");
    engine->followed_count = UINT64_MAX;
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
                                                         .ended = on_run_ended,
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

static void release(void *context)
{
    struct engine *engine = context;
    if (--engine->open_count == 0)
        start_step(engine, engine_disk_close, destroy);
}

static void on_timer_closed(uv_handle_t *handle)
{
    release(handle->data);
}

void engine_close(struct engine *engine, void (*closed)(void *context), void *context)
{
    CHECK(closed && !engine->closed);
    engine->closed = closed;
    engine->closed_context = context;
    engine->open_count = 3 + (engine->awaited == AWAITS_STEP || engine->awaited == AWAITS_EXPORT);
    hook_close(engine->reload.hook, release, engine);
    engine->reload.hook = NULL;
    runner_close(engine->runner, release);
    uv_close((uv_handle_t *)&engine->timer, on_timer_closed);
}
