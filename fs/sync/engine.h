/* The state machine of "concordfs sync". It works on the two mirrors of a gate
 * (cluster/mirror/gate.h), with or without --check: *received* has the newest state from the
 * source, and *shown* has the state that the gate has accepted. README.md defines the other terms.
 *
 *     received ─▶ export ─▶ [--render] ─▶ scope ─▶ [rules] ─▶ vet ─▶ [--check] ─▶ verdict
 *     shown    ─▶ export ─▶ its accepted tree ─▶ installer ─▶ hook
 *
 * Invariants
 *   E1  The directory follows the durable files of shown, so no crash takes it backwards.
 *   E2  A rendered tree is durable before its verdict, and is kept while the gate may return to its
 *       source. If the files of shown have no accepted tree, they are rendered and checked before
 *       their installation. So are files that repair a local edit. If the rendering or the check
 *       fails, nothing changes, and the failure is reported as a problem.
 *   E3  Installations and --on-change exclude each other, and no command of the hook begins on an
 *       incomplete tree.
 *   E4  A tree that equals the installed one causes no reload, and no check except in a test.
 *   E5  A task that has caused a problem (engine_state.problem) is repeated.
 *   E6  A start installs the accepted tree, and then renders it again: a template may have changed.
 *   E7  At a start, the rendering and checking of E2 and E6 wait up to ENGINE_PATIENCE_MS for the
 *       source, which may have newer files. For example, a fix that was made by hand while the
 *       client was stopped may have been published too.
 *   E8  As an exception to E1, unconfirmed files are *withheld* when the mirrors could not take
 *       them back after a failed rollout: after engine_leave, with is_once, and once a disk has
 *       been full. The directory then has the confirmed tree, for which space was reserved. After a
 *       start, withheld files stay withheld until the source confirms shown or the trial ends.
 *   E9  A full disk stays a failure until a write succeeds, even if the directory is as it should
 *       be. Otherwise each rollout would take the host for healthy, and fail on it.
 *
 * Its files are in DATA/sync, apart from those of fs/hook. Loop thread only; it does not block.
 */
#ifndef FS_SYNC_ENGINE_H
#define FS_SYNC_ENGINE_H

#include "fs/hook/hook.h"
#include "fs/sync/exposure.h"
#include "fs/sync/installer.h"
#include "proto/host_warning.h"

#define ENGINE_INSPECT_MS 60000
#define ENGINE_PATIENCE_MS 5000

struct engine;

/* Everything is borrowed. */
struct engine_options {
    struct kv *received, *shown; /* neither is used before its mirror has a copy */
    struct layout layout;        /* as in export_options; layout.owner as in installer_options */
    const char *directory;       /* absolute */
    /* The locked data folder: its absolute name, and the path by which it is accessed
     * (proto/base/anchor.h). */
    const char *data_path, *data_route;
    const struct scope *scope;
    const char *render, *check, *on_change, *probe; /* each may be NULL */
    bool check_uses_candidate, deletes_strays;
    /* For a dry run, or NULL. Each check reports to this visitor what an installation would change.
     * The caller must then pass no state on to shown. */
    const struct forecast_visitor *forecast;
    bool is_once;                 /* the daemon ends when it has heard from the source */
    int64_t timeout_ms, grace_ms; /* as in hook_options */
    struct uv_loop_s *loop;
    /* Requests engine_turn. The state of the engine or of its hook may have changed. */
    void (*wake)(void *context);
    /* Delivers the verdict of engine_check. It is never called from within engine_check. */
    void (*decided)(void *context, const struct hook_status *result);
    void (*say)(void *context, enum log_level level, const char *line);
    void *context;
};

/* Returns true if an engine has begun an installation with that data folder. Needs no lock. */
bool engine_has_installed(const char *data_path);

/* It cannot fail. Errors appear later, as the rejection of a state or as engine_state.problem. */
struct engine *engine_open(const struct engine_options *options);
/* Prepares a clean stop: the confirmed files replace unconfirmed ones, which nobody could take back
 * afterwards. Returns false if there is nothing to do. Otherwise go on with engine_turn until
 * engine_has_left, which may take as long as --on-change. No verdict follows. */
bool engine_leave(struct engine *engine);
bool engine_has_left(const struct engine *engine);
/* Kills running commands, and lets a running installation finish. Until closed is called, only the
 * loop and the kvs have to run; the kvs may be stopping. No other callback but say runs any
 * more. */
void engine_close(struct engine *engine, void (*closed)(void *context), void *context);

/* As in host_report. */
struct engine_position {
    uint64_t cluster_id;
    kv_rev revision, through, returned_to;
};

/* Most fields are those of gate_state.mirror. */
struct engine_input {
    bool has_copy, has_unsaved_change, is_broken;
    uint64_t change_count;
    kv_time adopted; /* as in the feed_source of shown */
    struct engine_position durable;
    kv_rev fallback, scrubbed, erasure, oldest_stored;
    struct undone_keys undone;
    bool is_on_trial;         /* shown has unconfirmed files */
    bool is_wanted;           /* the source has confirmed shown, and has nothing newer */
    bool lacks_space;         /* a mirror cannot save because its disk is full */
    bool awaits_source;       /* the source has neither confirmed shown, nor proved unreachable */
    const char *name, *group; /* of the host, for --render; they are copied, and may be NULL */
};

/* Call it between each turn of shown and that of the gate. */
void engine_turn(struct engine *engine, const struct engine_input *input);
/* Returns true while the files of shown must not change. */
bool engine_needs_standstill(const struct engine *engine);
/* Returns true if the gate may examine the next state. */
bool engine_may_check(const struct engine *engine);
/* Begins to check received, which must not change until the verdict. is_repeat: the same state has
 * had a verdict before. */
void engine_check(struct engine *engine, kv_rev revision, bool is_repeat);

/* Repeats at once the task that has caused a problem or found the disk full. Returns false if there
 * is no such failure. */
bool engine_retry(struct engine *engine);
/* Requests that the present files are compared with the directory, rendered and checked again, for
 * example because a template has changed. */
void engine_refresh(struct engine *engine);
/* Returns NULL without --on-change and --probe. The engine opens and closes it. */
struct hook *engine_hook(struct engine *engine);

struct engine_state {
    struct engine_position installed; /* revision 0: nothing since the start */
    kv_rev output_changed;            /* as in host_report */
    kv_rev oldest_stored;             /* at most engine_input.oldest_stored */
    kv_rev erasure;                   /* the last engine_input.erasure that has been dealt with */
    bool is_settled;                  /* shown is installed or has a problem, and nothing runs */
    bool is_stuck;             /* nothing runs, and shown cannot make its files durable (E1) */
    const struct err *problem; /* why the directory is not as it should be, or NULL */
    bool is_withheld;          /* the directory has the confirmed revision instead of a newer one */
    kv_rev overflowed;         /* the revision that is withheld because of a full disk, or 0 */
    struct err full_disk;      /* NO_SPACE: the directory could take no change (E9) */
    struct installer_status files;
    char exposure[EXPOSURE_TEXT_SIZE];    /* exposure.warning */
    char lockout[INSTALLER_WARNING_SIZE]; /* lockouts.warning */
    struct host_warnings warnings;        /* of the installed files */
    /* --on-change has ended, and may have removed the cause of a warning, for example by a chmod.
     * The review that finds this out is still due. */
    bool are_warnings_in_doubt;
};
void engine_state_get(const struct engine *engine, struct engine_state *ret);

#endif
