/* concordfs member: lists and changes the members of the cluster. */
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#include "cluster/command/output/member_table.h"
#include "cluster/command/admin/report.h"
#include "cluster/command/keys/cmd_print.h"
#include "cluster/command/arguments/flags.h"
#include "cluster/command/output/terminal.h"
#include "cluster/membership/first_members.h"
#include "cluster/serve/member_call.h"
#include "proto/status.h"

static const char help[] =
    "usage: concordfs member [OPTION..] list [--json]\n"
    "       concordfs member [OPTION..] invite [[--replace] NAME]\n"
    "       concordfs member [OPTION..] add NAME HOST:PORT\n"
    "       concordfs member [OPTION..] update [--force] MEMBER HOST:PORT\n"
    "       concordfs member [OPTION..] remove [--force] MEMBER\n"
    "       concordfs member [OPTION..] promote MEMBER\n"
    "       concordfs member [OPTION..] demote MEMBER\n"
    "       concordfs member [OPTION..] transfer MEMBER\n"
    "       concordfs member [OPTION..] encryption [accept|prefer|require]\n"
    "       concordfs member [OPTION..] key [MEMBER KEY]\n"
    "\n"
    "Lists or changes the members of the cluster. MEMBER is a name or an id. The request can be sent to\n"
    "any member, and the leader decides. It rejects a change after which fewer voters would be\n"
    "reachable than the quorum needs.\n"
    "\n"
    "  list                id, name, address and role; the leader also prints the progress of each\n"
    "  invite              print an invitation: one host can join with it, once, within an hour\n"
    "  add                 reserve a place for a host that will join with this name and address\n"
    "  update              change the address of a stopped member; with --force also to that of\n"
    "                      another stopped one, which gets the old address\n"
    "  remove              remove a member permanently: its id is never used again, and it stops\n"
    "  promote             make a learner a voter (a joining member requests this itself)\n"
    "  demote              make a voter a learner, until it is promoted again\n"
    "  transfer            make a voter the leader\n"
    "  encryption          print or choose how the members connect to each other: in plain text\n"
    "                      (accept), encrypted if the other one can (prefer), only encrypted (require)\n"
    "  key                 print the key of this member, or replace the one that the others know of MEMBER\n"
    "\n"
    OPTIONS_HELP
    "\n"
    "Examples:\n"
    "  concordfs member list\n"
    "  ssh a concordfs member invite | concordfs mount --join - ~/cfg\n"
    "  concordfs member remove c\n"
    "\n"
    "Exit status: 0 done, 1 failed or refused, 2 usage, 3 no such member.\n";

struct choices {
    struct flags flags;
    bool force, replaces, is_json;
};

static const struct option_row options[] = {
    {"replace", 0, NULL, "with invite: remove the stopped member NAME first, or warn if there is none",
     OPTION_FLAG(struct choices, replaces), .actions = "invite", .has_own_refusal = true},
    {"force", 0, NULL,
     "remove even if the remaining voters have no quorum; the cluster then waits until enough of "
     "them are reachable",
     OPTION_FLAG(struct choices, force), .actions = "remove update", .has_own_refusal = true},
    {.help = "with list: print JSON", OPTION_JSON(struct choices, is_json), .actions = "list",
     .has_own_refusal = true},
    FLAGS(struct choices, flags),
    {0},
};

static const struct action {
    const char *name;
    enum socket_member_action action;
    int words;
    bool is_optional;           /* the words may be left out */
    const char *done;           /* printed with the word; NULL: what came is printed */
} actions[] = {
    {"list", SOCKET_MEMBER_LIST, 0, false, NULL},
    {"invite", SOCKET_MEMBER_INVITE, 1, true, NULL},
    {"add", SOCKET_MEMBER_ADD, 2, false, NULL},
    {"update", SOCKET_MEMBER_UPDATE, 2, false, "updated"},
    {"remove", SOCKET_MEMBER_REMOVE, 1, false, "removed"},
    {"promote", SOCKET_MEMBER_PROMOTE, 1, false, "promoted"},
    {"demote", SOCKET_MEMBER_DEMOTE, 1, false, "demoted"},
    {"transfer", SOCKET_MEMBER_TRANSFER, 1, false, "leads now:"},
    {"encryption", SOCKET_MEMBER_ENCRYPT, 1, true, "encryption:"},
    {"key", SOCKET_MEMBER_KEY, 2, true, "new key of"},
};

static bool is_named(const struct status_member *member, const char *word)
{
    char id[17];
    snprintf(id, sizeof id, "%016" PRIx64, member->id);
    return bytes_equal(member->name, bytes_of_text(word)) || strcasecmp(id, word) == 0;
}

/* The promotion has succeeded, so a missing list is no error. A follower may still list the
 * promoted member as a learner. */
static void warn_of_voters(struct client *client, const char *promoted)
{
    struct socket_request request = {.kind = SOCKET_MEMBER, .member.action = SOCKET_MEMBER_LIST};
    struct socket_response response;
    struct err ignored = {0};
    char room[ERR_TEXT_SIZE];
    size_t voters = 0;
    if (client_call(client, &request, &response, &ignored) != ERR_OK)
        return;
    for (const struct status_member *member = response.report->members; member;
         member = member->next)
        voters += member->is_voter || is_named(member, promoted);
    const char *warning = status_new_voter_warning(voters, room);
    if (warning)
        terminal_print_line(stderr, "concordfs member: warning: %s", warning);
}

