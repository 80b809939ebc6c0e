/* concordfs auth, user: turns the authentication of etcd clients on or off, and manages users. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/command/keys/rpc_command_pb.h"
#include "cluster/command/output/terminal.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

#define AUTH(method) "/etcdserverpb.Auth/" method

static enum err_code change(struct rpc_command *command, const char *path,
                            const ProtobufCMessage *request, struct err *err)
{
    return rpc_command_call(command, path, request, REMOTE_ONCE, &api__response__descriptor, err)
               ? ERR_OK
               : err->code;
}

/* ---- auth ---- */

static const char auth_help[] =
    "usage: concordfs auth [OPTION..] enable|disable|status\n"
    "\n"
    "Turns authentication of etcd clients on or off. First add the user \"root\", who has all\n"
    "permissions; see \"concordfs user --help\" and \"concordfs role --help\". While it is off,\n"
    "a member admits them only with --client-ca or --open-clients.\n\n"
    "root on the host of any member, and the user that runs it, can still read and change "
    "everything.\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs user add root\n"
    "  concordfs auth enable\n"
    "  concordfs get --endpoints a:2379 --user root /app/port\n"
    "\n"
    "Exit status: 0 done, 1 failed, 2 usage.\n";

/* Creates the role root unless it exists, and grants it to the user root. */
static enum err_code make_root(struct rpc_command *command, struct err *err)
{
    Api__AuthNameRequest add = API__AUTH_NAME_REQUEST__INIT;
    Api__AuthUserGrantRoleRequest grant = API__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    add.name = grant.user = grant.role = message_field(BYTES_LITERAL("root"));
    enum err_code code = change(command, AUTH("RoleAdd"), &add.base, err);
    if (code == ERR_OK || code == ERR_EXISTS)
        code = change(command, AUTH("UserGrantRole"), &grant.base, err);
    return code;
}

