/* concordfs revision: prints the revision of a time or a pin. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/command/history/commands.h"
#include "cluster/command/history/operands.h"
#include "cluster/command/output/pack.h"

static const char help[] =
    "usage: concordfs revision [OPTION..] TIME [PATH]\n"
    "\n"
    "Prints the last revision at or before TIME. For a pin, it prints the revision that was "
    "pinned.\n"
    "PATH selects the mount, and the folder of a pin.\n"
    "\n" OPTIONS_HELP "\n" REVISION_ARGUMENT_HELP "\n"
    "Examples:\n"
    "  concordfs revision \"2 days ago\"\n"
    "  cp -a .snapshot/$(concordfs revision yesterday) /backup/cfg\n"
    "\n"
    "Exit status: 0 found, 1 failed (the time is in the future, or before the history), 2 usage.\n";

static const struct option_row options[] = {
    {OPTION_JSON(struct invocation, is_json)},
    OPTION_DATA(struct invocation, data, INVOCATION_DATA_HELP),
    {.group = invocation_color_rows, .is_hidden = true},
    {0},
};

/* Fails unless the history has revision. */
static int check_number(struct invocation *invocation, kv_rev revision)
{
    struct err err = {0};
    struct socket_response response;
    struct socket_request request = {
        .kind = SOCKET_RANGE,
        .range = {.key = BYTES_LITERAL("/"), .revision = revision, .keys_only = true}};
    enum err_code code = client_call(&invocation->client, &request, &response, &err);
    return code == ERR_OK ? CMD_OK : invocation_fail(invocation, code, &err);
}

static int run(struct invocation *invocation)
{
    struct revision_argument when = {0};
    if (operands_check_quoted(invocation, 0, 2) != CMD_OK)
        return CMD_USAGE;
    if (invocation->word_count < 1 || invocation->word_count > 2)
        return cmd_usage("revision",
                         invocation->word_count ? "too many arguments" : "TIME is missing");
    int status = revision_argument_check("revision", "TIME", invocation->words[0], 1);
    if (status == CMD_OK)
        status = invocation->word_count == 2 ? invocation_open(invocation, invocation->words[1])
                                             : invocation_open_anywhere(invocation);
    if (status == CMD_OK)
        status = invocation_resolve(invocation, invocation->words[0], REVISION_NUMBER, &when);
    /* A number, or a form such as "r812", was resolved without a request, so it is checked here. */
    struct when typed = revision_argument_parse(invocation->words[0]);
    if (status == CMD_OK && (revision_argument_is_number(invocation->words[0], &when.revision) ||
                             (typed.kind == WHEN_REVISION && !when.time)))
        status = check_number(invocation, when.revision);
    if (status != CMD_OK)
        return status;
    if (invocation->word_count == 2 && typed.kind != WHEN_PIN)
        invocation_warn_if_unknown(invocation);
    if (!invocation->is_json) {
        printf("%" PRId64 "\n", when.revision);
        return CMD_OK;
    }
    pack_print(pack("{sI so?}", "revision", (long long)when.revision, "time",
                    pack_time_if(when.time, when.time)),
               PACK_LINE);
    return CMD_OK;
}

static int revision_main(void *state, struct command_line *line)
{
    (void)line;
    return invocation_finish(state, run(state));
}

COMMAND(revision, CMD_GROUP_HISTORY, "TIME", "print the revision of a time or pin", help, options,
        revision_main, CMD_STATE(struct invocation), CMD_OPERANDS("WHEN PATH", INT_MAX),
        .parse = invocation_parse);
