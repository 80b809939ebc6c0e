#include "fs/program/remembered.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/platform/textfile.h"
#include "fs/hook/state_file.h"
#include "fs/program/commands_text.h"
#include "fs/program/shown_owner.h"
#include "fs/sync/install_attributes.h"
#include "proto/base/mem.h"
#include "proto/host_report.h"

#define FILE_NAME "commands"
#define FIRST_FILE_NAME "first-commands"
#define PATHS_FILE_NAME "paths"
#define VIEW_FILE_NAME "view"

/* Takes line. daemon is NULL in a dry run. */
static void announce(const struct daemon *daemon, char *line)
{
    if (daemon)
        daemon_announce(daemon, line);
    free(line);
}

/* ---- reading ---- */

/* Root must not run what another user has written. Other users trust their own groups, because
 * Kubernetes makes a whole volume writable for the fsGroup whenever a pod starts. */
static bool is_protected(const struct stat *file)
{
    const struct file_owner owner = {file->st_uid, file->st_gid};
    bool trusts_group = geteuid() != 0 && privileges_allow_owner((struct privileges){0}, owner);
    return file->st_uid == geteuid() && !(file->st_mode & S_IWOTH) &&
           (trusts_group || !(file->st_mode & S_IWGRP));
}

/* As textfile_read. DENIED: *ret has the text, but another user may have written it. */
static enum err_code read_own(const struct datadir *folder, const char *name, struct buf *ret,
                              struct err *err)
{
    struct stat file, parent;
    if (fstatat(folder->anchor->fd, name, &file, AT_SYMLINK_NOFOLLOW) != 0 ||
        fstat(folder->anchor->fd, &parent) != 0)
        return err_set_errno(err, errno, "read \"%s/%s\"", folder->path, name);
    if (!S_ISREG(file.st_mode))
        return err_set(err, ERR_CORRUPT, "\"%s/%s\" is not a file", folder->path, name);
    enum err_code code = textfile_read(folder->disk, name, ret, err);
    if (code || (is_protected(&file) && is_protected(&parent)))
        return code;
    return err_set(err, ERR_DENIED, "another user can write to \"%s\"", folder->path);
}

typedef enum err_code options_parser(char *text, struct mount_options *ret, struct err *err);

/* As read_own, for a file of options. ret borrows from owner. */
static enum err_code read_options(const struct datadir *folder, const char *name,
                                  options_parser *parse, struct mount_options *owner,
                                  struct mount_options *ret, struct err *err)
{
    struct buf text = {0};
    enum err_code code = read_own(folder, name, &text, err);
    enum err_code parsed =
        parse(mount_options_keep(owner, bytes_to_text(buf_bytes(&text))), ret, err);
    buf_release(&text);
    return parsed ? parsed : code;
}

/* ---- recalling ---- */

/* Returns true if it has set *command. */
static bool recall(const struct daemon *daemon, enum hook_command kind, const char *stored,
                   const char **command)
{
    if (*command || !stored)
        return false;
    *command = stored;
    announce(daemon, mem_xformat("using the remembered %s \"%s\"; --forget-%s drops it",
                                 hook_command_name(kind), stored,
                                 kind == HOOK_RENDER ? "render" : "commands"));
    return true;
}

/* Returns true if it has added a command to options. */
static bool merge(const struct daemon *daemon, const struct mount_options *stored,
                  struct mount_options *options)
{
    bool has_recalled = recall(daemon, HOOK_CHECK, stored->check, &options->check);
    if (has_recalled)
        options->check_uses_candidate = stored->check_uses_candidate;
    has_recalled |= recall(daemon, HOOK_RENDER, stored->render, &options->render);
    has_recalled |= recall(daemon, HOOK_ON_CHANGE, stored->on_change, &options->on_change);
    if (!options->probe)
        options->probe_grace_ms = stored->probe_grace_ms;
    has_recalled |= recall(daemon, HOOK_PROBE, stored->probe, &options->probe);
    if (has_recalled && !options->on_change_timeout_ms)
        options->on_change_timeout_ms = stored->on_change_timeout_ms;
    return has_recalled;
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
                                struct mount_options *options, bool names_source, struct err *err)
{
    struct mount_options stored = {0};
    bool lacks_render = options->is_of_sync_client && !options->render && !options->forgets_render;
    if (options->forgets_commands && !lacks_render)
        return ERR_OK;
    enum err_code code =
        read_options(folder, FILE_NAME, commands_text_parse, options, &stored, err);
    if (code == ERR_NOT_FOUND && !names_source)
        code = read_options(folder, FIRST_FILE_NAME, commands_text_parse, options, &stored, err);
    if (options->forgets_render)
        stored.render = NULL;
    if (options->forgets_commands)
        stored = (struct mount_options){.render = stored.render};
    if (code == ERR_NOT_FOUND && !options->on_change && !options->is_of_sync_client)
        warn_of_unknown(folder, daemon);
    if (!code || code == ERR_NOT_FOUND) {
        merge(daemon, &stored, options);
        return ERR_OK;
    }
    struct mount_options trial = *options;
    /* A file that others can write is harmless if the command line repeats all that it has. */
    if (code == ERR_DENIED && mount_options_has_commands(options) &&
        !merge(NULL, &stored, &trial)) {
        announce(daemon, mem_xformat("warning: %s, so only the given commands run", err->text));
        return ERR_OK;
    }
    return err_wrap(err, code,
                    "cannot read the remembered commands; give them all, %s --forget-commands%s",
                    code == ERR_DENIED ? "or" : "with", lacks_render ? " and --forget-render" : "");
}

