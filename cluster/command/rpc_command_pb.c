#include "cluster/command/rpc_command_pb.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- options ---- */

static int take_option(struct rpc_command *command, int option, char **argv)
{
    switch (option) {
    case RPC_OPTION_PREFIX:
        command->is_prefix = true;
        break;
    case RPC_OPTION_FROM_KEY:
        command->is_from_key = true;
        break;
    case RPC_OPTION_KEYS:
        command->wants_keys = true;
        break;
    case RPC_OPTION_ONCE:
        command->is_once = true;
        break;
    case RPC_OPTION_DETAIL:
        command->wants_detail = true;
        break;
    case RPC_OPTION_NO_PASSWORD:
        command->has_no_password = true;
        break;
    case RPC_OPTION_NEW_PASSWORD:
        command->new_password = optarg;
        break;
    case RPC_OPTION_INTERACTIVE:
        command->is_interactive = !optarg || strcmp(optarg, "false") != 0;
        break;
    case 'w':
        if (cmd_parse_format(optarg, &command->format) != ERR_OK)
            return cmd_usage(command->flags.command, "unknown format: \"%s\"", optarg);
        break;
    default:
        return flags_take(&command->flags, option, argv);
    }
    return CMD_OK;
}

static int refuse_action(const struct rpc_command_spec *spec, const char *word)
{
    struct buf names = {0};
    for (const struct rpc_command_action *action = spec->actions; action->name; action++)
        buf_append_format(&names, "%s%s", names.size ? ", " : "", action->name);
    int status = word ? cmd_usage(spec->name, "unknown action: \"%s\"", word)
                      : cmd_usage(spec->name, "one of these is missing: %.*s", (int)names.size,
                                  (char *)names.data);
    buf_release(&names);
    return status;
}

static int find_action(const struct rpc_command_spec *spec, struct rpc_command *command,
                       const struct rpc_command_action **ret)
{
    const struct rpc_command_action *action = spec->actions;
    while (command->count && action->name && strcmp(action->name, command->words[0]) != 0)
        action++;
    if (!command->count || !action->name)
        return refuse_action(spec, command->count ? command->words[0] : NULL);
    command->count--;
    command->words++;
    if (command->count < action->least)
        return cmd_usage(spec->name, "%s needs %s", action->name, action->words);
    if (command->count > action->most)
        return cmd_usage(spec->name, "too many arguments");
    *ret = action;
    return CMD_OK;
}

/* ---- running ---- */

void *rpc_command_call(struct rpc_command *command, const char *path,
                       const ProtobufCMessage *request, enum remote_repeat repeat,
                       const ProtobufCMessageDescriptor *type, struct err *err)
{
    return remote_call(command->remote, path, request, repeat, type, &command->arena, err);
}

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
    CHECK(action);
    int status = action->fill ? action->fill(command) : CMD_OK;
    if (status != CMD_OK)
        return status;
    enum err_code code = remote_open(&command->remote, &command->flags.remote, &err);
    if (code == ERR_OK && action->path)
        code = send_request(action, command, &response, &err);
    if (code != ERR_OK)
        status = (only_reads(action) ? cmd_fail_reading : cmd_fail)(name, code, &err);
    else if (command->format == CMD_PLAIN || !action->schema)
        status = action->print(command);
    else
        answer_print(action->schema, buf_bytes(&response), command->format);
    buf_release(&response);
    return cmd_finish(name, status);
}

int rpc_command_run(const struct rpc_command_spec *spec, int argc, char **argv)
{
    struct rpc_command command = {.is_interactive = true};
    const struct rpc_command_action *action = NULL;
    int option, status = CMD_OK;
    flags_init(&command.flags, spec->name);
    optind = 0;
    while (status == CMD_OK &&
           (option = getopt_long(argc, argv, ":w:h", spec->options, NULL)) != -1) {
        if (option == 'h') {
            fputs(spec->help, stdout);
            return cmd_finish(spec->name, CMD_OK);
        }
        status = take_option(&command, option, argv);
    }
    command.count = argc - optind;
    command.words = argv + optind;
    if (status == CMD_OK)
        status = find_action(spec, &command, &action);
    if (status == CMD_OK)
        status = flags_complete(&command.flags);
    if (status == CMD_OK)
        status = run_action(action, &command);
    remote_close(command.remote);
    buf_release(&command.request);
    arena_release(&command.arena);
    flags_release(&command.flags);
    return status;
}
