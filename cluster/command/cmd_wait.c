/* concordfs wait: waits until hosts have applied a change. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/command/flags.h"
#include "cluster/command/revision_argument.h"
#include "cluster/command/rollout.h"

static const char help[] =
    "usage: concordfs wait [OPTION..] [REVISION]\n"
    "\n"
    "Waits until the hosts whose prefix REVISION has changed have it on their disks, and their\n"
    "--on-change commands have succeeded. Without REVISION, every host must have the last change\n"
    "of its prefix; with a time or a pin, the last change up to then. Run it on a member's host.\n"
    "\n" REVISION_ARGUMENT_HELP "\n"
    "  --group GROUP       only the hosts of this group; \"members\" are the members' own mounts\n"
    "                      that have --on-change\n"
    "  --timeout TIME      give up after this time (default: 2m; 0: never)\n"
    "  --ignore-absent     leave out hosts that were offline before REVISION was made; without a\n"
    "                      number, before the wait began\n"
    "  --json              print the result and every host as one JSON object\n"
    "  --data DIR          the member: its data folder, or a folder of its mount\n"
    "\n"
    "Examples:\n"
    "  cp app.conf /cfg/app/ && concordfs wait --group web\n"
    "  concordfs wait --timeout 30s --ignore-absent 812\n"
    "\n"
    "Exit status: 0 applied on all hosts; 1 a host has failed, is late or absent, or no host is\n"
    "concerned; 2 usage.\n";

enum { OPTION_GROUP = 256, OPTION_TIMEOUT, OPTION_IGNORE_ABSENT, OPTION_JSON };

static const struct option options[] = {
    {"group", required_argument, NULL, OPTION_GROUP},
    {"timeout", required_argument, NULL, OPTION_TIMEOUT},
    {"ignore-absent", no_argument, NULL, OPTION_IGNORE_ABSENT},
    {"json", no_argument, NULL, OPTION_JSON},
    FLAGS,
    {0},
};

static void print_result(const struct rollout_result *result, bool is_json)
{
    struct buf text = {0};
    if (is_json) {
        rollout_format_json(result, &text);
    } else {
        buf_append_format(&text, "revision %" PRId64 ": ", result->revision);
        rollout_format_summary(result, &text);
        buf_append_u8(&text, '\n');
        rollout_format_details(result, &text);
    }
    (void)fwrite(text.data, 1, text.size, stdout);
    buf_release(&text);
}

static int wait_for_hosts(struct client *client, const char *when, struct rollout_options *rollout,
                          bool is_json)
{
    struct revision_argument found = {0};
    struct rollout_result result;
    struct err err = {0};
    int status =
        when ? revision_argument_resolve(client, "wait", when, NULL, REVISION_NUMBER, &found)
             : CMD_OK;
    if (status != CMD_OK)
        return status;
    bool is_number = when && revision_argument_is_number(when, &found.revision);
    rollout->target = is_number ? ROLLOUT_CHANGE : ROLLOUT_STATE;
    rollout->revision = found.revision;
    enum err_code code = rollout_wait(client, rollout, &result, &err);
    if (code) {
        status = cmd_fail_history("wait", code, &err);
    } else {
        print_result(&result, is_json);
        status = result.outcome == ROLLOUT_APPLIED ? CMD_OK : CMD_FAILED;
    }
    rollout_result_release(&result);
    return status;
}

static int connect_and_wait(const struct flags *flags, const char *when,
                            struct rollout_options *rollout, bool is_json)
{
    struct client client = {0};
    struct err err = {0};
    if (flags->remote.endpoints)
        return cmd_usage("wait", "it needs a local member, not --endpoints");
    enum err_code code = client_open_at(&client, &flags->remote, &err);
    int status = code ? cmd_fail_reading("wait", code, &err)
                      : wait_for_hosts(&client, when, rollout, is_json);
    client_close(&client);
    return cmd_finish("wait", status);
}

int cmd_wait(int argc, char **argv)
{
    struct rollout_options rollout = {.shows_progress = true};
    struct flags flags;
    bool is_json = false;
    int option, status = CMD_OK;
    flags_init(&flags, "wait");
    optind = 0;
    while (status == CMD_OK && (option = getopt_long(argc, argv, ":h", options, NULL)) != -1) {
        switch (option) {
        case OPTION_GROUP:
            rollout.group = optarg;
            break;
        case OPTION_TIMEOUT:
            status = flags_take_time(&flags, "--timeout", optarg, &rollout.timeout_ms);
            rollout.timeout_ms = rollout.timeout_ms ? rollout.timeout_ms : -1;
            break;
        case OPTION_IGNORE_ABSENT:
            rollout.ignores_absent = true;
            break;
        case OPTION_JSON:
            is_json = true;
            break;
        case 'h':
            (void)fputs(help, stdout);
            flags_release(&flags);
            return cmd_finish("wait", CMD_OK);
        default:
            status = flags_take(&flags, option, argv);
        }
    }
    const char *when = optind < argc ? argv[optind] : NULL;
    if (status == CMD_OK && argc - optind > 1)
        status = cmd_usage("wait", "too many arguments");
    if (status == CMD_OK && when)
        status = revision_argument_check("wait", "REVISION", when, 1);
    if (status == CMD_OK)
        status = flags_complete(&flags);
    if (status == CMD_OK)
        status = connect_and_wait(&flags, when, &rollout, is_json);
    flags_release(&flags);
    return status;
}
