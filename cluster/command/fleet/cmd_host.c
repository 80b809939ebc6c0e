/* concordfs host: the options, and the choice of the action. */
#include <stdlib.h>

#include "cluster/command/fleet/cmd_host.h"
#include "cluster/command/fleet/host_list.h"

static const char help[] =
    "usage: concordfs host invite GROUP --prefix PREFIX [--uses N] [--ttl TIME] [--ephemeral]\n"
    "       concordfs host invite NAME --prefix PREFIX --publish [--read-only] [--ttl TIME]\n"
    "       concordfs host invitations [--json]\n"
    "       concordfs host list [--group GROUP] [--invitation ID] [--long] [--json]\n"
    "       concordfs host revoke HOST [--keep-invitation]\n"
    "       concordfs host revoke --group GROUP | --invitation ID [--with-hosts]\n"
    "       concordfs host forget HOST | --absent TIME [--group GROUP]\n"
    "       concordfs host adopt [DIR]\n"
    "       concordfs host retry [--force] [DIR] | HOST | --group GROUP | --all\n"
    "       concordfs host rekey [--finish]\n"
    "\n"
    "Manages hosts: read-only client mounts of one prefix. A member with --listen-hosts serves\n"
    "them. Run the command on a member, as root or the member's user.\n"
    "\n"
    "  invite              print an invitation, for \"concordfs mount --join FILE DIR\"\n"
    "  invitations         list the invitations\n"
    "  list                print each host's revision, lag, version and last result\n"
    "  revoke              send nothing more to hosts, and end their invitations; they keep\n"
    "                      their copies\n"
    "  forget              remove absent hosts from the list; they can enrol again\n"
    "  adopt               let all hosts accept the state of a restored or recovered cluster;\n"
    "                      with DIR, on a host: let that client mount accept its source\n"
    "  retry               run a failed command again: that of a mount on this machine, or\n"
    "                      from a member, those of the selected hosts\n"
    "  rekey               announce a new fleet key to the hosts\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  (umask 077; concordfs host invite web --prefix /nginx/ --uses 1000 --ttl 90d > web.inv)\n"
    "  concordfs host revoke web17\n"
    "\n"
    "Exit status: 0 done, 1 failed or refused, 2 usage, 3 no such host, group or invitation.\n";

static const struct option_row options[] = {
    {"prefix", 0, "PREFIX", "the keys that the hosts get, such as /nginx/",
     OPTION_TEXT(struct host_admin, prefix), .actions = "invite", .is_once = true},
    {"uses", 0, "N", "how many hosts can enrol with it; default: 1",
     OPTION_TEXT(struct host_admin, uses), .actions = "invite", .is_once = true},
    {"ttl", 0, "TIME", "how long the invitation is valid; default: 1d",
     OPTION_TEXT(struct host_admin, ttl), .actions = "invite", .is_once = true},
    {"ephemeral", 0, NULL, "remove its hosts after ten minutes of absence, and return their uses",
     OPTION_FLAG(struct host_admin, is_ephemeral), .actions = "invite", .since = 5},
    {"publish", 0, NULL,
     "print a credential for \"concordfs publish --join\" instead; without --ttl it lasts until it "
     "is revoked",
     OPTION_FLAG(struct host_admin, publishes), .actions = "invite", .since = 4},
    {"read-only", 0, NULL,
     "with --publish: the credential can preview changes and read all files of PREFIX, but not "
     "publish",
     OPTION_FLAG(struct host_admin, is_read_only), .actions = "invite", .since = 20},
    {"group", 0, "GROUP", "all hosts of the group; revoke also removes its invitations",
     OPTION_TEXT(struct host_admin, group), .actions = "list revoke forget retry", .is_once = true},
    {"invitation", 0, "ID", "list its hosts, or revoke it; its hosts stay",
     OPTION_TEXT(struct host_admin, invitation), .actions = "list revoke", .is_once = true},
    {"with-hosts", 0, NULL, "also revoke the hosts that have used the invitation",
     OPTION_FLAG(struct host_admin, includes_hosts), .actions = "revoke", .is_once = true},
    {"keep-invitation", 0, NULL, "spare the invitation of HOST, with which it can enrol again",
     OPTION_FLAG(struct host_admin, keeps_invitation), .actions = "revoke", .since = 20},
    {"absent", 0, "TIME", "all hosts that have been absent for this long; 0: for any time",
     OPTION_TEXT(struct host_admin, absent), .actions = "forget", .is_once = true},
    {"all", 0, NULL, "all hosts whose command has failed",
     OPTION_FLAG(struct host_admin, selects_all), .actions = "retry", .is_once = true},
    {"force", 0, NULL, "run a local mount's --on-change for all files, even if it has not failed",
     OPTION_FLAG(struct host_admin, forces), .actions = "retry", .since = 5},
    {"long", 'l', NULL, "add address, invitation, time of enrolment and mount point",
     OPTION_FLAG(struct host_admin, is_long), .actions = "list", .is_once = true},
    {"finish", 0, NULL, "use the announced key, and drop the old one",
     OPTION_FLAG(struct host_admin, finishes), .actions = "rekey", .is_once = true},
    {.help = "print the list as one JSON object",
     OPTION_JSON(struct host_admin, is_json),
     .actions = "list invitations",
     .is_once = true},
    OPTION_DATA(struct host_admin, flags.remote.data, NULL),
    {FLAGS_REMOTE(struct host_admin, flags), .is_hidden = true},
    {0},
};

static int list(struct host_admin *admin)
{
    struct host_list_options wanted = {
        .group = admin->group, .is_long = admin->is_long, .is_json = admin->is_json};
    int status = host_admin_parse_invitation(admin, &wanted.invitation);
    if (status != CMD_OK)
        return status;
    enum err_code code = host_admin_connect(admin);
    if (code)
        return host_admin_finish(admin, code);
    return cmd_finish("host", host_list(&admin->client, &wanted));
}

static const struct action {
    const char *name;
    int operands_max;
    int (*run)(struct host_admin *admin);
} actions[] = {
    {"invite", 1, cmd_host_invite},
    {"invitations", 0, cmd_host_invitations},
    {"list", 0, list},
    {"revoke", 1, cmd_host_revoke},
    {"forget", 1, cmd_host_forget},
    {"adopt", 1, cmd_host_adopt},
    {"retry", 1, cmd_host_retry},
    {"rekey", 0, cmd_host_rekey},
};

static int parse(void *state, struct command_line *line, int argc, char **argv)
{
    /* With this variable, parsing would stop at the first operand. That is the action, and its
     * options follow it. */
    unsetenv("POSIXLY_CORRECT");
    return options_parse(state, line, argc, argv);
}

static int host_main(void *state, struct command_line *line)
{
    struct host_admin *admin = state;
    if (line->action < 0)
        return cmd_usage("host", "an action is missing");
    if (line->count > actions[line->action].operands_max)
        return cmd_usage("host", "too many arguments");
    admin->word = line->count ? line->words[0] : NULL;
    int status = flags_complete(&admin->flags, line);
    if (status == CMD_OK)
        status = actions[line->action].run(admin);
    client_close(&admin->client);
    return status;
}

COMMAND(host, CMD_GROUP_HOSTS, "invite|list|revoke|..", "invite, list or revoke client mounts",
        help, options, host_main, CMD_STATE(struct host_admin), CMD_ACTIONS(actions),
        .operands_max = 1, .parse = parse);
