/* concordfs alarm: what stops all writes until somebody ends it. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/command/rpc_command.h"

#define ALARM "/etcdserverpb.Maintenance/Alarm"
#define DEACTIVATE 2

static const char help[] =
    "usage: concordfs alarm [OPTION..] list\n"
    "       concordfs alarm [OPTION..] disarm\n"
    "\n"
    "Lists the alarms of all members, or ends them. NOSPACE means that the quota is used up, or a "
    "disk: only\n"
    "deletes and compactions work. Members of concordfs end it by themselves when there is room "
    "again.\n"
    "\n"
    "  -w, --write-out F   simple (default), json or fields\n" FLAGS_HELP "\n"
    "Example:\n"
    "  concordfs alarm list\n"
    "\n"
    "Exit status: 0 done, 1 failed, 2 usage.\n";

static const struct option options[] = {{"write-out", required_argument, NULL, 'w'}, FLAGS, {0}};

static void print_one(struct bytes alarm)
{
    static const char *const names[] = {"NONE", "NOSPACE", "CORRUPT"};
    uint64_t kind = wire_find_u64(alarm, 2);
    printf("memberID:%" PRIu64 " alarm:%s \n", wire_find_u64(alarm, 1),
           kind < ARRAY_COUNT(names) ? names[kind] : "?");
}

static int print_list(struct rpc_command *command)
{
    struct cursor cursor = cursor_of(buf_bytes(&command->answer));
    struct wire_field field;
    while (wire_next(&cursor, &field))
        if (field.number == 2)
            print_one(field.bytes);
    return CMD_OK;
}

/* Ends each one that there is: a request names one of them. */
static int disarm(struct rpc_command *command)
{
    struct buf answer = {0}, request = {0};
    struct err err = {0};
    struct wire_field field;
    enum err_code code = rpc_command_more(command, ALARM, BYTES_EMPTY, &command->answer, &err);
    struct cursor cursor = cursor_of(buf_bytes(&command->answer));
    while (code == ERR_OK && wire_next(&cursor, &field)) {
        if (field.number != 2)
            continue;
        buf_clear(&request);
        wire_put_u64(&request, 1, DEACTIVATE);
        wire_put_u64(&request, 2, wire_find_u64(field.bytes, 1));
        wire_put_u64(&request, 3, wire_find_u64(field.bytes, 2));
        code = rpc_command_more(command, ALARM, buf_bytes(&request), &answer, &err);
        if (code == ERR_OK)
            print_one(field.bytes);
    }
    buf_release(&answer);
    buf_release(&request);
    return code == ERR_OK ? CMD_OK : cmd_fail("alarm", code, &err);
}

static const struct rpc_command_action actions[] = {
    {"list", "", 0, 0, ALARM, &schema_alarm_response, NULL, print_list},
    {"disarm", "", 0, 0, NULL, NULL, NULL, disarm},
    {0},
};

int cmd_alarm(int argc, char **argv)
{
    static const struct rpc_command_spec spec = {"alarm", help, options, actions};
    return rpc_command_run(&spec, argc, argv);
}
