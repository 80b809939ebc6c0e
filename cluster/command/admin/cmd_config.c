/* A setting is a key below KV_CONFIG_PREFIX, so this command needs only requests that members of
 * every release understand. */
#include "cluster/command/admin/cmd_config.h"

#include <inttypes.h>

#include "cluster/command/arguments/ambiguity.h"
#include "cluster/command/keys/cmd_print.h"
#include "cluster/command/arguments/flags.h"
#include "cluster/command/output/pack.h"
#include "cluster/command/output/table.h"
#include "cluster/command/output/terminal.h"
#include "cluster/write/setting_units.h"
#include "proto/base/readable.h"
#include "proto/base/suggestion.h"
#include "proto/base/units.h"

#define USUAL_HISTORY_MIN_S 3600

static const char help[] =
    "usage: concordfs config [OPTION..] [list]\n"
    "       concordfs config [OPTION..] get NAME\n"
    "       concordfs config [OPTION..] set NAME VALUE\n"
    "       concordfs config [OPTION..] unset NAME\n"
    "\n"
    "Shows or changes the settings of the cluster. Run it on any member: a change applies to all\n"
    "members, without a restart.\n"
    "\n"
    "  list                print each setting with its value, its default and its purpose\n"
    "  get                 print the value that is in effect\n"
    "  set                 change a setting; sizes and times can have units, as in 10G or 30d\n"
    "  unset               return a setting to its default\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs config\n"
    "  concordfs config set history 90d\n"
    "  concordfs config unset quota\n"
    "\n"
    "Exit status: 0 done, 1 failed or the value was refused, 2 usage or no such setting.\n";

struct config_command {
    struct flags flags;
    bool is_json, is_forced;

    const struct setting_info *setting; /* NAME */
    const char *typed;                  /* VALUE */
    struct arena *arena;
    struct client client;
    unsigned level;
    struct err err;
};

static const struct option_row options[] = {
    {"force", 0, NULL, "accept a limit of 0, or a quota or history that may delete the history",
     OPTION_FLAG(struct config_command, is_forced)},
    {OPTION_JSON(struct config_command, is_json)},
    OPTION_DATA(struct config_command, flags.remote.data, NULL),
    {FLAGS_REMOTE(struct config_command, flags), .is_hidden = true},
    {0},
};

/* ---- values ---- */

struct value {
    enum { VALUE_TEXT, VALUE_NUMBER, VALUE_AUTOMATIC } kind;
    uint64_t number;
    const char *text; /* of every kind; a number has its unit */
};

static struct value number_value(struct config_command *command, const struct setting_info *setting,
                                 uint64_t number)
{
    return (struct value){VALUE_NUMBER, number,
                          setting_units_format(setting->type, number, command->arena)};
}

static struct value parse_value(struct config_command *command, const struct setting_info *setting,
                                struct bytes text)
{
    uint64_t number;
    if (setting_units_parse(setting->type, text, &number))
        return number_value(command, setting, number);
    return (struct value){VALUE_TEXT, .text = arena_text(command->arena, units_trim(text))};
}

static struct value default_value(struct config_command *command,
                                  const struct setting_info *setting)
{
    if (strcmp(setting->name, "quota") == 0)
        return (struct value){VALUE_AUTOMATIC, .text = "automatic"};
    if (setting_info_unit(setting))
        return number_value(command, setting, setting_info_default(setting, command->level));
    return (struct value){VALUE_TEXT,
                          .text = setting->type == SETTING_WORD ? setting->words[0] : ""};
}

static const char *shown(struct value value)
{
    return *value.text ? value.text : "none";
}

static struct json_t *pack_value(struct value value)
{
    if (value.kind == VALUE_AUTOMATIC)
        return NULL;
    return value.kind == VALUE_NUMBER ? pack_unsigned(value.number)
                                      : pack_bytes(bytes_of_text(value.text));
}

/* ---- requests ---- */

static struct bytes key_of(struct config_command *command, const struct setting_info *setting)
{
    char key[sizeof KV_CONFIG_PREFIX + SUGGESTION_NAME_SIZE_MAX];
    (void)snprintf(key, sizeof key, KV_CONFIG_PREFIX "%s", setting->name);
    return arena_copy(command->arena, bytes_of_text(key));
}

struct quota {
    uint64_t used, limit;
};

static enum err_code read_quota(struct config_command *command, struct quota *ret)
{
    const struct status_report *report;
    enum err_code code = client_read_status(&command->client, &report, &command->err);
    if (!code)
        *ret = (struct quota){status_report_number(report, STATUS_QUOTA_USED),
                              status_report_number(report, STATUS_QUOTA_LIMIT)};
    return code;
}

