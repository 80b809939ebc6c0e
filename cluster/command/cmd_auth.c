/* concordfs auth, user: whether clients have to say who they are, and who there is. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/command/rpc_command.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

#define AUTH(method) "/etcdserverpb.Auth/" method

static void put_text(struct rpc_command *command, uint32_t number, const char *text)
{
    wire_put_some_bytes(&command->request, number, bytes_of_text(text));
}

/* ---- auth ---- */

static const char auth_help[] =
    "usage: concordfs auth [OPTION..] enable|disable|status\n"
    "\n"
    "Makes clients of etcd's API log in, or no longer. There must be a user \"root\", who may do "
    "everything;\n"
    "see \"concordfs user --help\" and \"concordfs role --help\".\n"
    "\n"
    "root on the host of any member, and the user that runs it, still read and change everything "
    "there.\n"
    "\n"
    "  -w, --write-out F   simple (default), json or fields\n" FLAGS_HELP "\n"
    "Examples:\n"
    "  concordfs user add root\n"
    "  concordfs auth enable\n"
    "  concordfs get --endpoints a:2379 --user root /app/port\n"
    "\n"
    "Exit status: 0 done, 1 failed, 2 usage.\n";

static const struct option auth_options[] = {
    {"write-out", required_argument, NULL, 'w'}, FLAGS, {0}};

/* Gives the user root the role root, which has to be there. */
static enum err_code make_root(struct rpc_command *command, struct err *err)
{
    struct buf request = {0}, answer = {0};
    wire_put_bytes(&request, 1, BYTES_LITERAL("root"));
    enum err_code code =
        rpc_command_more(command, AUTH("RoleAdd"), buf_bytes(&request), &answer, err);
    wire_put_bytes(&request, 2, BYTES_LITERAL("root"));
    if (code == ERR_OK || code == ERR_EXISTS)
        code = rpc_command_more(command, AUTH("UserGrantRole"), buf_bytes(&request), &answer, err);
    buf_release(&request);
    buf_release(&answer);
    return code;
}

static int enable(struct rpc_command *command)
{
    struct err err = {0};
    enum err_code code =
        rpc_command_more(command, AUTH("AuthEnable"), BYTES_EMPTY, &command->answer, &err);
    if (code != ERR_OK && strstr(err.text, "root user does not have root role")) {
        code = make_root(command, &err);
        if (code == ERR_OK)
            code =
                rpc_command_more(command, AUTH("AuthEnable"), BYTES_EMPTY, &command->answer, &err);
    }
    if (code != ERR_OK)
        return cmd_fail("auth", code, &err);
    puts("Authentication Enabled");
    fflush(stdout);
    fputs("root on the host of any member, and the user that runs it, can still read and change "
          "everything\n",
          stderr);
    return CMD_OK;
}

static int print_disabled(struct rpc_command *command)
{
    (void)command;
    puts("Authentication Disabled");
    return CMD_OK;
}

static int print_status(struct rpc_command *command)
{
    struct bytes answer = buf_bytes(&command->answer);
    printf("Authentication Status: %s\nAuthRevision: %" PRIu64 "\n",
           wire_find_u64(answer, 2) ? "true" : "false", wire_find_u64(answer, 3));
    return CMD_OK;
}

static const struct rpc_command_action auth_actions[] = {
    {"enable", "", 0, 0, NULL, NULL, NULL, enable},
    {"disable", "", 0, 0, AUTH("AuthDisable"), &schema_header_response, NULL, print_disabled},
    {"status", "", 0, 0, AUTH("AuthStatus"), &schema_auth_status_response, NULL, print_status},
    {0},
};

int cmd_auth(int argc, char **argv)
{
    static const struct rpc_command_spec spec = {"auth", auth_help, auth_options, auth_actions};
    return rpc_command_run(&spec, argc, argv);
}

/* ---- user ---- */

static const char user_help[] =
    "usage: concordfs user [OPTION..] add NAME\n"
    "       concordfs user [OPTION..] passwd NAME\n"
    "       concordfs user [OPTION..] get|delete NAME\n"
    "       concordfs user [OPTION..] list\n"
    "       concordfs user [OPTION..] grant-role|revoke-role NAME ROLE\n"
    "\n"
    "The users of etcd's API. add and passwd ask for the password twice, without echo. Where "
    "standard input is\n"
    "no terminal, they read it from there, once.\n"
    "\n"
    "  --interactive=false   read the password from standard input\n"
    "  --new-user-password P the password; other users of this host can see it\n"
    "  --no-password         the user logs in by a certificate alone\n"
    "  --detail              with get: also print the permissions of the roles\n"
    "  -w, --write-out F     simple (default), json or fields\n" FLAGS_HELP "\n"
    "Examples:\n"
    "  concordfs user add alice\n"
    "  concordfs user grant-role alice app\n"
    "\n"
    "Exit status: 0 done, 1 failed, 2 usage, 3 no such user or role.\n";

static const struct option user_options[] = {
    {"interactive", optional_argument, NULL, RPC_OPTION_INTERACTIVE},
    {"new-user-password", required_argument, NULL, RPC_OPTION_NEW_PASSWORD},
    {"no-password", no_argument, NULL, RPC_OPTION_NO_PASSWORD},
    {"detail", no_argument, NULL, RPC_OPTION_DETAIL},
    {"write-out", required_argument, NULL, 'w'},
    FLAGS,
    {0},
};

