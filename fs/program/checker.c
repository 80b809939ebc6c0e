#include "fs/program/checker.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/hook/runner.h"
#include "fs/program/candidate.h"
#include "fs/program/mountpoint.h"
#include "proto/base/mem.h"

#define FILES RECEIVER_FOLDER "/files"
#define CLOSE_POLL_NS NS_PER_MS

enum stage { IDLE, RUNNING, ENDED /* its candidate is being closed */ };

struct checker {
    struct mount *mount;
    struct host *host;
    const struct datadir *folder;
    struct runner *runner; /* NULL: it is closed */
    char *files_path;      /* the path of FILES, not its route (anchor.h) */
    bool is_stopping;

    enum stage stage;
    struct candidate *candidate;
    bool is_repeat; /* the run repeats a check, so it is logged only if the outcome differs */
    struct hook_status result;
};

/* ---- a run ---- */

/* On a full disk this fails. The check reports that, and the next one tries again. */
static void make_folder(const struct checker *checker)
{
    char *files = datadir_route(checker->folder, FILES);
    (void)mkdir(files, S_IRWXU);
    free(files);
}

static int64_t timeout_ms_of(const struct mount_options *options)
{
    return options->on_change_timeout_ms ? options->on_change_timeout_ms : HOOK_TIMEOUT_DEFAULT_MS;
}

static void on_run_ended(void *context, const struct hook_status *result)
{
    struct checker *checker = context;
    char *line = result->outcome == HOOK_SUCCEEDED
                     ? mem_xformat("check accepted revision %" PRId64, result->first)
                     : mem_xformat("check rejected revision %" PRId64 " with exit status %d%s%s",
                                   result->first, result->exit_status,
                                   result->message[0] ? ": " : "", result->message);
    if (!checker->is_repeat || result->outcome != checker->result.outcome)
        mount_say(checker->mount,
                  result->outcome == HOOK_SUCCEEDED ? LOG_LEVEL_INFO : LOG_LEVEL_WARNING, line);
    free(line);
    checker->result = *result;
    checker->stage = ENDED;
    event_loop_want_turn(checker->mount->events);
}

/* A state that cannot be checked is rejected. */
void checker_begin(struct checker *checker, kv_rev revision, bool is_repeat)
{
    const struct mount *mount = checker->mount;
    const struct mount_options *options = mount->options;
    struct err err = {0};
    CHECK(checker->stage == IDLE);
    checker->is_repeat = is_repeat;
    checker->stage = RUNNING;
    make_folder(checker);
    if (candidate_open(&checker->candidate, mount->events, mirror_kv(checker->host->received),
                       options, checker->files_path, &err) != ERR_OK) {
        struct hook_status result = {.outcome = HOOK_FAILED,
                                     .first = revision,
                                     .exit_status = EXIT_NOT_STARTED,
                                     .command = HOOK_CHECK};
        snprintf(result.message, sizeof result.message, "%.*s", HOST_REPORT_TEXT_SIZE - 1,
                 err.text);
        on_run_ended(checker, &result);
        return;
    }
    const struct launch launch = {.command = options->check,
                                  .mountpoint = mount->mountpoint,
                                  .revision = revision,
                                  .candidate = options->check_uses_candidate ? checker->files_path
                                                                             : mount->mountpoint,
                                  .overlay_fd = candidate_fd(checker->candidate)};
    runner_start(checker->runner,
                 &(struct run){.kind = HOOK_CHECK,
                               .launch = launch,
                               .timeout_ms = timeout_ms_of(options),
                               .is_quiet = checker->is_repeat},
                 NULL);
}

struct output_turn checker_turn(struct checker *checker, bool may_check)
{
    if (checker->stage == ENDED) {
        if (!candidate_close(checker->candidate))
            return (struct output_turn){OUTPUT_SKIPS_GATE,
                                        clock_monotonic_ns(clock_system()) + CLOSE_POLL_NS};
        checker->candidate = NULL;
        checker->stage = IDLE;
        if (!checker->is_stopping)
            gate_decide(checker->host->gate, &checker->result);
    }
    if (checker->is_stopping)
        return (struct output_turn){OUTPUT_SKIPS_GATE, INT64_MAX};
    return (struct output_turn){may_check ? OUTPUT_ALLOWS_CHECK : OUTPUT_DEFERS_CHECK, INT64_MAX};
}

/* ---- life ---- */

void checker_clear(const struct datadir *folder)
{
    char *parent = datadir_route(folder, RECEIVER_FOLDER), *path = datadir_path(folder, FILES);
    struct err ignored;
    if (access(parent, F_OK) == 0)
        (void)!mountpoint_clear(path, &ignored);
    free(path);
    free(parent);
}

struct checker *checker_new(struct mount *mount, struct host *host, const struct datadir *folder)
{
    struct checker *checker = mem_xzalloc(sizeof *checker);
    checker->mount = mount;
    checker->host = host;
    checker->folder = folder;
    checker->files_path = datadir_path(folder, FILES);
    checker->runner = runner_new(&(struct runner_options){.name = "check",
                                                          .data_path = folder->anchor->route,
                                                          .loop = event_loop_uv(mount->events),
                                                          .say = mount_say,
                                                          .say_context = mount,
                                                          .ended = on_run_ended,
                                                          .context = checker});
    return checker;
}

/* A command that was killed has no result, but its candidate must still be closed. */
static void on_runner_closed(void *context)
{
    struct checker *checker = context;
    checker->runner = NULL;
    if (checker->stage == RUNNING)
        checker->stage = ENDED;
    mirror_stop(checker->host->received);
}

void checker_stop(struct checker *checker)
{
    if (!checker)
        return;
    checker->is_stopping = true;
    runner_close(checker->runner, on_runner_closed);
}

bool checker_is_idle(const struct checker *checker)
{
    return !checker || (!checker->runner && checker->stage == IDLE);
}

void checker_free(struct checker *checker)
{
    if (!checker)
        return;
    free(checker->files_path);
    free(checker);
}
