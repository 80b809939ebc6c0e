/* concordfs role: what users may read and write. */
#include <stdio.h>

#include "cluster/command/keys/rpc_command_pb.h"
#include "cluster/command/output/terminal.h"
#include "proto/kv.h"

#define AUTH(method) "/etcdserverpb.Auth/" method

static const char help[] =
    "usage: concordfs role [OPTION..] add|get|delete ROLE\n"
    "       concordfs role [OPTION..] list\n"
    "       concordfs role [OPTION..] grant-permission ROLE read|write|readwrite KEY [END]\n"
    "       concordfs role [OPTION..] revoke-permission ROLE KEY [END]\n"
    "\n"
    "Manages the roles of etcd's API. Users have the permissions of all their roles.\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs role add app\n"
    "  concordfs role grant-permission app readwrite /app/ --prefix\n"
    "\n"
    "Exit status: 0 done, 1 failed, 2 usage, 3 no such role or permission.\n";

static const struct option_row options[] = {
    {"prefix", 0, NULL, "all keys that begin with KEY", OPTION_FLAG(struct rpc_command, is_prefix)},
    {"from-key", 0, NULL, "all keys from KEY on", OPTION_FLAG(struct rpc_command, is_from_key)},
    {.group = rpc_command_rows},
    {0},
};

/* ---- requests ---- */

/* Parses KEY and END from the words behind skip. The results are in the command's arena. */
static int parse_range(struct rpc_command *command, int skip, ProtobufCBinaryData *ret_key,
                       ProtobufCBinaryData *ret_end)
{
    struct cmd_keys keys = {.is_prefix = command->is_prefix, .is_from_key = command->is_from_key};
    struct bytes key = BYTES_EMPTY;
    struct buf end = {0};
    int status =
        cmd_parse_keys("role", keys, command->count - skip, command->words + skip, &key, &end);
    *ret_key = message_field(arena_copy(&command->arena, key));
    *ret_end = message_field(arena_copy(&command->arena, buf_bytes(&end)));
    buf_release(&end);
    return status;
}

static int fill_grant(struct rpc_command *command)
{
    static const char *const types[] = {[API__PERMISSION__TYPE__READ] = "read",
                                        [API__PERMISSION__TYPE__WRITE] = "write",
                                        [API__PERMISSION__TYPE__READWRITE] = "readwrite"};
    Api__AuthRoleGrantPermissionRequest request = API__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    Api__Permission permission = API__PERMISSION__INIT;
    size_t type = 0;
    while (type < ARRAY_COUNT(types) && strcmp(types[type], command->words[1]) != 0)
        type++;
    if (type == ARRAY_COUNT(types))
        return cmd_usage("role", "the permission must be read, write or readwrite, not \"%s\"",
                         command->words[1]);
    permission.permtype = (Api__Permission__Type)type;
    int status = parse_range(command, 2, &permission.key, &permission.range_end);
    if (status == CMD_OK && !command->words[2][0] && command->is_prefix)
        status = cmd_usage("role", CMD_EMPTY_PREFIX);
    request.name = rpc_command_word(command, 0);
    request.perm = &permission;
    message_append(&request.base, &command->request);
    return status;
}

static int fill_revoke(struct rpc_command *command)
{
    Api__AuthRoleRevokePermissionRequest request = API__AUTH_ROLE_REVOKE_PERMISSION_REQUEST__INIT;
    request.role = rpc_command_word(command, 0);
    int status = parse_range(command, 1, &request.key, &request.range_end);
    message_append(&request.base, &command->request);
    return status;
}

/* ---- answers ---- */

static int print_added(struct rpc_command *command)
{
    terminal_print_line(stdout, "Role %s created", command->words[0]);
    return CMD_OK;
}

static int print_deleted(struct rpc_command *command)
{
    terminal_print_line(stdout, "Role %s deleted", command->words[0]);
    return CMD_OK;
}

