/* concordfs wait: waits until hosts have applied a change. */
#include "cluster/command/arguments/flags.h"
#include "cluster/command/arguments/publisher_join.h"
#include "cluster/command/arguments/revision_argument.h"
#include "cluster/command/fleet/wait_output.h"

static const char help[] =
    "usage: concordfs wait [OPTION..] [REVISION]\n"
    "\n"
    "Waits until the hosts whose prefix REVISION has changed have it on their disks, and their\n"
    "checks, reloads and probes have passed. Without REVISION, every host must have the last\n"
    "change of its prefix; with a time or a pin, the last change up to then. Run it on a member's\n"
    "host, or with --join. In a folder with a policy, it waits until the rollout of the change\n"
    "has been confirmed or has failed (see \"concordfs rollout\").\n"
    "\n" REVISION_ARGUMENT_HELP "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  cp app.conf /cfg/app/ && concordfs wait --group web\n"
    "  concordfs wait --timeout 30s --ignore-absent 812\n"
    "\n"
    "Exit status: 0 applied on all hosts, or confirmed; 1 a host or the rollout has failed, a\n"
    "host is late or absent, or no host is concerned; 2 usage.\n";

struct wait_command {
    struct flags flags;
    const char *join;
    struct host_wait_options rollout;
    bool is_json;
};

static const struct option_row options[] = {
    {"group", 0, "GROUP",
     "only the hosts of this group; \"members\" are the members' own mounts that have --on-change",
     OPTION_TEXT(struct wait_command, rollout.group),
     .to_combine = "run the command for each group, or omit the option for all hosts"},
    {"timeout", 0, "TIME",
     "give up after this time (default: 2m without progress of a rollout; 0: never)",
     OPTION_TIMEOUT(struct wait_command, rollout.timeout_ms)},
    {"ignore-absent", 0, NULL,
     "leave out hosts that were offline before REVISION was made; without a number, before the "
     "wait began",
     OPTION_FLAG(struct wait_command, rollout.ignores_absent)},
    {.help = "print the result and the hosts as JSON; under a policy, only the failed hosts",
     OPTION_JSON(struct wait_command, is_json)},
    {OPTION_JOIN(struct wait_command, join)},
    OPTION_DATA(struct wait_command, flags.remote.data, NULL),
    {FLAGS_REMOTE(struct wait_command, flags), .is_hidden = true},
    {0},
};

/* when is the operand REVISION, or NULL. */
static int wait_for_hosts(struct client *client, const char *when,
                          struct host_wait_options *rollout, bool is_json)
{
    struct revision_argument found = {0};
    int status =
        when ? revision_argument_resolve(client, "wait", when, NULL, REVISION_NUMBER, &found)
             : CMD_OK;
    if (status != CMD_OK)
        return status;
    /* A number names one change, so only the hosts that it concerns are awaited. A time, a pin or
     * no operand names a state, which every host must have. */
    bool is_number = when && revision_argument_is_number(when, &found.revision);
    rollout->target = is_number ? HOST_WAIT_CHANGE : HOST_WAIT_STATE;
    rollout->revision = found.revision;
    struct host_wait wait = {
        .client = client, .command = "wait", .options = *rollout, .is_json = is_json};
    status = wait_output_run(&wait, NULL);
    host_wait_release(&wait);
    return status;
}

static int connect_and_wait(const struct flags *flags, const char *join, const char *when,
                            struct host_wait_options *rollout, bool is_json)
{
    struct client client = {0};
    int status = publisher_join_or_open(&client, "wait", join, &flags->remote);
    if (status == CMD_OK)
        status = wait_for_hosts(&client, when, rollout, is_json);
    client_close(&client);
    return cmd_finish("wait", status);
}

static int wait_main(void *state, struct command_line *line)
{
    struct wait_command *command = state;
    const char *when = line->count ? line->words[0] : NULL;
    int status = when ? revision_argument_check("wait", "REVISION", when, 1) : CMD_OK;
    if (status == CMD_OK)
        status = flags_complete(&command->flags, line);
    if (status == CMD_OK)
        status = connect_and_wait(&command->flags, command->join, when, &command->rollout,
                                  command->is_json);
    return status;
}

COMMAND(wait, CMD_GROUP_HOSTS, "[OPTION..] [REVISION]",
        "wait until the hosts have applied a change", help, options, wait_main,
        CMD_STATE(struct wait_command), CMD_OPERANDS("WHEN", 1));
