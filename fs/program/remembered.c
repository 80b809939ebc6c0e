#include "fs/program/remembered.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/platform/textfile.h"
#include "fs/hook/state_file.h"
#include "proto/base/mem.h"
#include "proto/host_report.h"

#define FILE_NAME "commands"

static bool has_commands(const struct mount_options *options)
{
    return options->on_change || options->check || options->probe;
}

/* Takes line. */
static void announce(const struct daemon *daemon, char *line)
{
    daemon_announce(daemon, line);
    free(line);
}

/* ---- the text ---- */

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

static void format(const struct mount_options *options, struct buf *ret)
{
    format_command("check", options->check, ret);
    format_command("on_change", options->on_change, ret);
    format_command("probe", options->probe, ret);
    if (options->check_uses_candidate)
        buf_append_format(ret, "check_uses_candidate\n");
    if (options->on_change_timeout_ms)
        buf_append_format(ret, "on_change_timeout=%" PRId64 "ms\n", options->on_change_timeout_ms);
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

/* ret borrows from text. Lines of later releases are skipped. */
static void parse(char *text, struct mount_options *ret)
{
    static const char *const names[] = {"check", "on_change", "probe", "check_uses_candidate",
                                        "on_change_timeout"};
    char *rest = NULL;
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
        unescape(line);
        const char *name = strsep(&line, "=");
        for (size_t i = 0; i < ARRAY_COUNT(names); i++)
            if (strcmp(name, names[i]) == 0)
                (void)!mount_options_set(ret, name, line, NULL);
    }
}

/* ---- recalling ---- */

/* Root must not run what another user has written. */
static enum err_code read_own(const struct datadir *folder, struct buf *ret, struct err *err)
{
    char *path = datadir_route(folder, FILE_NAME);
    struct stat file, parent;
    bool is_foreign = lstat(path, &file) == 0 && stat(folder->anchor->route, &parent) == 0 &&
                      (file.st_uid != geteuid() || parent.st_uid != geteuid() ||
                       ((file.st_mode | parent.st_mode) & (S_IWGRP | S_IWOTH)));
    free(path);
    if (is_foreign)
        return err_set(err, ERR_DENIED, "another user can write to \"%s\"", folder->path);
    return textfile_read(folder->disk, FILE_NAME, ret, err);
}

/* Returns true if it has set *command. */
static bool recall(const struct daemon *daemon, enum hook_command kind, const char *stored,
                   const char **command)
{
    if (*command || !stored)
        return false;
    *command = stored;
    announce(daemon, mem_xformat("using the remembered %s \"%s\"; --forget-commands drops it",
                                 hook_command_name(kind), stored));
    return true;
}

static void merge(const struct daemon *daemon, const struct mount_options *stored,
                  struct mount_options *options)
{
    bool has_recalled = recall(daemon, HOOK_CHECK, stored->check, &options->check);
    if (has_recalled)
        options->check_uses_candidate = stored->check_uses_candidate;
    has_recalled |= recall(daemon, HOOK_ON_CHANGE, stored->on_change, &options->on_change);
    has_recalled |= recall(daemon, HOOK_PROBE, stored->probe, &options->probe);
    if (has_recalled && !options->on_change_timeout_ms)
        options->on_change_timeout_ms = stored->on_change_timeout_ms;
}

/* Release 0.3 has stored no commands, but the state of --on-change. */
static void warn_of_unknown(const struct datadir *folder, const struct daemon *daemon)
{
    char *path = datadir_route(folder, STATE_FILE_NAME);
    if (access(path, F_OK) == 0)
        daemon_announce(daemon, "this mount had an --on-change command, which does not run now: "
                                "give it again, or confirm with --forget-commands");
    free(path);
}

enum err_code remembered_recall(const struct datadir *folder, const struct daemon *daemon,
                                struct mount_options *options, struct err *err)
{
    struct mount_options stored = {0};
    struct buf text = {0};
    if (options->forgets_commands)
        return ERR_OK;
    enum err_code code = read_own(folder, &text, err);
    if (!code)
        parse(mount_options_keep(options, bytes_to_text(buf_bytes(&text))), &stored);
    buf_release(&text);
    merge(daemon, &stored, options);
    if (code == ERR_NOT_FOUND && !options->on_change)
        warn_of_unknown(folder, daemon);
    if (!code || code == ERR_NOT_FOUND)
        return ERR_OK;
    err_wrap(err, code, "cannot read the remembered commands; give them all, or --forget-commands");
    if (!has_commands(options))
        return code;
    daemon_announce(daemon, err->text);
    return ERR_OK;
}

/* ---- storing ---- */

void remembered_store(const struct datadir *folder, const struct daemon *daemon,
                      const struct mount_options *options)
{
    struct buf text = {0}, stored = {0};
    struct err err = {0};
    enum err_code code = ERR_OK;
    format(options, &text);
    if (!has_commands(options)) {
        if (options->forgets_commands)
            code = textfile_remove(folder->disk, FILE_NAME, &err);
        if (options->forgets_commands && !code)
            code = textfile_remove(folder->disk, STATE_FILE_NAME, &err);
    } else if (read_own(folder, &stored, &err) != ERR_OK ||
               !bytes_equal(buf_bytes(&stored), buf_bytes(&text))) {
        code = textfile_write(folder->disk, FILE_NAME, buf_bytes(&text), &err);
    }
    if (code)
        announce(daemon, mem_xformat("cannot remember the commands: %s", err.text));
    buf_release(&text);
    buf_release(&stored);
}