/* Asks twice on a terminal. */
static int read_new_password(const struct rpc_command *command, const char *name, char **ret)
{
    char *prompt = mem_xformat("Password of %s: ", name), *again = NULL;
    struct err err = {0};
    bool is_typed = command->is_interactive && flags_has_terminal();
    enum err_code code = flags_ask_password(is_typed ? prompt : NULL, ret, &err);
    free(prompt);
    prompt = mem_xformat("Type password of %s again for confirmation: ", name);
    if (code == ERR_OK && is_typed)
        code = flags_ask_password(prompt, &again, &err);
    free(prompt);
    if (code == ERR_OK && again && strcmp(*ret, again) != 0)
        code = err_set(&err, ERR_INVALID, "the passwords are different");
    else if (code == ERR_OK && !**ret)
        code = err_set(&err, ERR_INVALID, "the password is empty");
    free(again);
    return code == ERR_OK ? CMD_OK : cmd_fail_reading("user", code, &err);
}

static int fill_password(struct rpc_command *command, const char *name)
{
    char *password = NULL;
    int status = command->new_password ? CMD_OK : read_new_password(command, name, &password);
    if (status == CMD_OK)
        wire_put_some_bytes(&command->request, 2,
                            text_strip_line(bytes_of_text(
                                command->new_password ? command->new_password : password)));
    free(password);
    return status;
}

/* "NAME:PASSWORD" works as in etcdctl. */
static int fill_add(struct rpc_command *command)
{
    char *colon = strchr(command->words[0], ':');
    if (colon && !command->has_no_password) {
        *colon = '\0';
        command->new_password = colon + 1;
    }
    if (!*command->words[0])
        return cmd_usage("user", "the name is empty");
    put_text(command, 1, command->words[0]);
    int status = command->has_no_password ? CMD_OK : fill_password(command, command->words[0]);
    if (command->has_no_password)
        wire_put_bytes(&command->request, 3, BYTES_LITERAL("\x08\x01"));
    else
        wire_put_bytes(&command->request, 3, BYTES_EMPTY);
    return status;
}

static int fill_passwd(struct rpc_command *command)
{
    put_text(command, 1, command->words[0]);
    return fill_password(command, command->words[0]);
}

static int fill_words(struct rpc_command *command)
{
    for (int i = 0; i < command->count; i++)
        put_text(command, (uint32_t)i + 1, command->words[i]);
    return CMD_OK;
}

static int print_added(struct rpc_command *command)
{
    printf("User %s created\n", command->words[0]);
    return CMD_OK;
}

static int print_deleted(struct rpc_command *command)
{
    printf("User %s deleted\n", command->words[0]);
    return CMD_OK;
}

static int print_changed(struct rpc_command *command)
{
    (void)command;
    puts("Password updated");
    return CMD_OK;
}

static int print_granted(struct rpc_command *command)
{
    printf("Role %s is granted to user %s\n", command->words[1], command->words[0]);
    return CMD_OK;
}

static int print_revoked(struct rpc_command *command)
{
    printf("Role %s is revoked from user %s\n", command->words[1], command->words[0]);
    return CMD_OK;
}

int rpc_command_print_names(struct rpc_command *command)
{
    struct cursor cursor = cursor_of(buf_bytes(&command->answer));
    struct wire_field field;
    while (wire_next(&cursor, &field))
        if (field.number == 2)
            print_line(field.bytes);
    return CMD_OK;
}

/* The permissions of each role, in the order of the roles. */
static int print_detail(struct rpc_command *command)
{
    struct cursor cursor = cursor_of(buf_bytes(&command->answer));
    struct wire_field field;
    struct err err = {0};
    enum err_code code = ERR_OK;
    printf("User: %s\n", command->words[0]);
    while (code == ERR_OK && wire_next(&cursor, &field)) {
        struct buf request = {0}, answer = {0};
        if (field.number != 2)
            continue;
        wire_put_bytes(&request, 1, field.bytes);
        code = rpc_command_more(command, AUTH("RoleGet"), buf_bytes(&request), &answer, &err);
        putchar('\n');
        if (code == ERR_OK)
            rpc_command_print_role(field.bytes, buf_bytes(&answer));
        buf_release(&request);
        buf_release(&answer);
    }
    return code == ERR_OK ? CMD_OK : cmd_fail("user", code, &err);
}

static int print_user(struct rpc_command *command)
{
    struct cursor cursor = cursor_of(buf_bytes(&command->answer));
    struct wire_field field;
    if (command->wants_detail)
        return print_detail(command);
    printf("User: %s\nRoles:", command->words[0]);
    while (wire_next(&cursor, &field))
        if (field.number == 2) {
            putchar(' ');
            print_bytes(field.bytes);
        }
    putchar('\n');
    return CMD_OK;
}

static const struct rpc_command_action user_actions[] = {
    {"add", "NAME", 1, 1, AUTH("UserAdd"), &schema_header_response, fill_add, print_added},
    {"passwd", "NAME", 1, 1, AUTH("UserChangePassword"), &schema_header_response, fill_passwd,
     print_changed},
    {"get", "NAME", 1, 1, AUTH("UserGet"), &schema_roles_response, fill_words, print_user},
    {"delete", "NAME", 1, 1, AUTH("UserDelete"), &schema_header_response, fill_words,
     print_deleted},
    {"list", "", 0, 0, AUTH("UserList"), &schema_users_response, NULL, rpc_command_print_names},
    {"grant-role", "NAME and ROLE", 2, 2, AUTH("UserGrantRole"), &schema_header_response,
     fill_words, print_granted},
    {"revoke-role", "NAME and ROLE", 2, 2, AUTH("UserRevokeRole"), &schema_header_response,
     fill_words, print_revoked},
    {0},
};

int cmd_user(int argc, char **argv)
{
    static const struct rpc_command_spec spec = {"user", user_help, user_options, user_actions};
    return rpc_command_run(&spec, argc, argv);
}