static int enable(struct rpc_command *command)
{
    struct err err = {0};
    enum err_code code = change(command, AUTH("AuthEnable"), NULL, &err);
    if (code != ERR_OK && strstr(err.text, "root user does not have root role")) {
        code = make_root(command, &err);
        if (code == ERR_OK)
            code = change(command, AUTH("AuthEnable"), NULL, &err);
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
    const Api__AuthStatusResponse *status = command->response;
    printf("Authentication Status: %s\nAuthRevision: %" PRIu64 "\n",
           status->enabled ? "true" : "false", status->authrevision);
    return CMD_OK;
}

static const struct rpc_command_action auth_actions[] = {
    {"enable", "", 0, 0, NULL, NULL, NULL, enable},
    {"disable", "", 0, 0, AUTH("AuthDisable"), &api__response__descriptor, NULL, print_disabled},
    {"status", "", 0, 0, AUTH("AuthStatus"), &api__auth_status_response__descriptor, NULL,
     print_status},
};

COMMAND(auth, CMD_GROUP_ACCESS, "enable|disable|status", "require etcd clients to authenticate",
        auth_help, rpc_command_rows, RPC_COMMAND(auth_actions));

/* ---- user ---- */

static const char user_help[] =
    "usage: concordfs user [OPTION..] add NAME\n"
    "       concordfs user [OPTION..] passwd NAME\n"
    "       concordfs user [OPTION..] get|delete NAME\n"
    "       concordfs user [OPTION..] list\n"
    "       concordfs user [OPTION..] grant-role|revoke-role NAME ROLE\n"
    "\n"
    "Manages the users of etcd's API. add and passwd ask for the password twice, without echo.\n"
    "If standard input is not a terminal, they read it from there, once.\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs user add alice\n"
    "  concordfs user grant-role alice app\n"
    "\n"
    "Exit status: 0 done, 1 failed, 2 usage, 3 no such user or role.\n";

static int take_interactive(const struct option_use *use)
{
    *(bool *)use->field = !use->value || strcmp(use->value, "false") != 0;
    return CMD_OK;
}

static const struct option_row user_options[] = {
    {"interactive", 0, "BOOL", "false: read the password from standard input",
     OPTION_CALL(struct rpc_command, is_interactive, take_interactive), .is_value_optional = true,
     .choices = "false"},
    {"new-user-password", 0, "P", "the password; other users of this host can see it",
     OPTION_TEXT(struct rpc_command, new_password)},
    {"no-password", 0, NULL, "with add: the user logs in only with a certificate",
     OPTION_FLAG(struct rpc_command, has_no_password)},
    {"detail", 0, NULL, "with get: also print the permissions of the roles",
     OPTION_FLAG(struct rpc_command, wants_detail)},
    {.group = rpc_command_rows},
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
        code = err_set(&err, ERR_INVALID, "the passwords do not match");
    else if (code == ERR_OK && !**ret)
        code = err_set(&err, ERR_INVALID, "the password is empty");
    free(again);
    return code == ERR_OK ? CMD_OK : cmd_fail_reading("user", code, &err);
}

/* Returns the password of the user that the first word names, in the command's arena. */
static int get_password(struct rpc_command *command, ProtobufCBinaryData *ret)
{
    char *typed = NULL;
    int status =
        command->new_password ? CMD_OK : read_new_password(command, command->words[0], &typed);
    if (status == CMD_OK) {
        struct bytes line = bytes_of_text(command->new_password ? command->new_password : typed);
        *ret = message_field(arena_copy(&command->arena, text_strip_line(line)));
    }
    free(typed);
    if (status == CMD_OK && !ret->len)
        return cmd_usage("user", "the password is empty, so anybody could log in; for a login only "
                                 "by certificate, add the user with --no-password");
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
    Api__AuthUserAddRequest request = API__AUTH_USER_ADD_REQUEST__INIT;
    Api__UserAddOptions options = API__USER_ADD_OPTIONS__INIT;
    options.no_password = command->has_no_password;
    request.name = rpc_command_word(command, 0);
    request.options = &options;
    int status = command->has_no_password ? CMD_OK : get_password(command, &request.password);
    message_append(&request.base, &command->request);
    return status;
}

static int fill_passwd(struct rpc_command *command)
{
    if (command->has_no_password)
        return cmd_usage("user", "--no-password cannot be used with passwd: delete the user, add "
                                 "it with --no-password, and grant its roles again");
    Api__AuthUserChangePasswordRequest request = API__AUTH_USER_CHANGE_PASSWORD_REQUEST__INIT;
    request.name = rpc_command_word(command, 0);
    int status = get_password(command, &request.password);
    message_append(&request.base, &command->request);
    return status;
}

int rpc_command_fill_name(struct rpc_command *command)
{
    Api__AuthNameRequest request = API__AUTH_NAME_REQUEST__INIT;
    request.name = rpc_command_word(command, 0);
    message_append(&request.base, &command->request);
    return CMD_OK;
}

static int fill_user_and_role(struct rpc_command *command)
{
    Api__AuthUserGrantRoleRequest request = API__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    request.user = rpc_command_word(command, 0);
    request.role = rpc_command_word(command, 1);
    message_append(&request.base, &command->request);
    return CMD_OK;
}

static int print_added(struct rpc_command *command)
{
    terminal_print_line(stdout, "User %s created", command->words[0]);
    return CMD_OK;
}

static int print_deleted(struct rpc_command *command)
{
    terminal_print_line(stdout, "User %s deleted", command->words[0]);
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
    terminal_print_line(stdout, "Role %s is granted to user %s", command->words[1],
                        command->words[0]);
    return CMD_OK;
}

static int print_revoked(struct rpc_command *command)
{
    terminal_print_line(stdout, "Role %s is revoked from user %s", command->words[1],
                        command->words[0]);
    return CMD_OK;
}

static int print_users(struct rpc_command *command)
{
    const Api__AuthUserListResponse *list = command->response;
    for (size_t i = 0; i < list->n_users; i++)
        print_name_line(message_bytes(list->users[i]));
    return CMD_OK;
}

int rpc_command_print_names(struct rpc_command *command)
{
    const Api__AuthUserGetResponse *list = command->response;
    for (size_t i = 0; i < list->n_roles; i++)
        print_name_line(message_bytes(list->roles[i]));
    return CMD_OK;
}

/* The permissions of each role, in the order of the roles. */
static int print_detail(struct rpc_command *command, const Api__AuthUserGetResponse *user)
{
    for (size_t i = 0; i < user->n_roles; i++) {
        struct err err = {0};
        Api__AuthNameRequest request = API__AUTH_NAME_REQUEST__INIT;
        request.name = user->roles[i];
        const Api__AuthRoleGetResponse *role =
            rpc_command_call(command, AUTH("RoleGet"), &request.base, REMOTE_REPEATED,
                             &api__auth_role_get_response__descriptor, &err);
        putchar('\n');
        if (!role)
            return cmd_fail_reading("user", err.code, &err);
        rpc_command_print_role(message_bytes(user->roles[i]), role);
    }
    return CMD_OK;
}

static int print_user(struct rpc_command *command)
{
    const Api__AuthUserGetResponse *user = command->response;
    terminal_print_line(stdout, "User: %s", command->words[0]);
    if (command->wants_detail)
        return print_detail(command, user);
    fputs("Roles:", stdout);
    for (size_t i = 0; i < user->n_roles; i++) {
        putchar(' ');
        print_name(message_bytes(user->roles[i]));
    }
    putchar('\n');
    return CMD_OK;
}

static const struct rpc_command_action user_actions[] = {
    {"add", "NAME", 1, 1, AUTH("UserAdd"), &api__response__descriptor, fill_add, print_added},
    {"passwd", "NAME", 1, 1, AUTH("UserChangePassword"), &api__response__descriptor, fill_passwd,
     print_changed},
    {"get", "NAME", 1, 1, AUTH("UserGet"), &api__auth_user_get_response__descriptor,
     rpc_command_fill_name, print_user},
    {"delete", "NAME", 1, 1, AUTH("UserDelete"), &api__response__descriptor, rpc_command_fill_name,
     print_deleted},
    {"list", "", 0, 0, AUTH("UserList"), &api__auth_user_list_response__descriptor, NULL,
     print_users},
    {"grant-role", "NAME and ROLE", 2, 2, AUTH("UserGrantRole"), &api__response__descriptor,
     fill_user_and_role, print_granted},
    {"revoke-role", "NAME and ROLE", 2, 2, AUTH("UserRevokeRole"), &api__response__descriptor,
     fill_user_and_role, print_revoked},
};

COMMAND(user, CMD_GROUP_ACCESS, "add|delete|list|..", "manage users", user_help, user_options,
        RPC_COMMAND(user_actions));
