/* concordfs status, stop: prints the state of a member; stops it. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "cluster/command/report.h"
#include "cluster/command/cmd_print.h"
#include "cluster/command/flags.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/status.h"

#define STOP_POLL_MS 10

static const char status_help[] =
    "usage: concordfs status [--json] [DIR]\n"
    "\n"
    "Prints the state of a member, one value per line: data folder, leader, quorum, revision, keys,\n"
    "quota, lag, flushes, members, last error. In a mount, DIR/.fs/status has the same text.\n"
    "For a client mount it prints the source, and the revision and age of the copy.\n"
    "\n"
    "  DIR, --data DIR     the member: its data folder, or a folder of its mount; the mount of the\n"
    "                      working directory, the default data folder or the only mount without it\n"
    "  --endpoints LIST    a server to ask instead: HOST:PORT; a member or etcd. It says less\n"
    "  --json              print one JSON object\n"
    "\n"
    "Examples:\n"
    "  concordfs status\n"
    "  concordfs status ~/cfg | grep ^revision:\n"
    "\n"
    "Exit status: 0 answered, 1 not running or no answer, 2 usage. For monitoring, see \"concordfs health\".\n";

static const char stop_help[] =
    "usage: concordfs stop [DIR]\n"
    "\n"
    "Stops a member, and with it its mount, and returns when it has ended. What is saved stays\n"
    "saved. Only root and the member's own user may do this.\n"
    "\n"
    "  DIR, --data DIR     the member: its data folder, or a folder of its mount\n"
    "\n"
    "Examples:\n"
    "  concordfs stop ~/cfg\n"
    "  concordfs stop --data /var/lib/concordfs\n"
    "\n"
    "Exit status: 0 stopped, 1 failed or not running, 2 usage.\n";

static const struct option stop_options[] = {
    {"data", required_argument, NULL, FLAG_DATA},
    {"help", no_argument, NULL, 'h'},
    {0},
};

/* The one argument both commands have. *ret_done: nothing is left to do but return the status. */
static int parse_place(struct flags *flags, const struct option *options, const char *help, int argc, char **argv,
                       bool *ret_done)
{
    const char **place = &flags->remote.data;
    int option, status;
    *ret_done = true;
    optind = 0;
    while ((option = getopt_long(argc, argv, ":h", options, NULL)) != -1) {
        if (option == 'h') {
            fputs(help, stdout);
            return cmd_finish(flags->command, CMD_OK);
        }
        status = option ? flags_take(flags, option, argv) : CMD_OK;     /* 0: it has set its variable */
        if (status != CMD_OK)
            return status;
    }
    if (argc - optind > 1 || (argc - optind == 1 && *place))
        return cmd_usage(flags->command, "too many arguments");
    if (optind < argc)
        *place = argv[optind];
    *ret_done = false;
    return CMD_OK;
}

/* The mount counts them, too; but only the member has answered. */
static void add_conflicts(const struct status_writer *to)
{
    struct bytes data = status_find(buf_bytes(to->text), "data");
    char *path = mem_xformat("%.*s/conflicts", (int)data.size, (const char *)data.data);
    size_t count = 0;
    DIR *dir = opendir(path);
    for (const struct dirent *entry; dir && (entry = readdir(dir)) != NULL;)
        count += entry->d_name[0] != '.';
    if (dir)
        closedir(dir);
    status_write_conflicts(to, count);
    free(path);
}

/* Returns the report of a status response in arena, where it outlives the next request. */
static struct status_report *keep_report(const struct socket_response *response, struct arena *arena)
{
    if (!response->report)
        return report_parse_status(response->status, arena);
    struct status_report *report = status_report_new(arena);
    for (const struct status_field *field = response->report->fields; field; field = field->next)
        status_report_add(report, field);
    return report;
}

static int ask_status(const struct remote_options *where, bool is_json)
{
    struct buf text = {0};
    struct arena arena = {0};
    struct status_writer status = {.text = &text};
    struct client client = {0};
    struct socket_response response;
    struct err err = {0};
    struct socket_request request = {.kind = SOCKET_STATUS};
    enum err_code code = client_open_at(&client, where, &err);
    if (code == ERR_OK)
        code = client_call(&client, &request, &response, &err);
    if (code == ERR_OK) {
        buf_append(&text, response.status);
        status.report = is_json ? keep_report(&response, &arena) : NULL;
        if (!where->endpoints)
            add_conflicts(&status);
    }
    request = (struct socket_request){.kind = SOCKET_MEMBER, .member.action = SOCKET_MEMBER_LIST};
    bool has_members = !status_is_of_client(buf_bytes(&text));
    if (code == ERR_OK && is_json && has_members)
        code = client_call(&client, &request, &response, &err);
    if (code == ERR_OK && is_json && !has_members)
        report_print_status(status.report, NULL);
    else if (code == ERR_OK && is_json)
        report_print_status(status.report, response.report ? response.report : report_parse_members(response.status, &arena));
    else if (code == ERR_OK)
        print_bytes(buf_bytes(&text));
    buf_release(&text);
    arena_release(&arena);
    client_close(&client);
    return code == ERR_OK ? cmd_finish("status", CMD_OK) : cmd_fail_reading("status", code, &err);
}

/* ---- stop ---- */

static enum err_code ask_stop(const char *folder, struct err *err)
{
    struct client client = {0};
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_STOP};
    enum err_code code = client_open(&client, folder, err);
    if (code == ERR_OK)
        code = client_call(&client, &request, &response, err);
    client_close(&client);
    return code;
}

/* A member holds its folder's lock until it has sealed its log and let go of everything. */
static enum err_code wait_for_lock(const char *folder, struct err *err)
{
    char *path = mem_xformat("%s/lock", folder);
    int fd = open(path, O_RDONLY | O_CLOEXEC), left_ms = SOCKET_ANSWER_MAX_S * 1000;
    free(path);
    if (fd < 0)
        return errno == ENOENT ? ERR_OK : err_set_errno(err, errno, "cannot open the lock");
    while (flock(fd, LOCK_SH | LOCK_NB) != 0 && left_ms > 0) {
        poll(NULL, 0, STOP_POLL_MS);
        left_ms -= STOP_POLL_MS;
    }
    close(fd);
    return left_ms > 0 ? ERR_OK
                       : err_set(err, ERR_TIMEOUT, "the member still runs after %d s",
                                 SOCKET_ANSWER_MAX_S);
}

static int stop(const char *place)
{
    char *folder = NULL;
    struct err err = {0};
    enum err_code code = client_find(place, &folder, &err);
    if (code == ERR_OK)
        code = ask_stop(folder, &err);
    if (code == ERR_OK)
        code = wait_for_lock(folder, &err);
    free(folder);
    return code == ERR_OK ? cmd_finish("stop", CMD_OK) : cmd_fail("stop", code, &err);
}

int cmd_status(int argc, char **argv)
{
    struct flags flags;
    bool is_done;
    int is_json = 0;
    const struct option status_options[] = {{"json", no_argument, &is_json, 1}, FLAGS, {0}};
    flags_init(&flags, "status");
    int status = parse_place(&flags, status_options, status_help, argc, argv, &is_done);
    if (!is_done)
        status = flags_complete(&flags);
    if (!is_done && status == CMD_OK)
        status = ask_status(&flags.remote, is_json);
    flags_release(&flags);
    return status;
}

int cmd_stop(int argc, char **argv)
{
    struct flags flags;
    bool is_done;
    flags_init(&flags, "stop");
    int status = parse_place(&flags, stop_options, stop_help, argc, argv, &is_done);
    return is_done ? status : stop(flags.remote.data);
}
