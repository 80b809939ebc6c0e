#include "fs/program/client_status.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "config.h"
#include "proto/base/mem.h"
#include "proto/status.h"

/* Writes a line, and frees value. */
static void write_taken(const struct status_writer *to, enum status_key key, char *value)
{
    status_write_text(to, key, value);
    free(value);
}

static void write_copy(const struct status_writer *to, struct kv *copy,
                       const struct mirror_state *state)
{
    struct kv_status kv;
    kv_status_get(copy, &kv);
    /* A clock that was set back must not make an old copy look new. */
    int64_t age_s = llabs(clock_wall_ns(clock_system()) - state->confirmed) / NS_PER_S;
    status_write_format(to, STATUS_CLUSTER, "%016" PRIx64, state->source.cluster_id);
    write_taken(to, STATUS_PREFIX, bytes_to_text(state->source.prefix));
    status_write_number(to, STATUS_REVISION, (uint64_t)state->revision);
    if (state->is_on_trial)
        status_write_text(to, STATUS_ROLLOUT, "the files are not confirmed yet");
    else if (state->source.returned_to)
        status_write_format(to, STATUS_ROLLOUT, "returned to the files of revision %" PRId64,
                            state->source.returned_to);
    status_write_number(to, STATUS_DURABLE, (uint64_t)state->durable_through);
    status_write_format(to, STATUS_AGE, "%" PRId64 " s", age_s);
    status_write_number(to, STATUS_AGE_S, (uint64_t)age_s);
    status_write_time(to, STATUS_CONFIRMED, "", state->confirmed, "");
    status_write_number(to, STATUS_COMPACTED, (uint64_t)kv.compact_revision);
    status_write_time(to, STATUS_HISTORY, "since ", kv.history_since, "");
    status_write_number(to, STATUS_BYTES, kv.quota_used);
}

/* Writes the line of one command. Two commands share each status: --render and then --check, or
 * --on-change and then --probe. If the status has failed in an earlier step, the second command has
 * not run, and is shown as skipped. */
static void write_command(const struct status_writer *to, enum status_key key,
                          enum hook_command command, const struct hook_status *status)
{
    const char *name = hook_command_name(command);
    bool has_failed = status->outcome == HOOK_FAILED && status->command == command;
    bool is_skipped =
        status->outcome == HOOK_FAILED && (command == HOOK_PROBE || command == HOOK_CHECK);
    status_write_text(to, key,
                      status->is_running ? "running"
                      : has_failed       ? "failed"
                      : is_skipped       ? "skipped"
                                         : "succeeded");
    if (has_failed)
        status_write_format(to, STATUS_ALARM,
                            "the %s command failed with status %d at revision %" PRId64 "%s%s",
                            name, status->exit_status, status->first,
                            status->message[0] ? ": " : "", status->message);
}

static void write_commands(const struct status_writer *to, const struct client_status *status)
{
    struct hook_status check = status->state->rejection, hook;
    /* A rejection of new files takes precedence over a failed test of the files that are shown. */
    if (check.outcome != HOOK_FAILED)
        check = status->state->test_failure;
    check.is_running |= status->state->is_checking;
    hook_status_get(status->hook, &hook);
    if (to->uid != 0 && to->uid != geteuid()) /* the output of a command may quote any file */
        check.message[0] = hook.message[0] = '\0';
    if (status->options->render)
        write_command(to, STATUS_RENDER, HOOK_RENDER, &check);
    /* HOOK_VET is no command, so it has no line of its own, only an alarm. */
    if (check.outcome == HOOK_FAILED && check.command == HOOK_VET)
        status_write_format(to, STATUS_ALARM, "revision %" PRId64 " cannot be installed: %s",
                            check.first, check.message);
    if (status->options->check)
        write_command(to, STATUS_CHECK, HOOK_CHECK, &check);
    if (status->hook && status->options->on_change)
        write_command(to, STATUS_ON_CHANGE, HOOK_ON_CHANGE, &hook);
    if (status->hook && status->options->probe)
        write_command(to, STATUS_PROBE, HOOK_PROBE, &hook);
}

char *client_status_invitation_warning(struct bytes prefix, const char *data)
{
    return mem_xformat("--join is ignored: the invitation is for another prefix, and this host "
                       "still follows \"%.*s\"; to change the prefix, stop the client, move "
                       "\"%s\" away, and repeat the --join",
                       (int)prefix.size, prefix.size ? (const char *)prefix.data : "", data);
}

