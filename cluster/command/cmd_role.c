/* concordfs role: what users may read and write. */
#include <stdio.h>

#include "cluster/command/rpc_command.h"
#include "proto/kv.h"

#define AUTH(method) "/etcdserverpb.Auth/" method

static const char help[] =
    "usage: concordfs role [OPTION..] add|get|delete ROLE\n"
    "       concordfs role [OPTION..] list\n"
    "       concordfs role [OPTION..] grant-permission ROLE read|write|readwrite KEY [END]\n"
    "       concordfs role [OPTION..] revoke-permission ROLE KEY [END]\n"
    "\n"
    "The roles of etcd's API: a user may do what one of his roles has permission for.\n"
    "\n"
    "  --prefix            all keys that begin with KEY\n"
    "  --from-key          all keys from KEY on\n"
    "  -w, --write-out F   simple (default), json or fields\n" FLAGS_HELP "\n"
    "Examples:\n"
    "  concordfs role add app\n"
    "  concordfs role grant-permission app readwrite /app/ --prefix\n"
    "\n"
    "Exit status: 0 done, 1 failed, 2 usage, 3 no such role or permission.\n";

static const struct option options[] = {
    {"prefix", no_argument, NULL, RPC_OPTION_PREFIX},
    {"from-key", no_argument, NULL, RPC_OPTION_FROM_KEY},
    {"write-out", required_argument, NULL, 'w'},
    FLAGS,
    {0},
};

enum { READ, WRITE, READWRITE };

/* ---- requests ---- */

static int fill_role(struct rpc_command *command)
{
    wire_put_some_bytes(&command->request, 1, bytes_of_text(command->words[0]));
    return CMD_OK;
}

/* KEY and END as fields 2 and 3, from the words behind skip. */
static int put_keys(const struct rpc_command *command, int skip, struct buf *to)
{
    struct cmd_keys keys = {.is_prefix = command->is_prefix, .is_from_key = command->is_from_key};
    struct bytes key = BYTES_EMPTY;
    struct buf end = {0};
    int status =
        cmd_parse_keys("role", keys, command->count - skip, command->words + skip, &key, &end);
    wire_put_some_bytes(to, 2, key);
    wire_put_some_bytes(to, 3, buf_bytes(&end));
    buf_release(&end);
    return status;
}

static int fill_grant(struct rpc_command *command)
{
    static const char *const types[] = {
        [READ] = "read", [WRITE] = "write", [READWRITE] = "readwrite"};
    struct buf permission = {0};
    uint64_t type = 0;
    while (type < ARRAY_COUNT(types) && strcmp(types[type], command->words[1]) != 0)
        type++;
    if (type == ARRAY_COUNT(types))
        return cmd_usage("role", "a permission is read, write or readwrite, not \"%s\"",
                         command->words[1]);
    wire_put_some_u64(&permission, 1, type);
    int status = put_keys(command, 2, &permission);
    (void)fill_role(command);
    wire_put_bytes(&command->request, 2, buf_bytes(&permission));
    buf_release(&permission);
    return status;
}

static int fill_revoke(struct rpc_command *command)
{
    (void)fill_role(command);
    return put_keys(command, 1, &command->request);
}

/* ---- answers ---- */

static int print_added(struct rpc_command *command)
{
    printf("Role %s created\n", command->words[0]);
    return CMD_OK;
}

static int print_deleted(struct rpc_command *command)
{
    printf("Role %s deleted\n", command->words[0]);
    return CMD_OK;
}

static int print_updated(struct rpc_command *command)
{
    printf("Role %s updated\n", command->words[0]);
    return CMD_OK;
}

static bool is_open(struct bytes end)
{
    return bytes_equal(end, BYTES_LITERAL("\0"));
}

/* Behind the word and the bracket that it begins with. */
static void print_range(struct bytes key, struct bytes end)
{
    print_bytes(key);
    if (is_open(end)) {
        fputs(", <open ended>", stdout);
    } else if (end.size) {
        fputs(", ", stdout);
        print_bytes(end);
        putchar(')');
    }
}

static int print_revoked(struct rpc_command *command)
{
    struct bytes key = wire_find_bytes(buf_bytes(&command->request), 2),
                 end = wire_find_bytes(buf_bytes(&command->request), 3);
    fputs(end.size ? "Permission of range [" : "Permission of key ", stdout);
    print_range(key, end);
    printf(" is revoked from role %s\n", command->words[0]);
    return CMD_OK;
}

static void print_permission(struct bytes permission)
{
    struct bytes key = wire_find_bytes(permission, 2), end = wire_find_bytes(permission, 3);
    struct buf prefix_end = {0};
    fputs(end.size ? "\t[" : "\t", stdout);
    print_range(key, end);
    kv_prefix_end(&prefix_end, key);
    if (end.size && key.size && bytes_equal(buf_bytes(&prefix_end), end)) {
        fputs(" (prefix ", stdout);
        print_bytes(key);
        putchar(')');
    }
    putchar('\n');
    buf_release(&prefix_end);
}

static void print_permissions(struct bytes answer, uint64_t type)
{
    struct cursor cursor = cursor_of(answer);
    struct wire_field field;
    while (wire_next(&cursor, &field))
        if (field.number == 2 &&
            (wire_find_u64(field.bytes, 1) == type || wire_find_u64(field.bytes, 1) == READWRITE))
            print_permission(field.bytes);
}

void rpc_command_print_role(struct bytes name, struct bytes answer)
{
    bool is_root = bytes_equal(name, BYTES_LITERAL("root")) && !wire_count(answer, 2);
    fputs("Role ", stdout);
    print_line(name);
    puts(is_root ? "KV Read:\n\t[, <open ended>" : "KV Read:");
    print_permissions(answer, READ);
    puts(is_root ? "KV Write:\n\t[, <open ended>" : "KV Write:");
    print_permissions(answer, WRITE);
}

static int print_role(struct rpc_command *command)
{
    rpc_command_print_role(bytes_of_text(command->words[0]), buf_bytes(&command->answer));
    return CMD_OK;
}

static const struct rpc_command_action actions[] = {
    {"add", "ROLE", 1, 1, AUTH("RoleAdd"), &schema_header_response, fill_role, print_added},
    {"get", "ROLE", 1, 1, AUTH("RoleGet"), &schema_role_get_response, fill_role, print_role},
    {"delete", "ROLE", 1, 1, AUTH("RoleDelete"), &schema_header_response, fill_role, print_deleted},
    {"list", "", 0, 0, AUTH("RoleList"), &schema_roles_response, NULL, rpc_command_print_names},
    {"grant-permission", "ROLE, read|write|readwrite and KEY", 3, 4, AUTH("RoleGrantPermission"),
     &schema_header_response, fill_grant, print_updated},
    {"revoke-permission", "ROLE and KEY", 2, 3, AUTH("RoleRevokePermission"),
     &schema_header_response, fill_revoke, print_revoked},
    {0},
};

int cmd_role(int argc, char **argv)
{
    static const struct rpc_command_spec spec = {"role", help, options, actions};
    return rpc_command_run(&spec, argc, argv);
}
