/* concordfs health: prints the result of health_check.h as one line and an exit status. */
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/command/arguments/flags.h"
#include "cluster/command/admin/health_check.h"
#include "cluster/command/output/pack.h"
#include "cluster/command/output/style.h"
#include "cluster/command/output/terminal.h"
#include "proto/base/file_io.h"

static const char help[] =
    "usage: concordfs health [--all] [--timeout TIME] [--max-age TIME] [--json] [DIR]\n"
    "\n"
    "Prints one line that begins with \"healthy\" or \"unhealthy\". A member is healthy if it "
    "answers a read\n"
    "that a quorum has confirmed, and has no alarm, error or lost locks. Missing members are only "
    "named.\n"
    "A client mount or sync client is healthy if its copy is recent, and it has no alarm.\n"
    "With a list of --endpoints, each of them must be healthy.\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs health ~/cfg || concordfs status ~/cfg\n"
    "\n"
    "Exit status: 0 healthy, 1 unhealthy, 2 usage.\n";

struct health_command {
    struct flags flags;
    struct health_demands demands;
    bool is_json;
};

static int take_timeout(const struct option_use *use)
{
    int status = option_take_time(use);
    if (status == CMD_OK && !*(int *)use->field)
        return cmd_usage("health", "--timeout is not a time such as 3s: \"%s\"", use->value);
    return status;
}

static const struct option_row options[] = {
    {"all", 0, NULL, "also wait for encrypted connections to and from each other member",
     OPTION_FLAG(struct health_command, demands.needs_all)},
    {"max-age", 0, "TIME",
     "the longest time since a client's source last confirmed its copy; default: 60s",
     OPTION_TIME(struct health_command, demands.age_max_ms)},
    {"timeout", 0, "TIME", "unhealthy after this time without an answer; default: 3s",
     OPTION_CALL(struct health_command, demands.timeout_ms, take_timeout)},
    {OPTION_JSON(struct health_command, is_json)},
    FLAGS(struct health_command, flags),
    {0},
};

static void print_text(struct health_verdict *verdict)
{
    struct buf word = {0};
    for (char *at = verdict->reason; *at; at++)
        if ((unsigned char)*at < ' ')
            *at = '?';
    style_append(verdict->is_healthy ? COLOR_GREEN : COLOR_RED,
                 bytes_of_text(verdict->is_healthy ? "healthy" : "unhealthy"), &word);
    (void)fwrite(word.data, 1, word.size, stdout);
    terminal_print_line(stdout, ": %s", verdict->reason);
    buf_release(&word);
}

static void print_json(const struct health_verdict *verdict)
{
    putchar('{');
    pack_print(pack("{sb so}", "healthy", verdict->is_healthy, "message",
                    pack_bytes(bytes_of_text(verdict->reason))),
               PACK_MEMBERS);
    putchar(',');
    terminal_write(stdout, buf_bytes(&verdict->fields), TERMINAL_JSON);
    puts("}");
}

/* Scripts compare the output, and monitors that merge both streams expect a single line. */
static void advise(struct health_verdict *verdict)
{
    struct stat output;
    size_t used = strlen(verdict->reason);
    if (fstat(STDOUT_FILENO, &output) == 0 && file_io_is_same(STDERR_FILENO, &output))
        snprintf(verdict->reason + used, sizeof verdict->reason - used, "; %.*s",
                 HEALTH_LINE_SIZE - 3, verdict->advice);
    else
        terminal_print_line(stderr, "concordfs health: %s", verdict->advice);
}

static int check(const struct health_command *health)
{
    struct health_verdict verdict;
    struct err err = {0};
    enum err_code code = health_check_each(&health->flags.remote, &health->demands, &verdict, &err);
    if (code)
        return cmd_fail_reading("health", code, &err);
    if (verdict.advice[0])
        advise(&verdict);
    if (health->is_json)
        print_json(&verdict);
    else
        print_text(&verdict);
    buf_release(&verdict.fields);
    return cmd_finish("health", verdict.is_healthy ? CMD_OK : CMD_FAILED);
}

static int health_main(void *state, struct command_line *line)
{
    struct health_command *health = state;
    int status = flags_complete(&health->flags, line);
    if (status == CMD_OK && health->demands.needs_all && health->flags.remote.endpoints)
        return cmd_usage("health",
                         "--all does not work with --endpoints: run it on the member's host");
    return status == CMD_OK ? check(health) : status;
}

COMMAND(health, CMD_GROUP_MONITORING, "[DIR]", "check that a member serves requests", help, options,
        health_main,
        CMD_DEFAULTS(struct health_command, .demands.timeout_ms = HEALTH_TIMEOUT_MS,
                     .demands.age_max_ms = HEALTH_AGE_MAX_MS),
        CMD_PLACE);
