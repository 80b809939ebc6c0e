/* concordfs health: one line and an exit status, in time. A child does the asking: a frozen mount
 * blocks whoever looks at it. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "cluster/client/client.h"
#include "cluster/command/flags.h"
#include "cluster/command/terminal.h"
#include "proto/base/units.h"
#include "proto/status.h"

#define TIMEOUT_DEFAULT_MS 3000
#define AGE_MAX_DEFAULT_MS 60000
#define HEALTHY "healthy: "
#define UNHEALTHY "unhealthy: "

static const char help[] =
    "usage: concordfs health [--timeout TIME] [--max-age TIME] [DIR]\n"
    "\n"
    "Prints one line that begins with \"healthy\" or \"unhealthy\". A member is healthy if it "
    "answers a read\n"
    "that a quorum has confirmed, and has no alarm and no error. Missing members are named either "
    "way.\n"
    "A client mount is healthy if its copy is recent, and it has no alarm.\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs health ~/cfg || concordfs status ~/cfg\n"
    "\n"
    "Exit status: 0 healthy, 1 unhealthy, 2 usage.\n";

struct health {
    struct flags flags;
    int timeout_ms, age_max_ms;
};

static int take_timeout(const struct option_use *use)
{
    int status = option_take_time(use);
    if (status == CMD_OK && !*(int *)use->field)
        return cmd_usage("health", "--timeout is no time such as 3s: \"%s\"", use->value);
    return status;
}

static const struct option_row options[] = {
    {"max-age", 0, "TIME", "of a client mount's copy, since its source confirmed it; default: 60s",
     OPTION_TIME(struct health, age_max_ms)},
    {"timeout", 0, "TIME", "unhealthy after this time without an answer; default: 3s",
     OPTION_CALL(struct health, timeout_ms, take_timeout)},
    FLAGS(struct health, flags),
    {0},
};

/* Appends the line of status with that name, if it says anything. Returns whether it does. */
static bool add_fact(struct buf *facts, struct bytes status, const char *name)
{
    struct bytes value = status_find(status, name);
    if (!value.size || bytes_equal(value, BYTES_LITERAL("none")))
        return false;
    buf_append_format(facts, "%s%s: %.*s", facts->size ? "; " : "", name, (int)value.size,
                      (const char *)value.data);
    return true;
}

/* etcd's API gives only the kind of an alarm, as in "memberID:1 alarm:NOSPACE ". */
static void explain_alarm(struct buf *facts, struct bytes error)
{
    if (error.size && memmem(error.data, error.size, "alarm:NOSPACE", strlen("alarm:NOSPACE")))
        buf_append_format(facts,
                          "(the quota or a disk is full: delete data, or raise the quota; if a "
                          "client has raised the alarm, run \"concordfs alarm disarm\")");
}

/* A lost connection alone is tolerated until the copy is too old. */
static bool judge_client(struct bytes status, int age_max_ms, struct buf *ret_facts)
{
    struct bytes age = status_find(status, "age");
    uint64_t age_s;
    if (age.size < strlen(" s") ||
        !units_count(bytes_of(age.data, age.size - strlen(" s")), &age_s)) {
        buf_append_format(ret_facts, "there is no copy yet");
        return false;
    }
    bool is_recent = age_s <= (uint64_t)age_max_ms / 1000;
    add_fact(ret_facts, status, "revision");
    add_fact(ret_facts, status, "age");
    if (!is_recent)
        buf_append_format(ret_facts, ", more than %d s", age_max_ms / 1000);
    if (add_fact(ret_facts, status, "alarm"))
        return false;
    add_fact(ret_facts, status, "last error");
    return is_recent;
}

static bool judge(struct bytes status, int age_max_ms, struct buf *ret_facts)
{
    if (status_is_of_client(status))
        return judge_client(status, age_max_ms, ret_facts);
    add_fact(ret_facts, status, "quorum");
    add_fact(ret_facts, status, "missing");
    bool has_alarm = add_fact(ret_facts, status, "alarm"),
         has_error = add_fact(ret_facts, status, "last error");
    explain_alarm(ret_facts, status_find(status, "last error"));
    return !has_alarm && !has_error &&
           bytes_starts_with(status_find(status, "quorum"), BYTES_LITERAL("yes"));
}

/* Asks the member, and writes the line to standard output in one piece. */
static void probe(const struct remote_options *where, int age_max_ms)
{
    struct client client = {0};
    struct socket_response response;
    struct socket_request read = {.kind = SOCKET_RANGE,
                                  .range = {.key = BYTES_LITERAL("health"), .count_only = true}};
    struct err err = {0};
    struct buf facts = {0};
    enum err_code code = client_open_at(&client, where, &err);
    if (code == ERR_OK)
        code =
            client_call(&client, &(struct socket_request){.kind = SOCKET_STATUS}, &response, &err);
    bool is_healthy = code == ERR_OK && judge(response.status, age_max_ms, &facts);
    if (is_healthy)
        code = client_call(&client, &read, &response, &err);
    if (code == ERR_OK)
        dprintf(STDOUT_FILENO, "%s%.*s", is_healthy ? HEALTHY : UNHEALTHY, (int)facts.size,
                (const char *)facts.data);
    else
        dprintf(STDOUT_FILENO, UNHEALTHY "%s", err.text);
    buf_release(&facts);
    client_close(&client);
}

static int check(const struct remote_options *where, int timeout_ms, int age_max_ms)
{
    char line[1024] = "";
    int ends[2];
    struct err err;
    pid_t child = pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;
    if (child < 0)
        return cmd_fail_reading("health", err_set_errno(&err, errno, "cannot start the check"),
                                &err);
    if (child == 0) { /* if it hangs, it must not keep the caller's pipes open */
        dup2(ends[1], STDOUT_FILENO);
        dup2(ends[1], STDERR_FILENO);
        probe(where, age_max_ms);
        _exit(0);
    }
    close(ends[1]);
    if (poll(&(struct pollfd){.fd = ends[0], .events = POLLIN}, 1, timeout_ms) != 1 ||
        read(ends[0], line, sizeof(line) - 1) <= 0)
        snprintf(line, sizeof(line), UNHEALTHY "no answer within %d ms", timeout_ms);
    close(ends[0]);
    kill(child, SIGKILL);
    for (char *at = line; *at; at++)
        if ((unsigned char)*at < ' ')
            *at = '?';
    terminal_print_line(stdout, "%s", line);
    return cmd_finish("health", strncmp(line, HEALTHY, strlen(HEALTHY)) == 0 ? CMD_OK : CMD_FAILED);
}

static int health_main(void *state, struct command_line *line)
{
    struct health *health = state;
    int status = flags_complete(&health->flags, line);
    return status == CMD_OK ? check(&health->flags.remote, health->timeout_ms, health->age_max_ms)
                            : status;
}

COMMAND(health, CMD_GROUP_MONITORING, "[DIR]", "check that a member serves requests", help, options,
        health_main,
        CMD_DEFAULTS(struct health, .timeout_ms = TIMEOUT_DEFAULT_MS,
                     .age_max_ms = AGE_MAX_DEFAULT_MS),
        CMD_PLACE);
