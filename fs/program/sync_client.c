#include "fs/program/sync_client.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/command/process/supervisor.h"
#include "cluster/platform/client_folder.h"
#include "cluster/platform/running_syncs.h"
#include "fs/host/sync_output.h"
#include "fs/program/client_core.h"
#include "fs/program/shown_owner.h"
#include "fs/request/filesystem.h"
#include "proto/base/mem.h"

/* Wrappers such as timeout(1) deliver one request as two signals. */
#define DUPLICATE_SIGNAL_MS 500

struct sync_client {
    struct client_core core;
    struct sync_target *target;
    struct sync_preview *preview; /* NULL unless this is a dry run */
    struct sync_output sync;
    int64_t leaving_since_ms;
};

static void say(void *context, enum log_level level, const char *line)
{
    daemon_say(&((struct sync_client *)context)->core.daemon, level, line);
}

/* ---- stopping ---- */

static void fail(void *context, const struct err *why)
{
    sync_output_stop(&((struct sync_client *)context)->sync, why);
}

static void request_stop(void *context)
{
    struct sync_client *self = context;
    struct err err;
    bool is_awaited = self->core.arguments->is_once ||
                      (self->sync.stage < SYNC_READY && !self->core.daemon.foreground);
    if (self->sync.stage >= SYNC_REFRESHING)
        return;
    err_set(&err, ERR_CANCELED, "stopped before %s",
            self->preview ? "the end of the dry run" : "the files were applied");
    self->leaving_since_ms = fs_now_ms();
    sync_output_leave(&self->sync, is_awaited ? &err : NULL);
}

static void on_signal(void *context, int number)
{
    struct sync_client *self = context;
    say(self, LOG_LEVEL_INFO, number == SIGINT ? "stopping on SIGINT" : "stopping on SIGTERM");
    if (self->sync.stage == SYNC_LEAVING &&
        fs_now_ms() - self->leaving_since_ms > DUPLICATE_SIGNAL_MS)
        sync_output_abandon_return(&self->sync);
    else
        request_stop(self);
}

static void stop(void *context)
{
    struct sync_client *self = context;
    if (self->preview)
        self->preview->is_stopping = true;
    client_core_stop(&self->core, true);
}

static bool is_idle(void *context)
{
    return ((struct sync_client *)context)->sync.stage == SYNC_STOPPED;
}

/* ---- the socket ---- */

static void write_status(void *context, const struct status_writer *to)
{
    const struct sync_client *self = context;
    const struct engine_state state = sync_output_state(&self->sync);
    client_core_write_status(&self->core, to);
    const struct gate_state gate = host_gate_state(&self->core.host);
    client_status_write_sync(to, self->target, &gate, &state);
}

static enum err_code act(void *context, const struct socket_mount *request, struct buf *ret,
                         struct err *err)
{
    struct sync_client *self = context;
    if (request->action == SOCKET_MOUNT_ADOPT)
        return client_core_adopt(&self->core, ret, err);
    if (request->action != SOCKET_MOUNT_RETRY)
        return err_set(err, ERR_INVALID, "a sync client does not support this request");
    enum err_code code = sync_output_retry(&self->sync, request->token != 0, err);
    if (!code)
        buf_append_format(ret, "trying again; \"concordfs status\" has the result\n");
    return code;
}

/* ---- callbacks of the output ---- */

static enum err_code configure(void *context, struct bytes prefix, struct engine_options *ret,
                               struct err *err)
{
    struct sync_client *self = context;
    struct client_core *core = &self->core;
    const struct mount_options *options = core->options;
    enum err_code code = client_core_choose_prefix(core, prefix, err);
    if (code)
        return code;
    *ret = (struct engine_options){.layout = fs_options_layout(&options->fs),
                                   .directory = core->directory,
                                   .data_path = core->folder.path,
                                   .data_route = core->folder.anchor->route,
                                   .scope = &self->target->scope,
                                   .render = options->render,
                                   .check = options->check,
                                   .on_change = options->on_change,
                                   .probe = options->probe,
                                   .check_uses_candidate = options->check_uses_candidate,
                                   .deletes_strays = core->arguments->deletes_strays,
                                   .forecast = self->preview ? &self->preview->visitor : NULL,
                                   .timeout_ms = options->on_change_timeout_ms,
                                   .grace_ms = options->probe_grace_ms,
                                   .loop = event_loop_uv(core->events)};
    return ERR_OK;
}

