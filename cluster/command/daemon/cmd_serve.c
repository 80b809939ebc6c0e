/* concordfs serve: a member without a mount. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <sys/stat.h>

#include "cluster/command/daemon/daemon.h"
#include "cluster/command/daemon/init_process.h"
#include "cluster/command/process/supervisor.h"
#include "cluster/serve/loop_uv.h"
#include "proto/base/mem.h"

static const char help[] =
    "usage: concordfs serve [-f] [OPTION..]\n"
    "\n"
    "Runs a member without a mount. The member votes, stores the data and answers commands.\n"
    "\n"
    OPTIONS_HELP
    "\n"
    "Examples:\n"
    "  concordfs serve --name a --listen 10.0.0.1:2380 \\\n"
    "      --cluster a=10.0.0.1:2380,b=10.0.0.2:2380,c=10.0.0.3:2380\n"
    "  ssh a concordfs member invite | concordfs serve --join -\n"
    "  concordfs serve\n"
    "\n"
    "Exit status: 0 stopped, or serving in the background, 1 failed, 2 usage, 4 removed from the cluster.\n";

struct serve {
    struct daemon daemon;
    const char *data;           /* NULL: the default folder */
    struct member_options options;
    struct member *member;
    struct kv_request first;    /* tells that it serves */
    bool stopping;
};

static void say(void *context, enum log_level level, const char *line)
{
    daemon_say(&((struct serve *)context)->daemon, level, line);
}

static void progress(void *context, const char *line)
{
    daemon_progress(&((struct serve *)context)->daemon, line);
}

static void announce(void *context, const char *line)
{
    daemon_announce(&((struct serve *)context)->daemon, line);
}

static void stop(struct serve *serve)
{
    serve->stopping = true;
    member_stop(serve->member);
}

static void on_signal(void *context, int number)
{
    (void)number;
    stop(context);
}

static void on_asked_to_stop(void *context) { stop(context); }

static void on_first_answer(struct kv_request *request, enum err_code code)
{
    struct serve *serve = container_of(request, struct serve, first);
    if (code == ERR_CLOSING)
        return;                                         /* it ends before it ever served */
    if (code != ERR_OK && member_is_behind(serve->member) && !serve->stopping) {
        kv_submit(member_kv(serve->member), request);   /* its state is still arriving */
        return;
    }
    member_report_client_port(serve->member);
    char *line = mem_xformat("serving, data in \"%s\"%s", serve->daemon.data->name,
                             code == ERR_OK ? "" : " (without a quorum yet)");
    say(serve, code == ERR_OK ? LOG_LEVEL_INFO : LOG_LEVEL_WARNING, line);
    free(line);
    if (!serve->stopping)
        supervisor_ready(getpid());
    daemon_tell(&serve->daemon, CMD_OK, member_warning(serve->member));
}

static enum err_code run_member(struct serve *serve, struct err *err)
{
    enum err_code code = member_open(&serve->member, &serve->options, err);
    if (code != ERR_OK)
        return code;
    event_loop_on_stop_signal(member_events(serve->member), on_signal, serve);
    member_set_asked_to_stop(serve->member, on_asked_to_stop, serve);
    serve->first = (struct kv_request){.kind = KV_CURRENT, .done = on_first_answer};
    kv_submit(member_kv(serve->member), &serve->first);
    code = member_run(serve->member, err);
    kv_request_release(&serve->first);
    struct err close_err = {0};
    enum err_code close_code = member_close(serve->member, &close_err);
    if (code == ERR_OK && close_code != ERR_OK) {
        *err = close_err;
        code = close_code;
    }
    return code;
}

static int run(void *context)
{
    struct serve *serve = context;
    struct err err = {0};
    umask(0);
    enum err_code code = run_member(serve, &err);
    if (code != ERR_OK) {
        say(serve, LOG_LEVEL_ERROR, err.text);
        daemon_tell(&serve->daemon, daemon_exit(code), err.text);
    }
    daemon_tell(&serve->daemon, daemon_exit(code), NULL);
    return daemon_exit(code);
}

static const struct option_row options[] = {
    {"foreground", 'f', NULL, "stay in the foreground, write messages to standard error",
     OPTION_FLAG(struct serve, daemon.foreground)},
    {"data", 'd', "DIR", "data folder of the member", OPTION_TEXT(struct serve, data)},
    DAEMON_OPTIONS(struct serve, options.start),
    {0},
};

static int start(void *state, struct command_line *line)
{
    struct serve *serve = state;
    struct err err = {0};
    char *path;
    (void)line;
    serve->daemon.foreground |= init_process_fork("serve");
    serve->options.log_context = serve;
    enum err_code code = daemon_choose_folder(serve->data, &path, &err);
    if (code == ERR_OK)
        code = daemon_try_folder(&serve->daemon, path, NULL, &serve->options.start, &err);
    int status = CMD_OK;
    if (code != ERR_OK) {
        status = supervisor_status(code, cmd_fail("serve", code, &err));
    } else {
        serve->options.data_path = serve->daemon.data->route;
        status = daemon_run(&serve->daemon, run, serve);
    }
    anchor_close(serve->daemon.data);
    free(path);
    return status;
}

COMMAND(serve, CMD_GROUP_MEMBERS, "[-f] [OPTION..]", "run a member without a mount", help, options,
        start,
        CMD_DEFAULTS(struct serve, .daemon.command = "serve",
                     .options = {
                         .serves_clients = true, .log = say, .progress = progress, .announce = announce}));
