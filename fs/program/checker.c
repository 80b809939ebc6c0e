#include "fs/program/checker.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/hook/runner.h"
#include "fs/program/candidate.h"
#include "fs/program/mountpoint.h"
#include "proto/base/mem.h"

#define FOLDER "candidate"
#define FILES FOLDER "/files"
#define APPLIED FOLDER "/applied"
#define CLOSE_POLL_NS NS_PER_MS

enum stage { IDLE, RUNNING, ENDED /* its candidate is being closed */ };

struct checker {
    struct mount *mount;
    const struct datadir *folder;
    struct mirror_slots *slots;
    struct mirror *received;
    struct gate *gate;
    struct runner *runner;   /* NULL: it is closed */
    char *path, *files_path; /* the route of FOLDER; the name of FILES */
    uint64_t unapplied;      /* as in APPLIED */
    bool is_stopping;

    enum stage stage;
    struct candidate *candidate;
    bool is_repeat; /* so only a change of the result is logged */
    struct hook_status result;
};

/* ---- callbacks of the mirror and the gate ---- */

static void wake(void *context)
{
    event_loop_want_turn(((struct checker *)context)->mount->events);
}

static void say(void *context, enum log_level level, const char *line)
{
    mount_say(((struct checker *)context)->mount, level, line);
}

static void on_adopted(void *context)
{
    gate_adopt(((struct checker *)context)->gate);
}

static struct bytes get_prefix(void *context)
{
    return bytes_of_text(((struct checker *)context)->mount->options->fs.prefix);
}

/* ---- the last applied files ---- */

static int open_applied(const struct checker *checker, int flags)
{
    char *path = datadir_route(checker->folder, APPLIED);
    int fd = open(path, flags | O_NOFOLLOW | O_CLOEXEC, S_IRUSR | S_IWUSR);
    free(path);
    return fd;
}

static void load_applied(struct checker *checker)
{
    uint8_t stored[sizeof checker->unapplied];
    int fd = open_applied(checker, O_RDONLY);
    if (fd < 0)
        return;
    if (read(fd, stored, sizeof stored) == sizeof stored)
        checker->unapplied = get_le64(stored);
    close(fd);
}

static void save_applied(struct checker *checker)
{
    struct gate_state state;
    uint8_t stored[sizeof checker->unapplied];
    gate_state_get(checker->gate, &state);
    if (state.unapplied == checker->unapplied)
        return;
    checker->unapplied = state.unapplied;
    put_le64(stored, state.unapplied);
    int fd = open_applied(checker, O_WRONLY | O_CREAT);
    if (fd < 0)
        return;
    (void)!write(fd, stored, sizeof stored);
    close(fd);
}

/* ---- a run ---- */

/* On a full disk this fails. The seed or the check reports that, and the next one tries again. */
static void make_folders(const struct checker *checker)
{
    char *files = datadir_route(checker->folder, FILES);
    (void)mkdir(checker->path, S_IRWXU);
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
        say(checker, result->outcome == HOOK_SUCCEEDED ? LOG_LEVEL_INFO : LOG_LEVEL_WARNING, line);
    free(line);
    checker->result = *result;
    checker->stage = ENDED;
    wake(checker);
}

/* A state that cannot be checked is rejected. */
static void begin_check(void *context, kv_rev revision)
{
    struct checker *checker = context;
    const struct mount *mount = checker->mount;
    const struct mount_options *options = mount->options;
    struct err err = {0};
    struct gate_state state;
    CHECK(checker->stage == IDLE);
    gate_state_get(checker->gate, &state);
    checker->is_repeat = !state.is_checking;
    checker->stage = RUNNING;
    make_folders(checker);
    if (candidate_open(&checker->candidate, mount->events, mirror_kv(checker->received), options,
                       checker->files_path, &err) != ERR_OK) {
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

int64_t checker_turn(struct checker *checker, bool may_check)
{
    struct mirror_state received;
    mirror_state_get(checker->received, &received);
    if (!received.has_copy && !received.is_seeding)
        make_folders(checker);
    int64_t due_ns = mirror_turn(checker->received);
    if (checker->stage == ENDED) {
        if (!candidate_close(checker->candidate))
            return clock_monotonic_ns(clock_system()) + CLOSE_POLL_NS;
        checker->candidate = NULL;
        checker->stage = IDLE;
        if (!checker->is_stopping)
            gate_decide(checker->gate, &checker->result);
    }
    if (checker->is_stopping)
        return due_ns;
    int64_t gate_due_ns = gate_turn(checker->gate, may_check);
    save_applied(checker);
    return gate_due_ns < due_ns ? gate_due_ns : due_ns;
}

/* ---- life ---- */

/* A daemon that was killed may have left a dead mount. */
static char *clear_files_path(const struct datadir *folder)
{
    char *path = mem_xformat("%s/" FILES, folder->path);
    struct err ignored;
    (void)!mountpoint_clear(path, &ignored);
    return path;
}

void checker_remove(const struct datadir *folder)
{
    char *path = datadir_route(folder, FOLDER);
    if (access(path, F_OK) == 0) {
        free(clear_files_path(folder));
        mirror_slots_leveldb_remove(path);
    }
    free(path);
}

enum err_code checker_open(struct checker **ret, struct mount *mount, const struct datadir *folder,
                           struct mirror *shown, struct err *err)
{
    struct checker *checker = mem_xzalloc(sizeof *checker);
    checker->mount = mount;
    checker->folder = folder;
    checker->path = datadir_route(folder, FOLDER);
    checker->files_path = clear_files_path(folder);
    checker->slots = mirror_slots_leveldb_new(checker->path);
    enum err_code code =
        mirror_open(&checker->received,
                    &(struct mirror_options){.slots = checker->slots,
                                             .worker = event_loop_worker(mount->events),
                                             .clock = clock_system(),
                                             .wake = wake,
                                             .say = say,
                                             .adopted = on_adopted,
                                             .context = checker},
                    err);
    if (code) {
        checker_close(checker);
        return code;
    }
    load_applied(checker);
    checker->gate = gate_new(&(struct gate_options){.received = checker->received,
                                                    .shown = shown,
                                                    .patience_ms = mount->options->fs.timeo_ms / 2,
                                                    .unapplied = checker->unapplied,
                                                    .prefix = get_prefix,
                                                    .check = begin_check,
                                                    .context = checker});
    if (mount->options->on_change || mount->options->probe) /* they have no result yet */
        gate_note_hook(checker->gate, &(struct hook_status){.outcome = HOOK_SUCCEEDED});
    checker->runner = runner_new(&(struct runner_options){.name = "check",
                                                          .data_path = folder->anchor->route,
                                                          .loop = event_loop_uv(mount->events),
                                                          .say = say,
                                                          .say_context = checker,
                                                          .ended = on_run_ended,
                                                          .context = checker});
    *ret = checker;
    return ERR_OK;
}

struct mirror *checker_mirror(struct checker *checker)
{
    return checker->received;
}

struct gate *checker_gate(struct checker *checker)
{
    return checker->gate;
}

static void on_runner_closed(void *context)
{
    struct checker *checker = context;
    checker->runner = NULL;
    if (checker->stage == RUNNING)
        checker->stage = ENDED;
    mirror_stop(checker->received);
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
    return !checker ||
           (!checker->runner && checker->stage == IDLE && mirror_is_idle(checker->received));
}

void checker_close(struct checker *checker)
{
    if (!checker)
        return;
    gate_free(checker->gate);
    mirror_close(checker->received);
    mirror_slots_leveldb_free(checker->slots);
    free(checker->path);
    free(checker->files_path);
    free(checker);
}
