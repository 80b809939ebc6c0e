#include "fs/program/sync_target.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/client/bounded.h"
#include "cluster/platform/client_folder.h"
#include "cluster/platform/path.h"
#include "cluster/platform/running_syncs.h"
#include "fs/program/remembered.h"
#include "fs/sync/trusted_path.h"
#include "proto/base/mem.h"
#include "proto/base/mount_table.h"

/* ---- what is written ---- */

static size_t count_roots(const struct sync_target *target)
{
    return target->scope.count ? target->scope.count : 1;
}

/* Returns the absolute form of a PATH, or DIR if there are none. The caller frees it. */
static char *root_at(const struct sync_target *target, size_t index)
{
    if (!target->scope.count)
        return mem_xstrdup(target->directory);
    return mem_xformat("%s/%s", target->directory[1] ? target->directory : "",
                       target->scope.paths[index].path);
}

static bool overlaps(const char *left, const char *right)
{
    return path_below(left, right) || path_below(right, left);
}

static enum err_code parse_paths(struct sync_target *target, struct bytes lines, struct err *err)
{
    char *text = bytes_to_text(lines), *rest = NULL;
    enum err_code code = ERR_OK;
    for (char *line = strtok_r(text, "\n", &rest); line && !code;
         line = strtok_r(NULL, "\n", &rest))
        code = scope_add(&target->scope, target->directory, line, err);
    free(text);
    return code;
}

/* Adds the paths that a data folder remembers. Returns false if they are unknown. */
static bool peek_paths(struct sync_target *target, const char *data_path)
{
    struct buf lines = {0};
    bool is_known = remembered_peek_paths(data_path, &lines) &&
                    parse_paths(target, buf_bytes(&lines), NULL) == ERR_OK;
    buf_release(&lines);
    return is_known;
}

void sync_target_format_paths(const struct sync_target *target, const char *separator,
                              struct buf *ret)
{
    for (size_t i = 0; i < target->scope.count; i++) {
        const struct scope_path *path = &target->scope.paths[i];
        buf_append_format(ret, "%s%s%s", i ? separator : "", path->path,
                          path->is_folder ? "/" : "");
    }
}

bool sync_target_changes_paths(const struct sync_target *target)
{
    struct sync_target before = {.directory = target->directory};
    struct buf given = {0}, stored = {0};
    bool is_known = peek_paths(&before, target->data_path);
    sync_target_format_paths(target, "\n", &given);
    sync_target_format_paths(&before, "\n", &stored);
    bool is_same = is_known && bytes_equal(buf_bytes(&given), buf_bytes(&stored));
    buf_release(&given);
    buf_release(&stored);
    scope_release(&before.scope);
    return target->has_given_paths && !is_same;
}

char *sync_target_directory_id(const struct sync_target *target)
{
    struct stat found;
    if (stat(target->directory, &found) != 0)
        return mem_xstrdup("none");
    return mem_xformat("%ju:%ju", (uintmax_t)found.st_dev, (uintmax_t)found.st_ino);
}

/* ---- refusals ---- */

static enum err_code check_outside_mounts(const char *root, struct err *err)
{
    struct mount_table mounts;
    enum err_code code = ERR_OK;
    mount_table_read(&mounts);
    const struct mount_entry *mount = mount_table_find(&mounts, root);
    if (mount && mount->prefix)
        code =
            err_set(err, ERR_INVALID,
                    "\"%s\" is on the concordfs mount \"%s\": unmount that, or name another folder",
                    root, mount->mountpoint);
    mount_table_release(&mounts);
    return code;
}

static enum err_code check_outside_data(const char *root, const char *data_path, struct err *err)
{
    char *real = path_resolve(data_path);
    bool is_mixed = real && overlaps(root, real[0] ? real : "/");
    free(real);
    if (!is_mixed)
        return ERR_OK;
    return err_set(err, ERR_INVALID,
                   "the data folder \"%s\" overlaps \"%s\", where the files go: name another with "
                   "--data, or give PATHs",
                   data_path, root);
}

/* Two clients would each repair what the other one has written. */
static enum err_code check_unshared(const char *root, const struct running_sync *running,
                                    struct err *err)
{
    struct sync_target other = {.directory = running->directory};
    enum err_code code = ERR_OK;
    bool is_known = peek_paths(&other, running->data_path);
    for (size_t i = 0; is_known && !code && i < count_roots(&other); i++) {
        char *taken = root_at(&other, i);
        if (overlaps(root, taken))
            code = err_set(err, ERR_BUSY,
                           "a sync client already writes \"%s\": stop it with \"concordfs stop "
                           "%s\", or give each its own PATHs and --data",
                           taken, running->data_path);
        free(taken);
    }
    scope_release(&other.scope);
    return code;
}

static enum err_code check_roots(const struct sync_target *target, struct err *err)
{
    struct running_syncs running;
    enum err_code code = ERR_OK;
    running_syncs_read(&running);
    for (size_t i = 0; !code && i < count_roots(target); i++) {
        char *root = root_at(target, i);
        code = check_outside_mounts(root, err);
        if (!code)
            code = check_outside_data(root, target->data_path, err);
        for (size_t j = 0; !code && j < running.count; j++)
            if (!path_is_same(running.clients[j].data_path,
                              target->data_path)) /* that has a lock */
                code = check_unshared(root, &running.clients[j], err);
        free(root);
    }
    running_syncs_release(&running);
    return code;
}

/* ---- life ---- */

