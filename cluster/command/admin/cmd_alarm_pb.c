/* concordfs alarm: lists and clears the alarms that block writes. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/command/keys/rpc_command_pb.h"
#include "cluster/command/output/table.h"
#include "cluster/command/output/terminal.h"

#define ALARM "/etcdserverpb.Maintenance/Alarm"

static const char help[] =
    "usage: concordfs alarm [OPTION..] list\n"
    "       concordfs alarm [OPTION..] disarm\n"
    "\n"
    "Lists the alarms of all members, or clears them. NOSPACE means that the quota or a disk is "
    "full:\n"
    "only deletes and compactions work. Members of concordfs clear it when space is free "
    "again.\n"
    "An alarm that a client has raised lasts until disarm.\n"
    "\n" OPTIONS_HELP "\n"
    "Example:\n"
    "  concordfs alarm list\n"
    "\n"
    "Exit status: 0 done, 1 failed, 2 usage.\n";

static const char *kind_of(const Api__AlarmMember *alarm)
{
    static const char *const names[] = {"NONE", "NOSPACE", "CORRUPT"};
    size_t kind = (size_t)alarm->alarm;
    return kind < ARRAY_COUNT(names) ? names[kind] : "?";
}

static void print_one(const Api__AlarmMember *alarm)
{
    printf("memberID:%" PRIu64 " alarm:%s \n", alarm->memberid, kind_of(alarm));
}

/* members is NULL if the server has refused to list them. */
static const char *name_of(const Api__MemberListResponse *members, uint64_t id)
{
    for (size_t i = 0; members && i < members->n_members; i++)
        if (members->members[i]->id == id)
            return members->members[i]->name;
    return "";
}

static int print_table(struct rpc_command *command, const Api__AlarmResponse *list)
{
    struct table table = TABLE("MEMBER", "ID", "ALARM");
    const Api__MemberListResponse *members =
        rpc_command_call(command, "/etcdserverpb.Cluster/MemberList", NULL, REMOTE_REPEATED,
                         &api__member_list_response__descriptor, &(struct err){0});
    for (size_t i = 0; i < list->n_alarms; i++) {
        const Api__AlarmMember *alarm = list->alarms[i];
        table_add(&table, COLOR_NONE, bytes_of_text(name_of(members, alarm->memberid)));
        table_add_format(&table, COLOR_NONE, "%016" PRIx64, alarm->memberid);
        table_add(&table, COLOR_RED, bytes_of_text(kind_of(alarm)));
    }
    table_print(&table);
    return CMD_OK;
}

static int print_list(struct rpc_command *command)
{
    const Api__AlarmResponse *list = command->response;
    if (terminal_is_shown(stdout))
        return print_table(command, list);
    for (size_t i = 0; i < list->n_alarms; i++)
        print_one(list->alarms[i]);
    return CMD_OK;
}

/* A request ends only one alarm of one member. */
static int disarm(struct rpc_command *command)
{
    const ProtobufCMessageDescriptor *type = &api__alarm_response__descriptor;
    struct err err = {0};
    const Api__AlarmResponse *list =
        rpc_command_call(command, ALARM, NULL, REMOTE_REPEATED, type, &err);
    if (!list)
        return cmd_fail_reading("alarm", err.code, &err);
    for (size_t i = 0; i < list->n_alarms; i++) {
        Api__AlarmRequest request = API__ALARM_REQUEST__INIT;
        request.action = API__ALARM_REQUEST__ACTION__DEACTIVATE;
        request.memberid = list->alarms[i]->memberid;
        request.alarm = list->alarms[i]->alarm;
        if (!rpc_command_call(command, ALARM, &request.base, REMOTE_ONCE, type, &err))
            return cmd_fail("alarm", err.code, &err);
        print_one(list->alarms[i]);
    }
    return CMD_OK;
}

static const struct rpc_command_action actions[] = {
    {"list", "", 0, 0, ALARM, &api__alarm_response__descriptor, NULL, print_list},
    {"disarm", "", 0, 0, NULL, NULL, NULL, disarm},
};

COMMAND(alarm, CMD_GROUP_DIAGNOSIS, "list|disarm", "list or clear the alarms that block writes",
        help, rpc_command_rows, RPC_COMMAND(actions));