/* An unknown name is no error, because scripts repeat "invite --replace" after the removal. */
static enum err_code warn_if_unknown(struct client *client, const char *word, struct err *err)
{
    struct socket_request request = {.kind = SOCKET_MEMBER, .member.action = SOCKET_MEMBER_LIST};
    struct socket_response response;
    struct buf names = {0};
    bool is_known = false;
    enum err_code code = client_call(client, &request, &response, err);
    if (code != ERR_OK)
        return code;
    for (const struct status_member *member = response.report->members; member;
         member = member->next) {
        is_known |= is_named(member, word);
        buf_append_u8(&names, ' ');
        buf_append(&names, member->name);
    }
    buf_append_u8(&names, '\0');
    if (!is_known)
        terminal_print_line(stderr, "concordfs member: warning: there is no member \"%s\", so none is removed; the members are:%s",
                            word, (const char *)names.data);
    buf_release(&names);
    return ERR_OK;
}

static void warn_unless_revoked(const char *name, struct bytes response)
{
    if (bytes_equal(response, BYTES_LITERAL(MEMBER_KEY_REVOKED)))
        return;
    const char *doubt = bytes_equal(response, BYTES_LITERAL(MEMBER_KEY_UNCHANGED))
                            ? "had this key already, so none was revoked"
                            : "was not seen without its previous key, so a copy of its data folder may have the new one too";
    terminal_print_line(stderr, "concordfs member: warning: \"%s\" %s. To lock out a copy, stop that member, delete the file "
                        "\"key\" in its data folder, start it, and announce its new key; see security.md", name, doubt);
}

static int ask(const struct remote_options *where, const struct action *action, const struct socket_member *member,
               bool is_json)
{
    struct client client = {0};
    struct socket_response response;
    struct err err = {0};
    struct socket_request request = {.kind = SOCKET_MEMBER, .member = *member};
    enum err_code code = client_open_at(&client, where, &err);
    if (code == ERR_OK && action->action == SOCKET_MEMBER_INVITE && member->force)
        code = warn_if_unknown(&client, member->target, &err);
    if (code == ERR_OK)
        code = client_call(&client, &request, &response, &err);
    if (code == ERR_OK && action->action == SOCKET_MEMBER_KEY && member->target[0])
        warn_unless_revoked(member->target, response.status);
    if (code == ERR_OK && action->action == SOCKET_MEMBER_PROMOTE)
        warn_of_voters(&client, member->target);
    if (code == ERR_OK && action->done && member->target[0])
        terminal_print_line(stdout, "%s %s", action->done, member->target);
    else if (code == ERR_OK && is_json)
        report_print_members(response.report);
    else if (code == ERR_OK && action->action == SOCKET_MEMBER_LIST && terminal_is_shown(stdout))
        code = member_table_print(&client, &err);
    else if (code == ERR_OK)
        print_bytes(response.status);
    client_close(&client);
    if (code == ERR_OK)
        return cmd_finish("member", CMD_OK);
    bool only_reads = action->action != SOCKET_MEMBER_INVITE && !member->target[0];
    return only_reads ? cmd_fail_reading("member", code, &err) : cmd_fail("member", code, &err);
}

static int take_word(const char *word, char to[SOCKET_WORD_SIZE])
{
    if (strlen(word) >= SOCKET_WORD_SIZE)
        return cmd_usage("member", "an argument is longer than %d bytes", SOCKET_WORD_SIZE - 1);
    snprintf(to, SOCKET_WORD_SIZE, "%s", word);
    return CMD_OK;
}

static int run(const struct choices *choices, const struct command_line *line)
{
    const bool force = choices->force, replaces = choices->replaces, is_json = choices->is_json;
    int count = line->count;
    struct socket_member member = {.force = force || replaces};
    char room[MEMBER_ADDRESS_SIZE];
    int status = CMD_OK;
    if (line->action < 0)
        return cmd_usage("member", "an action is missing, such as list, invite or remove");
    const struct action *action = &actions[line->action];
    bool has_words = count > 0 || !action->is_optional;
    if (has_words && count != action->words)
        return cmd_usage("member", count > action->words ? "too many arguments"
                                   : action->action == SOCKET_MEMBER_KEY ? "MEMBER and KEY are needed"
                                   : action->words == 2      ? "NAME and HOST:PORT are needed"
                                                             : "MEMBER is missing");
    if (force && action->action != SOCKET_MEMBER_REMOVE && action->action != SOCKET_MEMBER_UPDATE)
        return cmd_usage("member", "--force is only for remove and update");
    if (replaces && (action->action != SOCKET_MEMBER_INVITE || !has_words))
        return cmd_usage("member", "--replace is only for invite NAME");
    if (is_json && action->action != SOCKET_MEMBER_LIST)
        return cmd_usage("member", "--json is only for list");
    member.action = action->action;
    if (has_words && action->words > 0)
        status = take_word(line->words[0], member.target);
    if (status == CMD_OK && has_words && action->words > 1)
        status = take_word(member_address_tidy(line->words[1], room), member.address);
    return status == CMD_OK ? ask(&choices->flags.remote, action, &member, is_json) : status;
}

static int member_main(void *state, struct command_line *line)
{
    struct choices *choices = state;
    int status = flags_complete(&choices->flags, line);
    return status == CMD_OK ? run(choices, line) : status;
}

COMMAND(member, CMD_GROUP_MEMBERS, "list|invite|remove|..",
        "list, invite or change the members of the cluster", help, options, member_main,
        CMD_STATE(struct choices), CMD_ACTIONS(actions), .operands_max = 2);
