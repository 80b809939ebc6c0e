#include "cluster/command/flags.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <termios.h>
#include <unistd.h>

#include "cluster/command/terminal.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/base/units.h"

#define TIME_MAX_MS (24 * 3600 * 1000)
#define PASSWORD_SIZE_MAX 1024
#define INTERRUPT 3 /* what Ctrl-C types */

void flags_init(struct flags *flags, const char *command)
{
    *flags = (struct flags){.command = command};
}

void flags_release(struct flags *flags)
{
    free(flags->user);
    free(flags->password);
}

/* ---- values ---- */

int flags_take_time(const struct flags *flags, const char *name, const char *text, int *ret_ms)
{
    uint64_t ms;
    if (!units_ms(bytes_of_text(text), 1000, &ms) || ms > (uint64_t)TIME_MAX_MS)
        return cmd_usage(flags->command, "%s is no time such as 5s, up to 1d: \"%s\"%s", name, text,
                         units_time_hint(bytes_of_text(text)));
    *ret_ms = (int)ms;
    return CMD_OK;
}

static int take_time(const struct flags *flags, const char *name, const char *value, int *ret_ms)
{
    int status = flags_take_time(flags, name, value, ret_ms);
    if (status == CMD_OK && !*ret_ms)
        *ret_ms = -1; /* as in etcdctl, 0 is without limit */
    return status;
}

/* "NAME:PASSWORD", or a name alone. */
static void take_user(struct flags *flags, const char *value)
{
    size_t size = strcspn(value, ":");
    free(flags->user);
    flags->user = mem_xformat("%.*s", (int)size, value);
    if (value[size] && !flags->password)
        flags->password = mem_xstrdup(value + size + 1);
}

static void take_password(struct flags *flags, const char *value)
{
    free(flags->password);
    flags->password = mem_xstrdup(value);
}

static int take(struct flags *flags, int option, const char *value)
{
    struct remote_options *remote = &flags->remote;
    switch (option) {
    case FLAG_DATA:
        remote->data = value;
        break;
    case FLAG_ENDPOINTS:
        remote->endpoints = value;
        break;
    case FLAG_CACERT:
        remote->authority = value;
        break;
    case FLAG_CERT:
        remote->certificate = value;
        break;
    case FLAG_KEY:
        remote->key = value;
        break;
    case FLAG_SKIP:
        remote->skips_verification = !value || !strcmp(value, "true") || !strcmp(value, "1");
        break;
    case FLAG_USER:
        take_user(flags, value);
        break;
    case FLAG_PASSWORD:
        take_password(flags, value);
        break;
    case FLAG_DIAL:
        return take_time(flags, "--dial-timeout", value, &remote->dial_timeout_ms);
    case FLAG_COMMAND:
        return take_time(flags, "--command-timeout", value, &remote->command_timeout_ms);
    default:
        return CMD_USAGE;
    }
    return CMD_OK;
}

int flags_take(struct flags *flags, int option, char **argv)
{
    if (option < FLAG_DATA || option > FLAG_COMMAND)
        return cmd_bad_option(flags->command, option, argv);
    return take(flags, option, option == FLAG_SKIP ? NULL : optarg);
}

/* ---- the environment ---- */

static const struct {
    const char *name;
    int option;
} variables[] = {
    {"CONCORDFS_ENDPOINTS", FLAG_ENDPOINTS},
    {"CONCORDFS_CACERT", FLAG_CACERT},
    {"CONCORDFS_CERT", FLAG_CERT},
    {"CONCORDFS_KEY", FLAG_KEY},
    {"CONCORDFS_INSECURE_SKIP_TLS_VERIFY", FLAG_SKIP},
    {"CONCORDFS_PASSWORD", FLAG_PASSWORD},
    {"CONCORDFS_USER", FLAG_USER},
    {"CONCORDFS_DIAL_TIMEOUT", FLAG_DIAL},
    {"CONCORDFS_COMMAND_TIMEOUT", FLAG_COMMAND},
};

static bool is_given(const struct flags *flags, int option)
{
    const struct remote_options *remote = &flags->remote;
    switch (option) {
    case FLAG_ENDPOINTS:
        return remote->endpoints || remote->data;
    case FLAG_CACERT:
        return remote->authority;
    case FLAG_CERT:
        return remote->certificate;
    case FLAG_KEY:
        return remote->key;
    case FLAG_SKIP:
        return remote->skips_verification;
    case FLAG_PASSWORD:
        return flags->password;
    case FLAG_USER:
        return flags->user;
    case FLAG_DIAL:
        return remote->dial_timeout_ms;
    case FLAG_COMMAND:
        return remote->command_timeout_ms;
    default:
        return true;
    }
}

static int read_environment(struct flags *flags)
{
    int status = CMD_OK;
    for (size_t i = 0; i < ARRAY_COUNT(variables) && status == CMD_OK; i++) {
        const char *value = getenv(variables[i].name);
        if (value && *value && !is_given(flags, variables[i].option))
            status = take(flags, variables[i].option, value);
    }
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
        return err_set(err, ERR_INVALID, "a password has at most %d bytes", PASSWORD_SIZE_MAX);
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
    /* who is interrupted has to turn the echo on again */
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

static int complete_user(struct flags *flags)
{
    struct err err = {0};
    enum err_code code = ERR_OK;
    if (flags->user && !flags->password) {
        if (!flags_has_terminal())
            return cmd_usage(flags->command,
                             "the password of \"%s\" is missing: set CONCORDFS_PASSWORD",
                             flags->user);
        code = flags_ask_password("Password: ", &flags->password, &err);
    }
    flags->remote.user = flags->user;
    flags->remote.password = flags->password;
    return code == ERR_OK ? CMD_OK : cmd_fail_reading(flags->command, code, &err);
}

int flags_complete(struct flags *flags)
{
    if (flags->remote.endpoints && flags->remote.data)
        return cmd_usage(flags->command, "only one of --endpoints and --data");
    int status = read_environment(flags);
    if (status == CMD_OK && !flags->remote.certificate != !flags->remote.key)
        status = cmd_usage(flags->command, "--cert and --key go together");
    return status == CMD_OK ? complete_user(flags) : status;
}