void client_status_write(const struct status_writer *to, const struct client_status *status)
{
    const struct mirror_state state = status->state->mirror;
    status_write_text(to, STATUS_VERSION, PACKAGE_VERSION);
    status_write_text(to, STATUS_ROLE, STATUS_ROLE_CLIENT);
    status_write_text(to, STATUS_DATA, status->data_path);
    if (status->feeder)
        status->feeder->describe(status->feeder, to);
    status_write_flag(to, STATUS_CONNECTED, state.is_connected, state.is_connected ? "yes" : "no");
    if (state.has_copy)
        write_copy(to, status->kv, &state);
    if (!status->options->is_of_sync_client)
        status_write_text(to, STATUS_TIMES,
                          status->options->times == MOUNT_TIMES_ARRIVAL ? "arrival" : "cluster");
    if (state.is_seeding)
        status_write_format(to, STATUS_FETCHING, "%" PRIu64 " bytes so far", state.seed_bytes);
    if (state.fault || status->refusal)
        status_write_text(to, STATUS_ALARM, state.fault ? state.fault->text : status->refusal);
    if (status->problem)
        status_write_text(to, STATUS_ALARM, status->problem);
    if (status->ignores_invitation)
        write_taken(to, STATUS_JOIN_IGNORED,
                    client_status_invitation_warning(state.source.prefix, status->data_path));
    write_commands(to, status);
    if (state.problem)
        status_write_text(to, STATUS_LAST_ERROR, state.problem);
    else
        status_write_none(to, STATUS_LAST_ERROR, "none");
}

char *client_status_sync_warning(const struct engine_state *state)
{
    if (!state->installed.revision || state->problem)
        return NULL;
    if (state->full_disk.code)
        return mem_xstrdup(state->full_disk.text);
    if (state->files.unreadable[0])
        return mem_xstrdup(state->files.unreadable);
    if (state->files.absent_path)
        return mem_xformat("the PATH \"%s/\" matches nothing", state->files.absent_path);
    return state->files.files
               ? NULL
               : mem_xstrdup("there is no file to install; check the prefix and the PATHs");
}

/* Returns true if the newest files are installed, whatever --on-change has made of them. */
static bool is_up_to_date(const struct gate_state *gate, const struct engine_state *state)
{
    bool is_accepted = !gate->is_checking && gate->rejection.outcome != HOOK_FAILED;
    bool is_installed = state->installed.revision && state->is_settled && !state->problem;
    return gate->mirror.is_connected && is_accepted && is_installed;
}

/* Writes the newest warning of files outside the PATHs. */
static void write_outside(const struct status_writer *to, const struct host_warnings *warnings)
{
    struct host_warning warning;
    struct buf text = {0};
    if (!host_warnings_find(warnings, HOST_WARNING_OUTSIDE, &warning))
        return;
    host_warning_format(&warning, &text);
    write_taken(to, STATUS_SYNC_OUTSIDE, bytes_to_text(buf_bytes(&text)));
    buf_release(&text);
}

void client_status_write_sync(const struct status_writer *to, const struct sync_target *target,
                              const struct gate_state *gate, const struct engine_state *state)
{
    struct buf paths = {0};
    sync_target_format_paths(target, " ", &paths);
    status_write_text(to, STATUS_DIRECTORY, target->directory);
    write_taken(to, STATUS_DIRECTORY_ID, sync_target_directory_id(target));
    if (paths.size)
        write_taken(to, STATUS_PATHS, bytes_to_text(buf_bytes(&paths)));
    buf_release(&paths);
    status_write_number(to, STATUS_INSTALLED, (uint64_t)state->installed.through);
    bool is_newest = is_up_to_date(gate, state);
    status_write_flag(to, STATUS_UP_TO_DATE, is_newest, is_newest ? "yes" : "no");
    status_write_number(to, STATUS_FILES, state->files.files);
    status_write_number(to, STATUS_LOCAL_EDITS, state->files.local_edits);
    if (state->files.local_edits)
        status_write_format(to, STATUS_EDITS_SAVED_IN, "%s/sync/edits", target->data_path);
    char *warning = client_status_sync_warning(state);
    if (warning)
        write_taken(to, STATUS_WARNING, warning);
    if (state->exposure[0])
        status_write_text(to, STATUS_SYNC_EXPOSED, state->exposure);
    if (state->lockout[0])
        status_write_text(to, STATUS_SYNC_LOCKOUT, state->lockout);
    write_outside(to, &state->warnings);
    if (state->files.large_copies[0])
        status_write_text(to, STATUS_SYNC_COPIES, state->files.large_copies);
}
