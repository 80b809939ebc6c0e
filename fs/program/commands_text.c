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

void commands_text_parse(char *text, struct mount_options *ret)
{
    static const char *const names[] = {
        "check", "on_change", "probe", "check_uses_candidate", "on_change_timeout", "probe_grace"};
    char *rest = NULL;
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
        unescape(line);
        const char *name = strsep(&line, "=");
        for (size_t i = 0; i < ARRAY_COUNT(names); i++)
            if (strcmp(name, names[i]) == 0)
                (void)!mount_options_set(ret, name, line, NULL);
    }
}
