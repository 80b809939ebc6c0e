#include "cluster/command/audit_command.h"

#include "cluster/audit/audit.h"
#include "cluster/client/client.h"
#include "cluster/fleet/host_invitation.h"
#include "cluster/membership/ticket.h"

#define HIDDEN "..."

/* The member itself describes those that use etcd's API, such as "user" and "snapshot save".
 * tests/script/audit fails for a command or action that it has not classified. */
static const char *const administrative[] = {"compact", "config", "erase",   "host",
                                             "member",  "pin",    "rollout", "stop",
                                             "upgrade", "verify", NULL};

static const char *const public_options[] = {
    "absent",       "bake",    "group",  "invitation", "max-failures",
    "max-parallel", "message", "prefix", "reason",     "steps",
    "ttl",          "uses",    NULL};

static struct {
    const struct command_line *line; /* NULL: no administrative command runs */
    struct client_announcement announcement;
} running;

static bool is_listed(const char *const *list, const char *name)
{
    while (*list && strcmp(*list, name) != 0)
        list++;
    return *list != NULL;
}

/* An invitation may be pasted where a name belongs, as in "member invite". */
static void add_typed(struct buf *ret, const char *word)
{
    bool is_secret = strstr(word, TICKET_WORD "/") || strstr(word, HOST_INVITATION_WORD "/");
    audit_add_text(ret, is_secret ? HIDDEN : word);
}

static void add_option(struct buf *ret, const struct command_option *option)
{
    struct buf name = {0};
    if (strcmp(option->name, "data") == 0) /* it is the folder of this log */
        return;
    buf_append_format(&name, "--%s", option->name);
    audit_add(ret, buf_bytes(&name));
    buf_release(&name);
    if (option->value)
        add_typed(ret, is_listed(public_options, option->name) ? option->value : HIDDEN);
}

void audit_command_resolve(const char *operand, struct bytes key)
{
    const struct command_line *line = running.line;
    struct buf *words = &running.announcement.command;
    bool is_replaced = false;
    if (!line)
        return;
    buf_clear(words);
    audit_add_text(words, line->command->name);
    if (line->action >= 0)
        audit_add_text(words, cmd_action_name(line->command, (size_t)line->action));
    for (int i = 0; i < line->count; i++) {
        is_replaced |= line->words[i] == operand;
        if (line->words[i] == operand)
            audit_add(words, key.size ? key : BYTES_LITERAL("/"));
        else
            add_typed(words, line->words[i]);
    }
    if (!is_replaced && key.size)
        audit_add(words, key);
    for (size_t i = 0; i < line->option_count; i++)
        add_option(words, &line->options[i]);
}

void audit_command_begin(const struct command_line *line)
{
    CHECK(!running.line);
    if (!is_listed(administrative, line->command->name))
        return;
    running.line = line;
    audit_command_resolve(NULL, BYTES_EMPTY);
    client_announce(&running.announcement);
}

void audit_command_end(void)
{
    client_announce(NULL);
    buf_release(&running.announcement.command);
    running.announcement.is_sent = false;
    running.line = NULL;
}
