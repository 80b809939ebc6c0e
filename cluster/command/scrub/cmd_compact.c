/* concordfs compact: forget history. */
#include <stdio.h>
#include <unistd.h>

#include "cluster/command/arguments/ambiguity.h"
#include "cluster/command/arguments/flags.h"
#include "cluster/command/arguments/revision_argument.h"
#include "cluster/command/scrub/scrub.h"

static const char help[] =
    "usage: concordfs compact [OPTION..] REVISION\n"
    "       concordfs compact --scrub [--yes] [OPTION..] [REVISION]\n"
    "\n"
    "Deletes all versions that were replaced or deleted before REVISION, on every member. The newest\n"
    "version of each key stays, and so do REVISION and all later revisions. The deleted history cannot\n"
    "be restored. The command returns when the deleted versions no longer count towards the quota.\n"
    "\n"
    REVISION_ARGUMENT_HELP
    "\n"
    OPTIONS_HELP
    "\n"
    "Examples:\n"
    "  concordfs compact 120\n"
    "  concordfs compact \"$(cat ~/cfg/.fs/revision)\"\n"
    "  concordfs compact \"7 days ago\"\n"
    "  rm ~/cfg/token && concordfs compact --scrub\n"
    "\n"
    "Exit status: 0 done, 1 failed (the revision is in the future, or compacted already; after a scrub,\n"
    "a member, host or pin still has older data), 2 usage.\n";

struct choices {
    struct flags flags;
    bool is_verbose, is_scrub, is_sure, ignores_absent;
};

static const struct option_row options[] = {
    {"scrub", 0, NULL,
     "also erase the deleted versions from the files of every member and client mount, and "
     "wait for that. It removes a leaked secret that was deleted or overwritten before REVISION (default: now)",
     OPTION_FLAG(struct choices, is_scrub)},
    {"yes", 'y', NULL, "with --scrub: do not ask", OPTION_FLAG(struct choices, is_sure)},
    {"ignore-absent", 0, NULL, "with --scrub: " SCRUB_IGNORE_ABSENT_HELP,
     OPTION_FLAG(struct choices, ignores_absent)},
    {"verbose", 'v', NULL, "print how much was freed, also if the output is not a terminal",
     OPTION_FLAG(struct choices, is_verbose)},
    {"physical", 0, NULL, "has no effect: the command always waits", OPTION_IGNORED},
    FLAGS(struct choices, flags),
    {0},
};

static int compact_at(struct client *client, const char *when, bool is_verbose)
{
    struct revision_argument found;
    struct socket_response response;
    struct err err = {0};
    int status =
        revision_argument_resolve(client, "compact", when, NULL, REVISION_TO_COMPACT, &found);
    if (status != CMD_OK)
        return status;
    struct socket_request request = {.kind = SOCKET_COMPACT,
                                     .compact = {.revision = found.revision, .physical = true}};
    enum err_code code = client_call(client, &request, &response, &err);
    if (code != ERR_OK)
        return cmd_fail("compact", code, &err);
    printf("compacted revision %lld\n", (long long)found.revision);
    /* Scripts may compare the whole output, so the second line is for people. */
    if (response.has_freed_bytes && (is_verbose || isatty(STDOUT_FILENO)))
        printf("freed %llu bytes\n", (unsigned long long)response.freed_bytes);
    return CMD_OK;
}

static int compact_run(const struct choices *choices, const char *when)
{
    struct client client = {0};
    struct err err = {0};
    enum err_code code = client_open_at(&client, &choices->flags.remote, &err);
    int status = code != ERR_OK      ? cmd_fail("compact", code, &err)
                 : choices->is_scrub ? scrub_run(&client, when, choices->is_sure, choices->ignores_absent)
                                     : compact_at(&client, when, choices->is_verbose);
    client_close(&client);
    return cmd_finish("compact", status);
}

static int compact_main(void *state, struct command_line *line)
{
    struct choices *choices = state;
    const char *when = line->count ? line->words[0] : "now";
    if (!line->count && !choices->is_scrub)
        return cmd_usage("compact", "REVISION is missing");
    if ((choices->is_sure || choices->ignores_absent) && !choices->is_scrub)
        return cmd_usage("compact", "%s needs --scrub", choices->is_sure ? "--yes" : "--ignore-absent");
    struct err err = {0};
    if (ambiguity_check_minutes(when, &err) != ERR_OK)
        return cmd_usage("compact", "%s", err.text);
    int status = revision_argument_check("compact", "REVISION", when, 1);
    if (status == CMD_OK)
        status = flags_complete(&choices->flags, line);
    if (status == CMD_OK && choices->is_scrub && choices->flags.remote.endpoints)
        status = cmd_usage("compact", "--scrub needs a local member, not --endpoints");
    return status == CMD_OK ? compact_run(choices, when) : status;
}

COMMAND(compact, CMD_GROUP_KEYS, "[--scrub] REVISION",
        "delete older history, or erase it from the disks", help, options, compact_main,
        CMD_STATE(struct choices), CMD_OPERANDS("WHEN", 1));