struct reading {
    const struct setting_info *setting;
    struct value value, by_default;
    bool is_set;
};

static enum err_code read_setting(struct config_command *command,
                                  const struct setting_info *setting, struct reading *ret)
{
    struct socket_request request = {.kind = SOCKET_RANGE, .range.key = key_of(command, setting)};
    struct socket_response response;
    enum err_code code = client_call(&command->client, &request, &response, &command->err);
    if (code)
        return code;
    ret->setting = setting;
    ret->is_set = response.result.range.count > 0;
    ret->by_default = default_value(command, setting);
    ret->value = ret->is_set ? parse_value(command, setting, response.result.range.items[0].value)
                             : ret->by_default;
    struct quota quota = {0};
    if (ret->value.kind == VALUE_AUTOMATIC && !(code = read_quota(command, &quota)))
        ret->value = number_value(command, setting, quota.limit);
    return code;
}

/* ---- list and get ---- */

static struct json_t *pack_reading(const struct reading *reading)
{
    const struct setting_info *setting = reading->setting;
    return pack("{ss so so? ss? sb ss}", "name", setting->name, "value", pack_value(reading->value),
                "default", pack_value(reading->by_default), "unit", setting_info_unit(setting),
                "set", reading->is_set, "description", setting->summary);
}

static void print_json(const struct reading *readings, size_t count)
{
    struct json_t *array = pack("[]");
    for (size_t i = 0; i < count; i++)
        pack_element(array, pack_reading(&readings[i]));
    pack_print(pack("{so}", "settings", array), PACK_LINE);
}

static void print_table(const struct reading *readings, size_t count)
{
    struct table table = TABLE("NAME", "VALUE", "DEFAULT", "DESCRIPTION");
    table.has_notes = true;
    for (const struct reading *row = readings; row < readings + count; row++) {
        table_add(&table, COLOR_NONE, bytes_of_text(row->setting->name));
        table_add(&table, row->is_set ? COLOR_BOLD : COLOR_NONE, bytes_of_text(shown(row->value)));
        table_add(&table, COLOR_NONE, bytes_of_text(shown(row->by_default)));
        table_add(&table, COLOR_NONE, bytes_of_text(row->setting->summary));
    }
    table_print(&table);
}

static int list(struct config_command *command)
{
    size_t count = 0;
    while (setting_info_at(count))
        count++;
    struct reading *readings = ARENA_NEW_ARRAY(command->arena, struct reading, count);
    for (size_t i = 0; i < count; i++) {
        enum err_code code = read_setting(command, setting_info_at(i), &readings[i]);
        if (code)
            return cmd_fail_reading("config", code, &command->err);
    }
    (command->is_json ? print_json : print_table)(readings, count);
    return CMD_OK;
}

static int get(struct config_command *command)
{
    struct reading reading;
    enum err_code code = read_setting(command, command->setting, &reading);
    if (code)
        return cmd_fail_reading("config", code, &command->err);
    if (command->is_json)
        pack_print(pack_reading(&reading), PACK_LINE);
    else
        print_line(bytes_of_text(reading.value.text));
    return CMD_OK;
}

/* ---- set and unset ---- */

/* Runs op, which gives the setting this value. The previous value is printed too, so that the user
 * can revert a mistake. */
static int change(struct config_command *command, const struct kv_op *op, struct value value)
{
    const struct setting_info *setting = command->setting;
    struct kv_op ops[] = {{.kind = KV_OP_RANGE, .range.key = key_of(command, setting)}, *op};
    struct socket_request request = {.kind = SOCKET_TXN,
                                     .txn = {.success = ops, .success_count = ARRAY_COUNT(ops)}};
    struct socket_response response;
    enum err_code code = client_call(&command->client, &request, &response, &command->err);
    if (!code && (!response.result.txn.count || response.result.txn.results[0].kind != KV_OP_RANGE))
        code = err_set(&command->err, ERR_CORRUPT, "the member's response is malformed");
    if (code)
        return cmd_fail("config", code, &command->err);
    const struct kv_range_result *before = &response.result.txn.results[0].range;
    struct value previous = before->count ? parse_value(command, setting, before->items[0].value)
                                          : default_value(command, setting);
    if (command->is_json)
        pack_print(pack("{ss so? so? ss?}", "name", setting->name, "value", pack_value(value),
                        "previous", pack_value(previous), "unit", setting_info_unit(setting)),
                   PACK_LINE);
    else
        terminal_print_line(stdout, "%s: %s (was %s)", setting->name, shown(value),
                            shown(previous));
    return CMD_OK;
}

static int unset(struct config_command *command)
{
    struct kv_op op = {.kind = KV_OP_DELETE, .del.key = key_of(command, command->setting)};
    return change(command, &op, default_value(command, command->setting));
}