/* Runs in bounded_call. A missing directory is created later, but not its parent. */
static enum err_code resolve(const char *directory, char **ret, struct err *err)
{
    struct trusted_path path;
    enum err_code code = trusted_path_open(directory, &path, err);
    if (!code)
        *ret = mem_xstrdup(path.resolved);
    trusted_path_release(&path);
    return code ? (err->code = ERR_INVALID) : ERR_OK;
}

static enum err_code take_paths(struct sync_target *target, const struct command_line *line,
                                struct err *err)
{
    enum err_code code = ERR_OK;
    target->has_given_paths = line->count > 1;
    if (line->count == 2 && strcmp(line->words[1], ".") == 0)
        return ERR_OK;
    for (int i = 1; !code && i < line->count; i++)
        code = strchr(line->words[i], '\n')
                   ? err_set(err, ERR_INVALID, "a PATH has a line break")
                   : scope_add(&target->scope, target->directory, line->words[i], err);
    return code;
}

static bool is_of_other_user(const char *path)
{
    struct stat found;
    return stat(path, &found) == 0 && S_ISDIR(found.st_mode) && found.st_uid != geteuid();
}

/* The owner of the data folder decides what is installed, so it has to be this user. In an unused
 * folder of another user, such as a volume, the client therefore uses a subfolder. */
static enum err_code choose_data_path(struct sync_target *target, const char *named,
                                      struct err *err)
{
    char *own = named ? NULL : client_folder_default(target->directory), *outer = NULL;
    enum err_code code = daemon_choose_folder(named ? named : own, &outer, err);
    free(own);
    if (code)
        return code;
    char *inner = mem_xformat("%s/" CLIENT_FOLDER_INNER, outer);
    bool is_taken = datadir_is_of_client(outer) || datadir_may_have_identity(outer);
    bool uses_inner = !is_taken && (is_of_other_user(outer) || datadir_is_of_client(inner));
    target->data_path = uses_inner ? inner : outer;
    free(uses_inner ? outer : inner);
    if (!is_of_other_user(target->data_path))
        return ERR_OK;
    return err_set(err, ERR_INVALID,
                   "the data folder \"%s\" belongs to another user: run as that user, or name "
                   "another with --data",
                   target->data_path);
}

enum err_code sync_target_init(struct sync_target *target, const struct command_line *line,
                               const char *data, struct err *err)
{
    *target = (struct sync_target){0};
    enum err_code code = bounded_call(resolve, line->words[0], 0, &target->directory, err);
    if (code)
        return code;
    code = choose_data_path(target, data, err);
    if (!code)
        code = take_paths(target, line, err);
    if (code)
        return code;
    /* Remembered PATHs are checked in sync_target_prepare, when the data folder is locked. */
    bool may_recall = !target->has_given_paths && datadir_is_of_client(target->data_path);
    return may_recall ? check_outside_mounts(target->directory, err) : check_roots(target, err);
}

static void announce_paths(const struct sync_target *target, const struct daemon *daemon)
{
    struct buf text = {0};
    buf_append_format(&text, "using the remembered PATHs \"");
    sync_target_format_paths(target, "\" \"", &text);
    buf_append_format(&text, "\"; the PATH \".\" drops them%c", '\0');
    daemon_announce(daemon, (const char *)text.data);
    buf_release(&text);
}

static enum err_code recall_paths(struct sync_target *target, const struct datadir *folder,
                                  const struct daemon *daemon, struct err *err)
{
    struct buf lines = {0};
    enum err_code code = remembered_recall_paths(folder, &lines, err);
    if (!code)
        code = parse_paths(target, buf_bytes(&lines), err);
    buf_release(&lines);
    if (!code && target->scope.count)
        announce_paths(target, daemon);
    return code ? code : check_roots(target, err);
}

static void warn_of_dropped_paths(const struct sync_target *target, const struct daemon *daemon)
{
    struct sync_target before = {.directory = target->directory};
    bool is_known = peek_paths(&before, daemon->data->route);
    for (size_t i = 0; is_known && i < before.scope.count; i++) {
        const char *path = before.scope.paths[i].path;
        if (scope_contains(&target->scope, path))
            continue;
        char *line =
            mem_xformat("warning: \"%s\" is no longer a PATH; its files stay as they are", path);
        daemon_announce(daemon, line);
        free(line);
    }
    scope_release(&before.scope);
}

enum err_code sync_target_prepare(struct sync_target *target, const struct datadir *folder,
                                  const struct daemon *daemon, struct err *err)
{
    struct buf lines = {0};
    if (!target->has_given_paths)
        return recall_paths(target, folder, daemon, err);
    warn_of_dropped_paths(target, daemon);
    sync_target_format_paths(target, "\n", &lines);
    if (lines.size)
        buf_append_u8(&lines, '\n');
    enum err_code code = remembered_store_paths(folder, buf_bytes(&lines), err);
    buf_release(&lines);
    return code;
}

enum err_code sync_target_redirect(struct sync_target *target, const char *data_path,
                                   struct err *err)
{
    bool recalls = !target->has_given_paths && datadir_is_of_client(target->data_path);
    if (recalls && !peek_paths(target, target->data_path))
        return err_set(err, ERR_INVALID, "cannot read the PATHs that \"%s\" remembers: give them",
                       target->data_path);
    enum err_code code = recalls ? check_roots(target, err) : ERR_OK;
    if (recalls && target->scope.count)
        announce_paths(target, &(struct daemon){.foreground = true, .ready_fd = -1});
    target->has_given_paths = true;
    free(target->data_path);
    target->data_path = mem_xstrdup(data_path);
    return code;
}

void sync_target_release(struct sync_target *target)
{
    free(target->directory);
    free(target->data_path);
    scope_release(&target->scope);
}
