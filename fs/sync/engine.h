/* The state machine of "concordfs sync". It works on both sides of a gate, with or without --check:
 *
 *     received ─▶ export ─▶ [--render] ─▶ scope ─▶ [rules] ─▶ vet ─▶ [--check] ─▶ verdict
 *     shown    ─▶ export ─▶ its accepted tree ─▶ installer ─▶ hook
 *
 * Invariants
 *   E1  The directory follows the durable files of shown, so no crash takes it backwards.
 *   E2  A rendered tree is durable before its verdict, and is kept while the gate may return to its
 *       source. Files of shown without an accepted tree are rendered and checked first. So are
 *       those that repair a local edit. A failure of that changes nothing, and is a problem.
 *   E3  Installations and --on-change exclude each other, and no command of the hook begins on an
 *       incomplete tree.
 *   E4  A tree that equals the installed one causes no reload, and no check except in a test.
 *   E5  Whatever has caused a problem is repeated.
 *   E6  A start installs the accepted tree, and then renders it again: a template may have changed.
 *   E7  At a start, E2 and E6 wait up to ENGINE_PATIENCE_MS for the source. It may have newer
 *       files, such as the fix that was also made by hand.
 *   E8  As an exception to E1, unconfirmed files are withheld when the mirrors could not take them
 *       back: after engine_leave, with is_once, and once a disk has been full. The directory then
 *       has the confirmed tree, for which space was reserved. After a start, this lasts until the
 *       source confirms shown or the trial ends.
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
    struct kv *received, *shown; /* each is first used when it has a copy */
    struct layout layout;        /* as in export_options; its owner also as in installer_options */
    const char *directory;       /* absolute */
    const char *data_path, *data_route; /* the locked data folder: its absolute name; its route */
    const struct scope *scope;
    const char *render, *check, *on_change, *probe; /* each may be NULL */
    bool check_uses_candidate, deletes_strays;
    /* If set, each check tells it what would change. No state may then be passed on to shown. */
    const struct forecast_visitor *forecast;
    bool is_once;                 /* the daemon ends when it has heard from the source */
    int64_t timeout_ms, grace_ms; /* as in hook_options */
    struct uv_loop_s *loop;
    /* Requests engine_turn. The state of the engine or of its hook may have changed. */
    void (*wake)(void *context);
    /* Ends engine_check, and does not run within that call. */
    void (*decided)(void *context, const struct hook_status *result);
    void (*say)(void *context, enum log_level level, const char *line);
    void *context;
};

/* Returns true if an engine has begun an installation with that data folder. Needs no lock. */
bool engine_has_installed(const char *data_path);

/* It cannot fail: what goes wrong is a rejection or a problem. */
struct engine *engine_open(const struct engine_options *options);
/* Prepares a clean stop: the confirmed files replace unconfirmed ones, which nobody could take back
 * afterwards. Returns false if there is nothing to do. Otherwise go on with engine_turn until
 * engine_has_left, which may take as long as --on-change. No verdict follows. */
bool engine_leave(struct engine *engine);
bool engine_has_left(const struct engine *engine);
/* Kills running commands, and lets an installation end. Only the loop and the kvs have to run until
 * closed; the kvs may be stopping. No other callback but say runs any more. */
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
    kv_time adopted; /* of its source */
    struct engine_position durable;
    kv_rev fallback, scrubbed, erasure, oldest_stored;
    struct undone_keys undone;
    bool is_on_trial;         /* shown has unconfirmed files */
    bool is_wanted;           /* the source has confirmed shown, and has nothing newer */
    bool lacks_space;         /* a mirror */
    bool awaits_source;       /* it has neither confirmed shown, nor proved unreachable */
    const char *name, *group; /* of the host, for --render; they are copied, and may be NULL */
};

/* Call it between each turn of shown and that of the gate. */
void engine_turn(struct engine *engine, const struct engine_input *input);
/* Returns true while shown has to be held. */
bool engine_needs_standstill(const struct engine *engine);
/* Returns true if the gate may examine the next state. */
bool engine_may_check(const struct engine *engine);
/* Begins to check received, which stands still. is_repeat: that state has a verdict already. */
void engine_check(struct engine *engine, kv_rev revision, bool is_repeat);

/* Has the cause of a problem repeated at once. Returns false if there is none. */
bool engine_retry(struct engine *engine);
/* Has the present files compared, rendered and checked again, for example with a new template. */
void engine_refresh(struct engine *engine);
/* Returns NULL without --on-change and --probe. The engine opens and closes it. */
struct hook *engine_hook(struct engine *engine);

struct engine_state {
    struct engine_position installed; /* revision 0: nothing since the start */
    kv_rev output_changed;            /* as in host_report */
    kv_rev oldest_stored;             /* that of the input, or less */
    kv_rev erasure;                   /* the last one of the input that it has followed */
    bool is_settled;                  /* shown is installed or has a problem, and nothing runs */
    bool is_stuck;             /* nothing runs, and shown has files that it cannot save (E1) */
    const struct err *problem; /* why the directory is not as it should be, or NULL */
    bool is_withheld;          /* the directory has the confirmed revision instead of a newer one */
    kv_rev overflowed;         /* the revision that is withheld because of a full disk, or 0 */
    struct err full_disk;      /* NO_SPACE: the directory could take no change (E9) */
    struct installer_status files;
    char exposure[EXPOSURE_TEXT_SIZE];    /* exposure.warning */
    char lockout[INSTALLER_WARNING_SIZE]; /* lockouts.warning */
    struct host_warnings warnings;        /* of the installed files */
    bool are_warnings_in_doubt; /* --on-change has ended, and may have removed their cause */
};
void engine_state_get(const struct engine *engine, struct engine_state *ret);

#endif
