#include "cluster/command/keys/rpc_command_pb.h"

#include <stdio.h>
#include <stdlib.h>

const struct option_row rpc_command_rows[] = {
    {OPTION_FORMAT(struct rpc_command, format)},
    FLAGS(struct rpc_command, flags),
    {0},
};

/* ---- actions ---- */

static int refuse_no_action(const struct command *spec)
{
    struct buf names = {0};
    for (size_t i = 0; i < spec->actions.count; i++)
        buf_append_format(&names, "%s%s", i ? ", " : "", cmd_action_name(spec, i));
    int status = cmd_usage(spec->name, "an action is missing; use one of %.*s", (int)names.size,
                           (char *)names.data);
    buf_release(&names);
    return status;
}

/* ---- running ---- */

void *rpc_command_call(struct rpc_command *command, const char *path,
                       const ProtobufCMessage *request, enum remote_repeat repeat,
                       const ProtobufCMessageDescriptor *type, struct err *err)
{
    return remote_call(command->remote, path, request, repeat, type, &command->arena, err);
}

/* Returns true if action changes nothing, which only its name shows. Its request may then be
 * repeated on another endpoint, and its failure leaves no unknown outcome. */
static bool only_reads(const struct rpc_command_action *action)
{
    return strcmp(action->name, "list") == 0 || strcmp(action->name, "get") == 0 ||
           strcmp(action->name, "timetolive") == 0 || strcmp(action->name, "status") == 0;
}

static enum err_code send_request(const struct rpc_command_action *action,
                                  struct rpc_command *command, struct buf *ret, struct err *err)
{
    enum err_code code = remote_ask(command->remote, action->path, buf_bytes(&command->request),
                                    only_reads(action) ? REMOTE_REPEATED : REMOTE_ONCE, ret, err);
    if (code != ERR_OK)
        return code;
    command->response = remote_unpack(action->type, buf_bytes(ret), &command->arena, err);
    return command->response ? ERR_OK : ERR_CORRUPT;
}

static int run_action(const struct rpc_command_action *action, struct rpc_command *command)
{
    const char *name = command->flags.command;
    struct buf response = {0};
    struct err err = {0};
    int status = action->fill ? action->fill(command) : CMD_OK;
    if (status != CMD_OK)
        return status;
    enum err_code code = remote_open(&command->remote, &command->flags.remote, &err);
    if (code == ERR_OK && action->path)
        code = send_request(action, command, &response, &err);
    if (code != ERR_OK)
        status = (only_reads(action) ? cmd_fail_reading : cmd_fail)(name, code, &err);
    else if (command->format == CMD_PLAIN || !action->type)
        status = action->print(command);
    else
        answer_print(action->type, buf_bytes(&response), command->format);
    buf_release(&response);
    return cmd_finish(name, status);
}

int rpc_command_run(void *state, struct command_line *line)
{
    struct rpc_command *command = state;
    const struct command *spec = line->command;
    if (line->action < 0)
        return refuse_no_action(spec);
    const struct rpc_command_action *action = spec->actions.rows;
    action += line->action;
    if (line->count < action->least)
        return cmd_usage(spec->name, "%s needs %s", action->name, action->words);
    if (line->count > action->most)
        return cmd_usage(spec->name, "too many arguments");
    command->count = line->count;
    command->words = line->words;
    int status = flags_complete(&command->flags, line);
    if (status == CMD_OK)
        status = run_action(action, command);
    remote_close(command->remote);
    buf_release(&command->request);
    arena_release(&command->arena);
    return status;
}
