#include "cluster/command/arguments/flags.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <termios.h>
#include <unistd.h>

#include "cluster/command/output/terminal.h"
#include "proto/base/text.h"

#define PASSWORD_SIZE_MAX 1024
#define INTERRUPT 3 /* what Ctrl-C types */

/* ---- options ---- */

static void set_login(struct flags *flags, const char *login)
{
    const char *colon = login ? strchr(login, ':') : NULL;
    flags->login = login;
    if (colon && !flags->remote.password)
        flags->remote.password = colon + 1;
}

static int take_login(const struct option_use *use)
{
    set_login(container_of(use->field, struct flags, login), use->value);
    return CMD_OK;
}

const struct option_row flags_remote_rows[] = {
    {"endpoints", 0, "LIST",
     "servers to ask instead: HOST:PORT,...; members or etcd. concordfs(8) has the options for "
     "certificates, users and timeouts",
     OPTION_TEXT(struct flags, remote.endpoints), .is_address_list = true},
    {"cacert", 0, "FILE", OPTION_TEXT(struct flags, remote.authority)},
    {"cert", 0, "FILE", OPTION_TEXT(struct flags, remote.certificate)},
    {"key", 0, "FILE", OPTION_TEXT(struct flags, remote.key)},
    {"insecure-skip-tls-verify", OPTION_FLAG(struct flags, remote.skips_verification)},
    {"user", 0, "NAME", OPTION_CALL(struct flags, login, take_login)},
    {"password", 0, "PASSWORD", OPTION_TEXT(struct flags, remote.password)},
    {"dial-timeout", 0, "TIME", OPTION_TIMEOUT(struct flags, remote.dial_timeout_ms)},
    {"command-timeout", 0, "TIME", OPTION_TIMEOUT(struct flags, remote.command_timeout_ms)},
    {0},
};

/* ---- the environment ---- */

/* Returns given, or else the variable if it is not empty. */
static const char *or_variable(const char *given, const char *name)
{
    const char *value = getenv(name);
    return given || !value || !*value ? given : value;
}

static int read_timeout(const char *command, const char *option, const char *variable, int *ms)
{
    struct option_use use = {command, NULL, option, or_variable(NULL, variable), ms};
    return use.value && !*ms ? option_take_timeout(&use) : CMD_OK;
}

static int read_environment(struct flags *flags)
{
    struct remote_options *remote = &flags->remote;
    const char *skips = or_variable(NULL, "CONCORDFS_INSECURE_SKIP_TLS_VERIFY");
    if (!remote->data)
        remote->endpoints = or_variable(remote->endpoints, "CONCORDFS_ENDPOINTS");
    remote->authority = or_variable(remote->authority, "CONCORDFS_CACERT");
    remote->certificate = or_variable(remote->certificate, "CONCORDFS_CERT");
    remote->key = or_variable(remote->key, "CONCORDFS_KEY");
    remote->skips_verification |= skips && (strcmp(skips, "true") == 0 || strcmp(skips, "1") == 0);
    remote->password = or_variable(remote->password, "CONCORDFS_PASSWORD");
    set_login(flags, or_variable(flags->login, "CONCORDFS_USER"));
    int status = read_timeout(flags->command, "--dial-timeout", "CONCORDFS_DIAL_TIMEOUT",
                              &remote->dial_timeout_ms);
    if (status == CMD_OK)
        status = read_timeout(flags->command, "--command-timeout", "CONCORDFS_COMMAND_TIMEOUT",
                              &remote->command_timeout_ms);
    return status;
}

/* ---- passwords ---- */

/* One line, without its end. */
static enum err_code read_line(int fd, char **ret, struct err *err)
{
    char line[PASSWORD_SIZE_MAX + 1];
    size_t size = 0;
    ssize_t got;
    while (size < sizeof(line) && (got = read(fd, line + size, 1)) != 0) {
        if (got < 0 && errno != EINTR)
            return err_set_errno(err, errno, "cannot read the password");
        if (got > 0 && line[size] == '\n')
            break;
        if (got > 0 && line[size] == INTERRUPT)
            return err_set(err, ERR_INVALID, "interrupted");
        size += got > 0;
    }
    if (size == sizeof(line))
        return err_set(err, ERR_INVALID, "the password is longer than %d bytes", PASSWORD_SIZE_MAX);
    if (text_is_binary(bytes_of(line, size)))
        return err_set(err, ERR_INVALID, "the password is UTF-16 or binary; save it as UTF-8");
    *ret = bytes_to_text(text_strip_line(bytes_of(line, size)));
    return ERR_OK;
}