/* A wrong unit, such as 4M for 4G or 6m for six months, would erase the history within seconds. */
static enum err_code check_history_is_kept(struct config_command *command, struct value value)
{
    const char *name = command->setting->name;
    struct quota quota = {0};
    if (command->is_forced || value.kind != VALUE_NUMBER)
        return ERR_OK;
    if (strcmp(name, "history") == 0 && value.number < USUAL_HISTORY_MIN_S)
        return err_set(&command->err, ERR_INVALID,
                       "this would delete all history that is older than %" PRIu64
                       " seconds: write days as in 180d, or add --force",
                       value.number);
    if (strcmp(name, "quota") != 0)
        return ERR_OK;
    enum err_code code = read_quota(command, &quota);
    /* A quota is accepted if it is not lowered, or holds the files and their history. */
    if (code || value.number >= quota.limit || value.number > quota.used)
        return code;
    return err_set(&command->err, ERR_INVALID,
                   "%s are in use, so a quota of %s may delete the history and stop saves: check "
                   "the unit, or add --force",
                   readable_size(quota.used).text, value.text);
}

static int set(struct config_command *command)
{
    /* "automatic" and "none" are printed like values, but cannot be stored. */
    struct value by_default = default_value(command, command->setting);
    bool is_placeholder = by_default.kind == VALUE_AUTOMATIC || !*by_default.text;
    if (is_placeholder && strcmp(command->typed, shown(by_default)) == 0)
        return unset(command);
    struct kv_op op = {
        .kind = KV_OP_PUT,
        .put = {.key = key_of(command, command->setting), .value = bytes_of_text(command->typed)}};
    const struct kv_put typed = op.put;
    enum err_code code = setting_units_convert_put(&op.put, command->arena, &command->err);
    struct value value = parse_value(command, command->setting, op.put.value);
    if (!code)
        code = check_history_is_kept(command, value);
    if (!code && !command->is_forced)
        code = ambiguity_check_setting(&typed, &command->err);
    return code ? cmd_fail_reading("config", code, &command->err) : change(command, &op, value);
}

/* ---- the command line ---- */

static const struct action {
    const char *name;
    int operand_count;
    int (*run)(struct config_command *command);
} actions[] = {{"list", 0, list}, {"get", 1, get}, {"set", 2, set}, {"unset", 1, unset}};

static int refuse_name(const char *name)
{
    struct suggestion suggestion = {.typed = bytes_of_text(name)};
    for (size_t i = 0; setting_info_at(i); i++)
        suggestion_consider(&suggestion, setting_info_at(i)->name);
    terminal_print_line(
        stderr, "concordfs config: unknown setting: \"%s\"%s; \"concordfs config\" lists them all",
        name,
        strchr(name, '=') ? " (write NAME and VALUE as separate words)"
                          : suggestion_text(&suggestion));
    return CMD_USAGE;
}

static int take_operands(struct config_command *command, const struct command_line *line,
                         int wanted)
{
    if (line->count > wanted)
        return cmd_usage("config", "too many arguments");
    if (line->count && !(command->setting = setting_info_find(bytes_of_text(line->words[0]))))
        return refuse_name(line->words[0]);
    if (line->count < wanted)
        return cmd_usage("config", "%s is missing", line->count ? "VALUE" : "NAME");
    command->typed = line->count > 1 ? line->words[1] : NULL;
    return CMD_OK;
}

static int run(void *state, struct command_line *line)
{
    struct config_command *command = state;
    const struct action *action = &actions[line->action < 0 ? 0 : line->action];
    command->arena = &line->arena;
    int status = take_operands(command, line, action->operand_count);
    if (status == CMD_OK)
        status = flags_complete(&command->flags, line);
    if (status != CMD_OK)
        return status;
    /* A plain etcd would store the key and ignore it. */
    if (command->flags.remote.endpoints)
        return cmd_usage("config",
                         "this command needs a member on this host: use --data instead of "
                         "--endpoints or CONCORDFS_ENDPOINTS");
    enum err_code code = client_open_at(&command->client, &command->flags.remote, &command->err);
    if (!code)
        code = client_read_level(&command->client, &command->level, &command->err);
    status = code ? cmd_fail_reading("config", code, &command->err) : action->run(command);
    client_close(&command->client);
    return cmd_finish("config", status);
}

COMMAND(config, CMD_GROUP_MEMBERS, "[list|get|set|unset]",
        "show or change the settings of the cluster", help, options, run,
        CMD_STATE(struct config_command), CMD_ACTIONS(actions), CMD_OPERANDS("SETTING", 2));