static int print_updated(struct rpc_command *command)
{
    terminal_print_line(stdout, "Role %s updated", command->words[0]);
    return CMD_OK;
}

/* In etcd's API, a range that ends with one NUL has all keys from its first one on. */
static bool is_open(struct bytes end)
{
    return bytes_equal(end, BYTES_LITERAL("\0"));
}

/* Prints the rest of a range as etcdctl does. The caller has printed the opening bracket. */
static void print_range(struct bytes key, struct bytes end)
{
    print_name(key);
    if (is_open(end)) {
        fputs(", <open ended>", stdout);
    } else if (end.size) {
        fputs(", ", stdout);
        print_name(end);
        putchar(')');
    }
}

static int print_revoked(struct rpc_command *command)
{
    ProtobufCBinaryData key, end;
    int status = parse_range(command, 1, &key, &end);
    fputs(end.len ? "Permission of range [" : "Permission of key ", stdout);
    print_range(message_bytes(key), message_bytes(end));
    terminal_print_line(stdout, " is revoked from role %s", command->words[0]);
    return status;
}

static void print_permission(const Api__Permission *permission)
{
    struct bytes key = message_bytes(permission->key), end = message_bytes(permission->range_end);
    struct buf prefix_end = {0};
    fputs(end.size ? "\t[" : "\t", stdout);
    print_range(key, end);
    kv_prefix_end(&prefix_end, key);
    if (end.size && key.size && bytes_equal(buf_bytes(&prefix_end), end)) {
        fputs(" (prefix ", stdout);
        print_name(key);
        putchar(')');
    }
    putchar('\n');
    buf_release(&prefix_end);
}

static void print_permissions(const Api__AuthRoleGetResponse *role, Api__Permission__Type type)
{
    for (size_t i = 0; i < role->n_perm; i++)
        if (role->perm[i]->permtype == type ||
            role->perm[i]->permtype == API__PERMISSION__TYPE__READWRITE)
            print_permission(role->perm[i]);
}

void rpc_command_print_role(struct bytes name, const Api__AuthRoleGetResponse *role)
{
    bool is_root = bytes_equal(name, BYTES_LITERAL("root")) && !role->n_perm;
    fputs("Role ", stdout);
    print_name_line(name);
    puts(is_root ? "KV Read:\n\t[, <open ended>" : "KV Read:");
    print_permissions(role, API__PERMISSION__TYPE__READ);
    puts(is_root ? "KV Write:\n\t[, <open ended>" : "KV Write:");
    print_permissions(role, API__PERMISSION__TYPE__WRITE);
}

static int print_role(struct rpc_command *command)
{
    rpc_command_print_role(bytes_of_text(command->words[0]), command->response);
    return CMD_OK;
}

static const struct rpc_command_action actions[] = {
    {"add", "ROLE", 1, 1, AUTH("RoleAdd"), &api__response__descriptor, rpc_command_fill_name,
     print_added},
    {"get", "ROLE", 1, 1, AUTH("RoleGet"), &api__auth_role_get_response__descriptor,
     rpc_command_fill_name, print_role},
    {"delete", "ROLE", 1, 1, AUTH("RoleDelete"), &api__response__descriptor, rpc_command_fill_name,
     print_deleted},
    {"list", "", 0, 0, AUTH("RoleList"), &api__auth_user_get_response__descriptor, NULL,
     rpc_command_print_names},
    {"grant-permission", "ROLE, read|write|readwrite and KEY", 3, 4, AUTH("RoleGrantPermission"),
     &api__response__descriptor, fill_grant, print_updated},
    {"revoke-permission", "ROLE and KEY", 2, 3, AUTH("RoleRevokePermission"),
     &api__response__descriptor, fill_revoke, print_revoked},
};

COMMAND(role, CMD_GROUP_ACCESS, "add|delete|list|..", "manage roles and their permissions", help,
        options, RPC_COMMAND(actions));
