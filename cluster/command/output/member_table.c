#include "cluster/command/output/member_table.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/command/output/table.h"
#include "proto/base/readable.h"

static bool is_missing(const struct status_report *status, const struct status_member *wanted)
{
    for (const struct status_member *member = status->members; member; member = member->next)
        if (member->id == wanted->id)
            return member->is_missing;
    return false;
}

enum err_code member_table_read(struct client *client, const struct status_report *status,
                                struct arena *arena, const struct status_member **ret,
                                struct err *err)
{
    struct socket_request request = {.kind = SOCKET_MEMBER, .member.action = SOCKET_MEMBER_LIST};
    struct socket_response response;
    enum err_code code = client_call(client, &request, &response, err);
    if (code)
        return code;
    const struct status_report *list = response.report;
    struct status_report *copy = status_report_new(arena);
    for (const struct status_member *listed = list->members; listed; listed = listed->next) {
        struct status_member member = *listed;
        char id[17];
        (void)snprintf(id, sizeof id, "%016" PRIx64, member.id);
        if (!member.name.size)
            member.name = bytes_of_text(id);
        member.is_missing = is_missing(status, &member);
        status_report_add_member(copy, &member);
    }
    *ret = copy->members;
    return ERR_OK;
}

/* etcd's API does not tell whether the other members are reachable. */
static void add_state(struct table *table, const struct status_member *member)
{
    if (!member->has_joined)
        table_add_format(table, COLOR_YELLOW, "not joined");
    else if (member->is_missing)
        table_add_format(table, COLOR_RED, "unreachable");
    else if (member->is_low_on_disk)
        table_add_format(table, COLOR_YELLOW, "low on disk");
    else if (member->is_self || member->was_heard)
        table_add_format(table, COLOR_GREEN, member->is_self ? "this member" : "reachable");
    else
        table_add(table, COLOR_NONE, BYTES_EMPTY);
}

static void add_row(struct table *table, const struct status_member *member)
{
    const char *role = member->is_voter ? "voter" : "learner";
    table_add(table, COLOR_NONE, member->name);
    table_add_format(table, COLOR_NONE, "%016" PRIx64, member->id);
    table_add(table, COLOR_NONE, member->address);
    table_add_format(table, COLOR_NONE, "%s", member->is_leader ? "leader" : role);
    add_state(table, member);
    table_add_format(table, COLOR_NONE, "%s", member->is_encrypted ? "encrypted" : "");
    table_add_format(table, COLOR_NONE, "%s",
                     member->was_heard ? readable_duration((int64_t)(member->heard_ms / 1000)).text
                                       : "");
    if (member->has_match)
        table_add_format(table, COLOR_NONE, "%" PRIu64, member->match_index);
    else
        table_add(table, COLOR_NONE, BYTES_EMPTY);
}

static void print_members(const struct status_member *members)
{
    static const char *const optional[] = {"MATCH", "HEARD", "LINK", "ID", NULL};
    struct table table = TABLE("NAME", "ID", "ADDRESS", "ROLE", "STATE", "LINK", "HEARD", "MATCH");
    table.optional = optional;
    for (const struct status_member *member = members; member; member = member->next)
        add_row(&table, member);
    table_print(&table);
}

enum err_code member_table_print(struct client *client, struct err *err)
{
    const struct status_report *status;
    struct arena arena = {0};
    const struct status_member *members = NULL;
    enum err_code code = client_read_status(client, &status, err);
    if (!code)
        code = member_table_read(client, status_report_copy(status, &arena), &arena, &members, err);
    if (!code)
        print_members(members);
    arena_release(&arena);
    return code;
}
