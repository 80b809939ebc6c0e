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

void commands_text_format_options(const struct mount_options *options, const char *const *names,
                                  size_t count, struct buf *ret)
{
    for (size_t i = 0; i < count; i++) {
        const char *value = mount_options_get(options, names[i]);
        if (value && mount_options_is_flag(names[i]))
            buf_append_format(ret, "%s\n", names[i]);
        else
            format_command(names[i], value, ret);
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

enum err_code commands_text_parse(char *text, struct mount_options *ret, struct err *err)
{
    static const char *const names[] = {
        "check",       "on_change", "probe", "check_uses_candidate", "on_change_timeout",
        "probe_grace", "render"};
    return commands_text_parse_options(text, names, ARRAY_COUNT(names), ret, err);
}

enum err_code commands_text_parse_options(char *text, const char *const *names, size_t count,
                                          struct mount_options *ret, struct err *err)
{
    char *rest = NULL;
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
        unescape(line);
        const char *name = strsep(&line, "=");
        bool is_known = false;
        for (size_t i = 0; i < count; i++)
            is_known |= strcmp(name, names[i]) == 0;
        if (!is_known || mount_options_set(ret, name, line, NULL) != ERR_OK)
            return err_set(err, ERR_OUTDATED, "the option \"%s\" is from a newer version", name);
    }
    return ERR_OK;
}