static bool takes_verdict(void *context, const struct hook_status *verdict)
{
    struct sync_preview *preview = ((struct sync_client *)context)->preview;
    if (preview)
        preview->verdict = *verdict;
    return preview != NULL;
}

static bool commit(void *context)
{
    struct client_core *core = &((struct sync_client *)context)->core;
    bool is_first = core->is_first;
    client_core_commit(core);
    return is_first;
}

static void warn_of_absent_files(const struct sync_client *self)
{
    const struct engine_state state = sync_output_state(&self->sync);
    char *warning = client_status_sync_warning(&state);
    if (!warning)
        return;
    char *line = mem_xformat("warning: %s", warning);
    daemon_announce(&self->core.daemon, line);
    free(line);
    free(warning);
}

static void warn_of_private_keys(const struct client_core *core)
{
    struct mirror_state state;
    mirror_state_get(core->host.shown, &state);
    const char *warning = state.source.is_guarded ? shown_owner_warning(core->options) : NULL;
    if (warning)
        daemon_announce(&core->daemon, warning);
}

static void on_ready(void *context, const struct err *problem)
{
    struct sync_client *self = context;
    struct client_core *core = &self->core;
    const struct err *warning = problem ? problem : &core->host.refusal;
    warn_of_private_keys(core);
    if (core->arguments->is_once) {
        warn_of_absent_files(self);
        return;
    }
    char *line = mem_xformat("syncing \"%s\", data in \"%s\"", core->directory, core->folder.path);
    say(self, LOG_LEVEL_INFO, line);
    free(line);
    warn_of_absent_files(self);
    supervisor_ready(getpid());
    daemon_tell(&core->daemon, CMD_OK, warning->code ? warning->text : NULL);
    running_syncs_enter(core->daemon.data); /* daemon_tell has left it */
}

/* ---- starting ---- */

static void serve(struct sync_client *self)
{
    struct client_core *core = &self->core;
    event_loop_on_stop_signal(core->events, on_signal, self);
    if (!self->preview)
        running_syncs_enter(core->daemon.data);
    client_core_start(core);
    if (!core->host.gate)
        fail(self, &core->host.refusal);
    event_loop_run(core->events);
    core->failure = self->sync.failure;
}

static int run(void *context)
{
    struct sync_client *self = context;
    struct client_core *core = &self->core;
    struct err err = {0};
    enum err_code code = client_core_open(core, &err);
    if (!code)
        code = client_core_check_rights(core->options, &err); /* of a remembered --check */
    if (!code)
        code = sync_target_prepare(self->target, &core->folder, &core->daemon, &err);
    if (code)
        core->failure = err;
    else
        serve(self);
    int status = client_core_conclude(core);
    client_core_close(core);
    return status;
}

int sync_client_start(struct mount_arguments *arguments, struct sync_target *target,
                      struct bytes invitation, struct sync_preview *preview)
{
    static const struct sync_owner sync_owner = {.configure = configure,
                                                 .takes_verdict = takes_verdict,
                                                 .commit = commit,
                                                 .ready = on_ready,
                                                 .stop = stop};
    static const struct client_owner owner = {.is_idle = is_idle,
                                              .fail = fail,
                                              .socket = {.refusal = CLIENT_FOLDER_SYNC_REFUSAL,
                                                         .may_lack_proc = true,
                                                         .status = write_status,
                                                         .mount = act,
                                                         .stop = request_stop}};
    struct sync_client self = {.core = {.owner = &owner,
                                        .context = &self,
                                        .output = &self.sync.output,
                                        .arguments = arguments,
                                        .directory = target->directory,
                                        .invitation = invitation},
                               .target = target,
                               .preview = preview,
                               .sync = {.host = &self.core.host,
                                        .owner = &sync_owner,
                                        .context = &self,
                                        .name = arguments->start.name}};
    struct err err = {0};
    sync_output_init(&self.sync);
    client_core_init(&self.core);
    enum err_code code = client_core_try_folder(&self.core, target->data_path, &err);
    int status = code ? supervisor_status(code, cmd_fail("sync", code, &err))
                      : daemon_run(&self.core.daemon, run, &self);
    client_core_release(&self.core);
    return status;
}