/* ---- storing ---- */

/* Releases text. If that is empty, there is no file. */
static enum err_code store_text(const struct datadir *folder, const char *name, struct buf *text,
                                struct err *err)
{
    struct buf stored = {0};
    enum err_code code = read_own(folder, name, &stored, err);
    if (!text->size)
        code = code == ERR_NOT_FOUND ? ERR_OK : textfile_remove(folder->disk, name, err);
    else if (code || !bytes_equal(buf_bytes(&stored), buf_bytes(text)))
        code = textfile_write(folder->disk, name, buf_bytes(text), err);
    buf_release(text);
    buf_release(&stored);
    return code;
}

static enum err_code store(const struct datadir *folder, const char *name,
                           const struct mount_options *options, struct err *err)
{
    struct buf text = {0};
    if (mount_options_has_commands(options))
        commands_text_format(options, &text);
    return store_text(folder, name, &text, err);
}

static void announce_failure(const struct daemon *daemon, const struct err *err)
{
    announce(daemon, mem_xformat("cannot store the commands for the next start: %s", err->text));
}

void remembered_store_first(const struct datadir *folder, const struct daemon *daemon,
                            const struct mount_options *options)
{
    struct err err = {0};
    if (store(folder, FIRST_FILE_NAME, options, &err) != ERR_OK)
        announce_failure(daemon, &err);
}

/* The folder also has the host's key, and copies of private files. */
static void restore_privacy(const struct datadir *folder)
{
    struct stat found;
    if (fstat(folder->anchor->fd, &found) == 0 && (found.st_mode & (S_IWGRP | S_IWOTH)))
        (void)chmod(folder->anchor->route, S_IRWXU);
}

void remembered_store(const struct datadir *folder, const struct daemon *daemon,
                      const struct mount_options *options)
{
    struct err err = {0};
    restore_privacy(folder);
    enum err_code code = store(folder, FILE_NAME, options, &err);
    if (!code)
        code = store(folder, FIRST_FILE_NAME, &(struct mount_options){0}, &err);
    if (!code && options->forgets_commands && !mount_options_has_commands(options))
        code = textfile_remove(folder->disk, STATE_FILE_NAME, &err);
    if (code)
        announce_failure(daemon, &err);
}

/* ---- the view ---- */

/* Returns true if it has set the option. A label may have come from the mount point rather than
 * from the command line, so it always stays. */
static bool recall_option(const struct daemon *daemon, const struct mount_options *stored,
                          const char *name, bool is_complete, struct mount_options *options)
{
    const char *value = mount_options_get(stored, name);
    const char *equals = mount_options_is_flag(name) ? "" : "=";
    bool is_label = strstr(name, "context") != NULL;
    bool selects_synced_files = options->is_of_sync_client && strcmp(name, "prefix") == 0;
    if (!value || mount_options_decides(options, name))
        return false;
    if (is_complete && !is_label && !selects_synced_files) {
        announce(daemon,
                 mem_xformat("warning: the last %s had -o %s%s%s, and this one does not",
                             options->is_of_sync_client ? "sync" : "mount", name, equals, value));
        return false;
    }
    mount_options_copy(options, stored, name);
    announce(daemon, mem_xformat("using the remembered -o %s%s%s", name, equals, value));
    return true;
}

