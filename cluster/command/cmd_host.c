/* concordfs host: selects the action. Each parses its own options. */
#include <stdio.h>

#include "cluster/command/cmd_host.h"
#include "cluster/command/host_admin.h"
#include "cluster/command/host_list.h"
#include "cluster/command/host_local.h"

static const char help[] =
    "usage: concordfs host invite GROUP --prefix PREFIX [--uses N] [--ttl TIME]\n"
    "       concordfs host invitations\n"
    "       concordfs host list [--group GROUP] [--json]\n"
    "       concordfs host revoke HOST | --group GROUP | --invitation ID\n"
    "       concordfs host adopt [DIR]\n"
    "       concordfs host retry [DIR]\n"
    "       concordfs host rekey [--finish]\n"
    "\n"
    "Manages hosts: read-only client mounts of one prefix. A member with --listen-hosts feeds\n"
    "them. Run the command on a member, as root or the member's user.\n"
    "\n"
    "  invite              print an invitation, for \"concordfs mount --join FILE DIR\"\n"
    "  invitations         list the invitations\n"
    "  list                print each host's revision, lag, version and last result\n"
    "  revoke              send nothing more to hosts; they keep their copies\n"
    "  adopt               let all hosts accept the state of a restored or recovered cluster;\n"
    "                      with DIR, on a host: let that client mount accept its source\n"
    "  retry               on a host: run the failed --on-change command of its mount again\n"
    "  rekey               announce a new fleet key to the hosts\n"
    "\n"
    "  --prefix PREFIX     the keys that the hosts get, such as /nginx/\n"
    "  --uses N            how many hosts can enrol with it; default: 1\n"
    "  --ttl TIME          for how long; default: 1d\n"
    "  --group GROUP       all hosts of the group; revoke also removes its invitations\n"
    "  --invitation ID     revoke this invitation; its hosts stay\n"
    "  --finish            use the announced key, and drop the old one\n"
    "  --json              print the list as one JSON object\n"
    "  --data DIR          the member: its data folder, or a folder of its mount\n"
    "\n"
    "Examples:\n"
    "  concordfs host invite web --prefix /nginx/ --uses 1000 --ttl 90d > web.inv\n"
    "  concordfs host revoke web17\n"
    "\n"
    "Exit status: 0 done, 1 failed or refused, 2 usage, 3 no such host, group or invitation.\n";

static int retry(struct host_admin *admin)
{
    return host_retry_mount(admin->word ? admin->word : admin->flags.remote.data);
}

static int cmd_host_retry(int argc, char **argv)
{
    static const struct host_action action = {.takes_word = true, .run = retry};
    return host_admin_run(&action, argc, argv);
}

static int list(struct host_admin *admin)
{
    enum err_code code = host_admin_connect(admin);
    if (code)
        return host_admin_finish(admin, code);
    return cmd_finish("host", host_list(&admin->client, admin->values[HOST_OPTION_GROUP],
                                        admin->values[HOST_OPTION_JSON] != NULL));
}

static int cmd_host_list(int argc, char **argv)
{
    static const struct host_action action = {
        .options = 1U << HOST_OPTION_GROUP | 1U << HOST_OPTION_JSON, .run = list};
    return host_admin_run(&action, argc, argv);
}

static const struct action {
    const char *name;
    int (*run)(int argc, char **argv);
} actions[] = {
    {"invite", cmd_host_invite}, {"invitations", cmd_host_invitations},
    {"list", cmd_host_list},     {"revoke", cmd_host_revoke},
    {"adopt", cmd_host_adopt},   {"retry", cmd_host_retry},
    {"rekey", cmd_host_rekey},
};

int cmd_host_help(void)
{
    (void)fputs(help, stdout);
    return cmd_finish("host", CMD_OK);
}

/* Returns the place of the first word that is no option, or argc. */
static int find_action(int argc, char **argv)
{
    static const struct option options[] = {FLAGS, {0}};
    optind = 0;
    while (getopt_long(argc, argv, "+:h", options, NULL) != -1)
        continue;
    return optind;
}

int cmd_host(int argc, char **argv)
{
    int place = find_action(argc, argv);
    for (size_t i = 0; place < argc && i < ARRAY_COUNT(actions); i++) {
        char *name = argv[place];
        if (strcmp(actions[i].name, name) != 0)
            continue;
        memmove(argv + 2, argv + 1, (size_t)(place - 1) * sizeof *argv);
        argv[1] = name;
        return actions[i].run(argc - 1, argv + 1);
    }
    for (int i = 1; i < argc; i++)
        if (strcmp(argv[i], "--help") == 0 || strcmp(argv[i], "-h") == 0)
            return cmd_host_help();
    return place < argc ? cmd_usage("host", "unknown action: \"%s\"", argv[place])
                        : cmd_usage("host", "an action is missing");
}
