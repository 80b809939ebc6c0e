/* What the two halves of the engine (engine.h) share. The engine does one task at a time.
 *
 * engine_uv.c decides which task is due, begins it, and draws the conclusions from its result. It
 * also has the calls of engine.h. engine_task_uv.c carries a task out, as a chain of steps
 * (engine_disk.h) and commands:
 *
 *     JUDGING     export received ─▶ make a tree ─▶ verdict
 *     FOLLOWING   export shown ─▶ [inspect] ─▶ find or make its tree ─▶ await the hook ─▶ install
 *                 or, to withhold: [inspect] ─▶ await the hook ─▶ install the confirmed tree
 *     TIDYING     review, confirm, scrub, collect, or only clear the pending paths and the reserve
 *
 * Invariants
 *   - A chain waits for one thing at a time, which engine.awaited names.
 *   - Each chain ends in engine_end_task, unless the engine is closed first. A chain that fails
 *     ends there too, with task.code and task.result set.
 *   - While a step runs, the worker owns engine.disk and engine.job.
 *
 * Loop thread only.
 */
#ifndef FS_SYNC_ENGINE_INTERNAL_UV_H
#define FS_SYNC_ENGINE_INTERNAL_UV_H

#include <uv.h>

#include "fs/hook/runner.h"
#include "fs/sync/engine_disk.h"
#include "fs/sync/reload.h"

enum task { IDLE, JUDGING, FOLLOWING, TIDYING };
enum awaited { AWAITS_NOTHING, AWAITS_STEP, AWAITS_EXPORT, AWAITS_COMMAND, AWAITS_HOOK };

typedef void continuation(struct engine *engine);

struct engine {
    struct engine_options options;
    struct engine_disk disk;
    struct reload reload;
    struct runner *runner;
    uv_timer_t timer;
    uint64_t setup; /* engine_hash_setup of the options */

    struct engine_input input;
    char *name, *group; /* they change only between tasks */
    struct engine_state state;
    struct err problem;
    uint64_t followed_count; /* the change_count at the last FOLLOWING */
    bool is_current;         /* the files of followed_count are installed */
    bool wants_refresh;
    int64_t inspect_ms, collect_ms, scrub_ms; /* when each is due */
    int64_t pause_ms;                         /* before a failed task is next repeated */
    /* After a start, no tree is made for shown before this time, unless the source answers earlier.
     * The source may have newer files (E7). */
    int64_t patience_ms; /* 0: that wait has ended */
    bool is_postponed;   /* the last FOLLOWING has ended early, to wait for the source */
    bool is_leaving;

    struct {
        kv_rev fallback;        /* of the durable files of shown; 0: they are not on trial */
        kv_rev overflowed;      /* as in engine_state */
        kv_rev return_revision; /* this field and the next: from disk.accepted, after each step */
        bool is_withheld;
        bool was_withholding; /* the last FOLLOWING has chosen the confirmed tree */
        bool has_returned;    /* the last installation was of the confirmed tree */
    } trial;

    struct {
        enum task kind;
        struct engine_position position;
        bool is_repeat; /* it repeats an earlier task, so its commands are not logged */
        /* is_test: it checks the installed files again, and stores no tree. inspects: it looks for
         * local edits. refreshes: it renders and checks the installed source again. */
        bool is_test, inspects, refreshes;
        /* has_met_damage: it has begun again after a damaged object. leaves_garbage: a collection
         * of unused objects has to follow. */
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

static inline void say(const struct engine *engine, enum log_level level, const char *line)
{
    engine->options.say(engine->options.context, level, line);
}

/* ---- engine_task_uv.c ---- */

/* Begins the chain of JUDGING or FOLLOWING. */
void engine_begin_export(struct engine *engine);
/* Runs step (may be NULL) on a worker, and then next on the loop. If the step fails, the task ends
 * instead, or begins again once if an object was damaged. */
void engine_start_step(struct engine *engine, engine_step *step, continuation *next);
/* Installs the tree of the pass once the hook allows that. While the chain is in AWAITS_HOOK, call
 * it again in each turn. */
void engine_await_hook(struct engine *engine);
/* Continues the chain after --render or --check. It is the callback of engine.runner. */
void engine_on_run_ended(void *context, const struct hook_status *result);
/* Returns a hash of the options that determine a tree, for tree_origin.setup. It is never 0. */
uint64_t engine_hash_setup(const struct engine_options *options);

/* ---- engine_uv.c ---- */

/* Records the result of the task, reports it, and requests a turn. */
void engine_end_task(struct engine *engine);
/* Counts down open_count of a closing engine. The last call frees it, after a final step. */
void engine_unref(void *context);
/* Returns true if the installed files await their review, and --on-change has run for them. */
bool engine_is_review_due(const struct engine *engine);
/* Returns true if the directory must have the confirmed tree instead of the files of shown. */
bool engine_must_withhold(const struct engine *engine);
/* Notes that a disk is full. Unconfirmed files are then withheld, if there is a confirmed tree to
 * return to. */
void engine_note_full_disk(struct engine *engine);
/* Returns true if disk space may still be reserved for a return, although no trial runs. */
bool engine_has_obsolete_reserve(const struct engine *engine);

#endif