/* Returns true if it has added an option. */
static bool merge_view(const struct daemon *daemon, const struct mount_options *stored,
                       bool is_complete, struct mount_options *options)
{
    bool has_recalled = false;
    size_t place = 0;
    for (const char *name; (name = mount_options_next_in_view(&place)) != NULL;)
        has_recalled |= recall_option(daemon, stored, name, is_complete, options);
    return has_recalled;
}

enum err_code remembered_recall_view(const struct datadir *folder, const struct daemon *daemon,
                                     struct mount_options *options, bool is_complete,
                                     struct err *err)
{
    struct mount_options stored = {0};
    enum err_code code =
        read_options(folder, VIEW_FILE_NAME, commands_text_parse_view, options, &stored, err);
    if (!code || code == ERR_NOT_FOUND)
        return merge_view(daemon, &stored, is_complete, options) ? shown_owner_resolve(options, err)
                                                                 : ERR_OK;
    struct mount_options trial = *options;
    bool lacks_prefix = options->is_of_sync_client && !options->has_prefix;
    bool is_repeated = code == ERR_DENIED && !merge_view(NULL, &stored, is_complete, &trial);
    if (is_repeated || (is_complete && !lacks_prefix)) {
        announce(daemon, mem_xformat("warning: %s, so only the given options apply", err->text));
        return ERR_OK;
    }
    return err_wrap(err, code,
                    "cannot read the remembered options, such as owner=; give all options and "
                    "commands, with --forget-commands%s",
                    lacks_prefix ? " and -o prefix=" : "");
}

void remembered_store_view(const struct datadir *folder, const struct daemon *daemon,
                           const struct mount_options *options)
{
    struct buf text = {0};
    struct err err = {0};
    commands_text_format_view(options, &text);
    if (store_text(folder, VIEW_FILE_NAME, &text, &err) != ERR_OK)
        announce(daemon, mem_xformat("cannot store the options for the next start: %s", err.text));
}

/* ---- the paths of a sync client ---- */

enum err_code remembered_recall_paths(const struct datadir *folder, struct buf *ret,
                                      struct err *err)
{
    enum err_code code = read_own(folder, PATHS_FILE_NAME, ret, err);
    if (!code || code == ERR_NOT_FOUND)
        return ERR_OK;
    return err_wrap(err, code, "cannot read the remembered PATHs; give them again");
}

enum err_code remembered_store_paths(const struct datadir *folder, struct bytes paths,
                                     struct err *err)
{
    struct buf text = {0};
    buf_append(&text, paths);
    enum err_code code = store_text(folder, PATHS_FILE_NAME, &text, err);
    return code ? err_wrap(err, code, "cannot store the PATHs for the next start") : ERR_OK;
}

/* ---- without the lock ---- */

static bool peek(const char *data_path, const char *name, struct buf *ret)
{
    struct disk *disk = NULL;
    if (disk_posix_new(data_path, &disk, NULL) != ERR_OK)
        return false;
    enum err_code code = textfile_read(disk, name, ret, NULL);
    disk_posix_free(disk);
    return !code || code == ERR_NOT_FOUND;
}

bool remembered_peek_paths(const char *data_path, struct buf *ret)
{
    return peek(data_path, PATHS_FILE_NAME, ret);
}

bool remembered_has_options(const char *data_path, const struct mount_options *options)
{
    struct mount_options commands = {0}, view = {0}, merged = *options;
    struct buf before = {0}, after = {0};
    bool is_known = peek(data_path, FILE_NAME, &before);
    size_t view_offset = before.size;
    char *commands_text = bytes_to_text(buf_bytes(&before));
    is_known &= peek(data_path, VIEW_FILE_NAME, &before);
    char *view_text = bytes_to_text(bytes_skip(buf_bytes(&before), view_offset));
    is_known &= commands_text_parse(commands_text, &commands, NULL) == ERR_OK &&
                commands_text_parse_view(view_text, &view, NULL) == ERR_OK;
    if (options->forgets_render)
        commands.render = NULL;
    merge(NULL, &commands, &merged);
    merge_view(NULL, &view, options->forgets_commands, &merged);
    if (mount_options_has_commands(&merged))
        commands_text_format(&merged, &after);
    commands_text_format_view(&merged, &after);
    bool is_same = is_known && bytes_equal(buf_bytes(&before), buf_bytes(&after));
    free(commands_text);
    free(view_text);
    buf_release(&before);
    buf_release(&after);
    return is_same;
}
