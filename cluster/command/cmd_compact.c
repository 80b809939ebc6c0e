/* concordfs compact: forget history. */
#include <stdio.h>
#include <unistd.h>

#include "cluster/command/cmd_print.h"
#include "cluster/command/flags.h"
#include "cluster/command/revision_argument.h"
#include "cluster/command/scrub.h"
#include "proto/status.h"

static const char help[] =
    "usage: concordfs compact [OPTION..] REVISION\n"
    "       concordfs compact --scrub [--yes] [OPTION..] [REVISION]\n"
    "\n"
    "Deletes all versions that were replaced or deleted before REVISION, on every member. The newest\n"
    "version of each key stays, and so do REVISION and all later revisions. The deleted history cannot\n"
    "be restored. The command returns when the quota has the space of the deleted versions.\n"
    "\n"
    REVISION_ARGUMENT_HELP
    "\n"
    "  --scrub             also erase the deleted versions from the files of every member, and wait for\n"
    "                      that. It removes a leaked secret that was deleted or overwritten before\n"
    "                      REVISION (default: now)\n"
    "  -y, --yes           with --scrub: do not ask\n"
    "  -v, --verbose       print how much was freed, also if the output is not a terminal\n"
    "  --physical          has no effect: the command always waits\n"
    FLAGS_HELP
    "\n"
    "Examples:\n"
    "  concordfs compact 120\n"
    "  concordfs compact \"$(cat ~/cfg/.fs/revision)\"\n"
    "  concordfs compact \"7 days ago\"\n"
    "  rm ~/cfg/token && concordfs compact --scrub\n"
    "\n"
    "Exit status: 0 done, 1 failed (the revision is in the future, or compacted already; a member has\n"
    "not finished the scrub), 2 usage.\n";

enum { OPTION_PHYSICAL = 256, OPTION_SCRUB };

static const struct option options[] = {
    {"verbose", no_argument, NULL, 'v'},
    {"physical", no_argument, NULL, OPTION_PHYSICAL},
    {"scrub", no_argument, NULL, OPTION_SCRUB},
    {"yes", no_argument, NULL, 'y'},
    FLAGS,
    {0},
};

/* Scripts may compare the whole output, so the second line is for people. */
static void print_freed(struct bytes answer, bool is_verbose)
{
    struct bytes freed = status_find(answer, "freed");
    if (freed.size && (is_verbose || isatty(STDOUT_FILENO)))
        printf("freed %.*s bytes\n", (int)freed.size, (const char *)freed.data);
}

static int compact_at(struct client *client, const char *when, bool is_verbose)
{
    struct revision_argument found;
    struct socket_response response;
    struct err err = {0};
    int status = revision_argument_resolve(client, "compact", when, NULL, REVISION_NUMBER, &found);
    if (status != CMD_OK)
        return status;
    struct socket_request request = {.kind = SOCKET_COMPACT,
                                     .compact = {.revision = found.revision, .physical = true}};
    enum err_code code = client_call(client, &request, &response, &err);
    if (code != ERR_OK)
        return cmd_fail("compact", code, &err);
    printf("compacted revision %lld\n", (long long)found.revision);
    print_freed(response.status, is_verbose);
    return CMD_OK;
}

struct choices {
    bool is_verbose, is_scrub, is_sure;
};

static int compact_run(const struct remote_options *where, const char *when, struct choices choices)
{
    struct client client = {0};
    struct err err = {0};
    enum err_code code = client_open_at(&client, where, &err);
    int status = code != ERR_OK     ? cmd_fail("compact", code, &err)
                 : choices.is_scrub ? scrub_run(&client, when, choices.is_sure)
                                    : compact_at(&client, when, choices.is_verbose);
    client_close(&client);
    return cmd_finish("compact", status);
}

int cmd_compact(int argc, char **argv)
{
    struct choices choices = {0};
    struct flags flags;
    int option, status = CMD_OK;
    flags_init(&flags, "compact");
    optind = 0;
    while (status == CMD_OK && (option = getopt_long(argc, argv, ":hvy", options, NULL)) != -1) {
        switch (option) {
        case OPTION_PHYSICAL: break;
        case OPTION_SCRUB: choices.is_scrub = true; break;
        case 'y': choices.is_sure = true; break;
        case 'v': choices.is_verbose = true; break;
        case 'h': fputs(help, stdout); return cmd_finish("compact", CMD_OK);
        default: status = flags_take(&flags, option, argv);
        }
    }
    const char *when = optind < argc ? argv[optind] : "now";
    if (status == CMD_OK && argc - optind > 1)
        status = cmd_usage("compact", "too many arguments");
    if (status == CMD_OK && argc == optind && !choices.is_scrub)
        status = cmd_usage("compact", "REVISION is missing");
    if (status == CMD_OK && choices.is_sure && !choices.is_scrub)
        status = cmd_usage("compact", "--yes needs --scrub");
    if (status == CMD_OK)
        status = revision_argument_check("compact", "REVISION", when, 1);
    if (status == CMD_OK)
        status = flags_complete(&flags);
    if (status == CMD_OK && choices.is_scrub && flags.remote.endpoints)
        status = cmd_usage("compact", "--scrub needs a local member, not --endpoints");
    if (status == CMD_OK)
        status = compact_run(&flags.remote, when, choices);
    flags_release(&flags);
    return status;
}
