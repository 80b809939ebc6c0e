#include "fs/program/commands_text.h"

#include <inttypes.h>

static void format_command(const char *name, const char *command, struct buf *ret)
{
    if (!command)
        return;
    buf_append_format(ret, "%s=", name);
    for (const char *at = command; *at; at++) {
        if (*at == '\n' || *at == '\\')
            buf_append_u8(ret, '\\');
        buf_append_u8(ret, *at == '\n' ? 'n' : (uint8_t)*at);
    }
    buf_append_u8(ret, '\n');
}

void commands_text_format(const struct mount_options *options, struct buf *ret)
{
    format_command("render", options->render, ret);
    format_command("check", options->check, ret);
    format_command("on_change", options->on_change, ret);
    format_command("probe", options->probe, ret);
    if (options->check_uses_candidate)
        buf_append_format(ret, "check_uses_candidate\n");
    if (options->on_change_timeout_ms)
        buf_append_format(ret, "on_change_timeout=%" PRId64 "ms\n", options->on_change_timeout_ms);
    if (options->probe_grace_ms)
        buf_append_format(ret, "probe_grace=%" PRId64 "ms\n", options->probe_grace_ms);
}

void commands_text_format_view(const struct mount_options *options, struct buf *ret)
{
    size_t place = 0;
    for (const char *name; (name = mount_options_next_in_view(&place)) != NULL;) {
        const char *value = mount_options_get(options, name);
        if (value && mount_options_is_flag(name))
            buf_append_format(ret, "%s\n", name);
        else
            format_command(name, value, ret);
    }
}

static void unescape(char *text)
{
    char *to = text;
    for (const char *at = text; *at; at++) {
        bool is_escape = *at == '\\' && at[1];
        at += is_escape;
        *to++ = (char)(is_escape && *at == 'n' ? '\n' : *at);
    }
    *to = '\0';
}

static enum err_code parse(char *text, enum mount_option_keeping keeping, struct mount_options *ret,
                           struct err *err)
{
    char *rest = NULL;
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
        unescape(line);
        const char *name = strsep(&line, "=");
        bool is_known = mount_options_keeping(name) == keeping;
        if (!is_known || mount_options_set(ret, name, line, NULL) != ERR_OK)
            return err_set(err, ERR_OUTDATED, "the option \"%s\" is from a newer version", name);
    }
    return ERR_OK;
}

enum err_code commands_text_parse(char *text, struct mount_options *ret, struct err *err)
{
    return parse(text, KEPT_IN_COMMANDS, ret, err);
}

enum err_code commands_text_parse_view(char *text, struct mount_options *ret, struct err *err)
{
    return parse(text, KEPT_IN_VIEW, ret, err);
}