static enum err_code read_silently(int fd, const char *prompt, char **ret, struct err *err)
{
    struct termios before, silent;
    bool is_set = tcgetattr(fd, &before) == 0;
    silent = before;
    /* Without ISIG, Ctrl-C arrives as a byte. As a signal, it would end the process with the echo
     * still off. */
    silent.c_lflag &= ~(tcflag_t)(ECHO | ISIG);
    struct buf shown = {0};
    terminal_escape(bytes_of_text(prompt), TERMINAL_NAME, &shown);
    dprintf(fd, "%.*s", (int)shown.size, (const char *)shown.data);
    buf_release(&shown);
    is_set = is_set && tcsetattr(fd, TCSAFLUSH, &silent) == 0;
    enum err_code code = read_line(fd, ret, err);
    if (is_set)
        (void)tcsetattr(fd, TCSAFLUSH, &before);
    dprintf(fd, "\n");
    return code;
}

bool flags_has_terminal(void)
{
    return isatty(STDIN_FILENO);
}

enum err_code flags_ask_yes(struct err *err)
{
    char line[64], word[8] = "";
    fputs(" [y/N] ", stderr);
    if (fgets(line, sizeof line, stdin))
        (void)sscanf(line, "%7s", word);
    else
        fputc('\n', stderr);
    if (strcasecmp(word, "y") == 0 || strcasecmp(word, "yes") == 0)
        return ERR_OK;
    return err_set(err, ERR_INVALID, "nothing was changed; answer \"yes\", or use --yes");
}

enum err_code flags_ask_password(const char *prompt, char **ret, struct err *err)
{
    int fd = prompt ? open("/dev/tty", O_RDWR | O_CLOEXEC) : -1;
    if (fd < 0)
        return read_line(STDIN_FILENO, ret, err);
    enum err_code code = read_silently(fd, prompt, ret, err);
    close(fd);
    return code;
}

static int complete_user(struct flags *flags, struct arena *arena)
{
    struct err err = {0};
    char *typed = NULL;
    flags->remote.user = arena_text(arena, bytes_of(flags->login, strcspn(flags->login, ":")));
    if (flags->remote.password)
        return CMD_OK;
    if (!flags_has_terminal())
        return cmd_usage(flags->command,
                         "the password of \"%s\" is missing: set CONCORDFS_PASSWORD",
                         flags->remote.user);
    enum err_code code = flags_ask_password("Password: ", &typed, &err);
    if (typed)
        flags->remote.password = arena_text(arena, bytes_of_text(typed));
    free(typed);
    return code == ERR_OK ? CMD_OK : cmd_fail_reading(flags->command, code, &err);
}

/* Only typed options count: the environment may be meant for other commands. */
static int check_login_is_used(const struct flags *typed, const struct flags *flags,
                               const struct command *command)
{
    if (typed->login && !flags->remote.endpoints && !command->always_logs_in)
        return cmd_usage(command->name, "--user needs --endpoints; to run the command with your "
                                        "rights on this host, omit it");
    if (typed->remote.password && !flags->login)
        return cmd_usage(command->name, "--password needs --user%s",
                         strcmp(command->name, "user") == 0
                             ? "; to set a password, write --new-user-password"
                             : "");
    return CMD_OK;
}

int flags_complete(struct flags *flags, struct command_line *line)
{
    flags->command = line->command->name;
    if (flags->remote.endpoints && flags->remote.data)
        return cmd_usage(flags->command, "give only one of --endpoints and --data");
    const struct flags typed = *flags;
    int status = read_environment(flags);
    if (status == CMD_OK && !flags->remote.certificate != !flags->remote.key)
        status = cmd_usage(flags->command, "--cert and --key must be given together");
    if (status == CMD_OK && !line->has_option_in_command)
        status = check_login_is_used(&typed, flags, line->command);
    return status == CMD_OK && flags->login ? complete_user(flags, &line->arena) : status;
}
