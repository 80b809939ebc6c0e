/* concordfs rejoin: sets the data of a stopped member aside, and joins as a new one. */
#include <stdio.h>
#include <stdlib.h>

#include "cluster/command/daemon.h"
#include "cluster/command/flags.h"
#include "cluster/command/repair.h"
#include "cluster/command/terminal.h"
#include "cluster/serve/join_source.h"
#include "cluster/serve/loop_uv.h"
#include "proto/base/mem.h"

static const char help[] =
    "usage: concordfs rejoin [OPTION..] [FILE | HOST:PORT]\n"
    "\n"
    "Brings the host of a stopped member back as a new member: after a rollback of its disk, a "
    "damaged\n"
    "log, its removal, or \"concordfs recover\" on another host. The old data moves to "
    "DIR/aside-ID and is\n"
    "never deleted. Name, options and unsaved files (\"concordfs conflicts\") stay. The next start "
    "fetches\n"
    "the data of the cluster.\n"
    "\n"
    "The invitation is read from FILE, or from standard input. HOST:PORT asks that member without "
    "one.\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  ssh a concordfs member invite --replace b | concordfs rejoin && concordfs mount /cfg\n"
    "  concordfs rejoin --data /var/lib/concordfs invitation.txt\n"
    "\n"
    "Exit status: 0 done, 1 failed or refused, 2 usage, 3 not a data folder of a member.\n";

struct choices {
    const char *data;
    struct start_options given;
};

static const struct option_row options[] = {
    {"data", 'd', "DIR", "the member's data folder", OPTION_TEXT(struct choices, data)},
    {"name", 0, "NAME", "another name", OPTION_TEXT(struct choices, given.name)},
    {"listen", 0, "H:P", "another address", OPTION_TEXT(struct choices, given.listen)},
    {"advertise", 0, "H:P", "where the others reach it",
     OPTION_TEXT(struct choices, given.advertise)},
    {"learner", 0, NULL, "stay a learner, which does not vote",
     OPTION_FLAG(struct choices, given.learner)},
    {0},
};

static void say(void *context, enum log_level level, const char *line)
{
    (void)context;
    if (level == LOG_LEVEL_WARNING)
        terminal_print_line(stderr, "concordfs rejoin: %s", line);
}

/* Returns true if an earlier call has set the data aside, and was not let in. */
static bool is_joining(const struct datadir *folder, struct start *start)
{
    struct err ignored;
    return folder->disk &&
           start_decide(start, &(struct start_options){0}, folder, &ignored) == ERR_OK &&
           start->kind == START_JOIN;
}

/* Notes whom to ask before the identity goes: a start in between would begin a cluster of its
 * own. */
static enum err_code leave(struct datadir *folder, struct start_options given, struct start *start,
                           struct err *err)
{
    struct datadir as_new = *folder;
    struct ticket ticket;
    char *aside = NULL;
    as_new.has_identity = false;
    if (!given.name &&
        !(ticket_parse(bytes_of_text(given.join), &ticket, NULL) == ERR_OK && ticket.name[0]))
        given.name = folder->identity.name;
    enum err_code code = start_decide(start, &given, &as_new, err);
    start_leave(start, &folder->identity);
    if (!code)
        code = start_keep(start, folder, err);
    if (!code)
        code = datadir_set_aside(folder, &aside, err);
    if (!code)
        terminal_print_line(stdout, "the old data is in \"%s\"", aside);
    fflush(stdout);
    free(aside);
    return code;
}

static enum err_code join(const char *path, const struct start_options *given, struct err *err)
{
    struct member *member;
    enum err_code code = member_open(
        &member, &(struct member_options){.data_path = path, .start = *given, .log = say}, err);
    if (code)
        return code;
    member_stop_now(member);
    return member_close(member, err);
}

static enum err_code rejoin(const char *data, struct start_options *given, struct err *err)
{
    struct datadir folder;
    struct start *start = mem_xzalloc(sizeof *start);
    enum err_code code = repair_open(data, &folder, err);
    if (!code || (code == ERR_NOT_FOUND && is_joining(&folder, start)))
        code = join_source_read(given, BYTES_EMPTY, err);
    if (!code)
        code = repair_become_owner(&folder, err);
    if (!code && folder.has_identity)
        code = leave(&folder, *given, start, err);
    struct anchor *anchor = datadir_unlock(&folder);
    if (!code)
        code = join(anchor->route, given, err);
    if (!code)
        printf("this host is a new member: start it as usual\n");
    anchor_close(anchor);
    free(start);
    return code;
}

static int rejoin_main(void *state, struct command_line *line)
{
    struct choices *choices = state;
    struct err err = {0};
    if (!line->count && flags_has_terminal())
        return cmd_usage(
            "rejoin",
            "an invitation is needed: pipe \"concordfs member invite\" into this command");
    choices->given.join = line->count ? line->words[0] : "-";
    enum err_code code = rejoin(choices->data, &choices->given, &err);
    return code ? cmd_fail("rejoin", code, &err) : cmd_finish("rejoin", CMD_OK);
}

COMMAND(rejoin, CMD_GROUP_RECOVERY, "[--data DIR] [FILE]",
        "set a member's data aside, and join as a new member", help, options, rejoin_main,
        CMD_STATE(struct choices), CMD_OPERANDS("FILE", 1));
