#include "fs/sync/install_commit.h"

#include <errno.h>

#include "fs/sync/flusher.h"
#include "fs/sync/install_stage.h"
#include "proto/base/file_io.h"
#include "proto/base/libc.h"

/* Functions of type int return 0 or an errno. */
struct commit {
    struct installer *installer;
    struct target *target;
    const struct install_plan *plan;
};

/* The two ends of a step's rename. */
struct ends {
    int hidden, parent;
    struct staged_names staged;
    const char *name;
};

static int open_ends(const struct commit *commit, const struct install_step *step, struct ends *ret)
{
    *ret = (struct ends){-1, -1, install_staged_names(commit->plan, step),
                         target_path_name(step->path)};
    int error = target_hidden(commit->target, step->base, &ret->hidden);
    return error ? error : target_parent(commit->target, step->path, &ret->parent);
}

/* Returns ESTALE unless path has the expected content. Updates the expected stamp. */
static int verify(struct target *target, const char *path, struct target_file *expected)
{
    struct target_file found;
    int error = target_stat(target, path, &found);
    if (error || (found.stamp && found.stamp == expected->stamp))
        return error;
    error = target_digest(target, path, &found);
    if (error || !file_version_same_content(&found.version, &expected->version))
        return error ? error : ESTALE;
    expected->stamp = found.stamp;
    return 0;
}

/* Makes a hard link to the old file in the hidden folder. With this second name, the rename does
 * not have to free the old file, and can be undone. The installation also works without the link.
 * Linking changes the ctime, and so the stamp; the file is therefore verified again here, before
 * any rename. */
static int link_old(const struct commit *commit, struct install_step *step)
{
    struct ends ends;
    int error = open_ends(commit, step, &ends);
    if (error)
        return error;
    if (linkat(ends.parent, ends.name, ends.hidden, ends.staged.old, 0) != 0 &&
        (errno == ENOSPC || errno == EDQUOT))
        return errno;
    return verify(commit->target, step->path, &step->found);
}

/* Moves a staged entry into place, or fails with EEXIST if the name is taken. It tries
 * RENAME_NOREPLACE, then a hard link, and then a check before a plain rename, as the filesystem
 * allows. Only the last way leaves a gap for a race. */
static int rename_exclusively(const struct ends *ends)
{
    struct stat about;
    if (renameat2(ends->hidden, ends->staged.new, ends->parent, ends->name, RENAME_NOREPLACE) == 0)
        return 0;
    if (errno != EINVAL && errno != ENOSYS && errno != EOPNOTSUPP && errno != EPERM)
        return errno;
    if (linkat(ends->hidden, ends->staged.new, ends->parent, ends->name, 0) == 0)
        return 0;
    if (fstatat(ends->parent, ends->name, &about, AT_SYMLINK_NOFOLLOW) == 0)
        return EEXIST;
    if (errno != ENOENT)
        return errno;
    return renameat(ends->hidden, ends->staged.new, ends->parent, ends->name) == 0 ? 0 : errno;
}

static int add(const struct commit *commit, struct install_step *step)
{
    struct ends ends;
    int error = open_ends(commit, step, &ends);
    if (!error)
        error = rename_exclusively(&ends);
    if (!error && step->wanted.kind == TARGET_FOLDER)
        target_expect_folder(commit->target, step->path, step->record->intent->access.identity);
    if (!error)
        step->record->progress = PROGRESS_DONE;
    return error;
}

static int overwrite(const struct commit *commit, const struct install_step *step, int fd)
{
    struct buf content = {0};
    installer_log(commit->installer, LOG_LEVEL_WARNING, step->path,
                  "is a mount point, and is overwritten in place; readers may see a part of it");
    int error =
        err_errno(objects_read(commit->installer->options.objects, step->entry, &content, NULL));
    if (!error)
        error = file_io_write_all(fd, buf_bytes(&content));
    if (!error && ftruncate(fd, (off_t)content.size) != 0)
        error = errno;
    buf_release(&content);
    return error;
}

static int change_in_place(const struct commit *commit, struct install_step *step)
{
    bool is_folder = step->wanted.kind == TARGET_FOLDER;
    int fd, error = verify(commit->target, step->path, &step->found);
    if (!error)
        error =
            target_open_file(commit->target, step->path, is_folder ? O_DIRECTORY : O_WRONLY, &fd);
    if (error)
        return error;
    step->record->progress = PROGRESS_UNKNOWN;
    error = attributes_verify(fd, step->identity);
    if (!error)
        error = attributes_set(fd, step->owner, step->wanted.mode, &step->record->ignores_mode);
    if (!error)
        error = attributes_read(fd, &step->record->intent->access);
    if (!error && !is_folder)
        error = overwrite(commit, step, fd);
    if (!error)
        error = flusher_add(NULL, fd);
    if (!error)
        step->record->progress = PROGRESS_DONE;
    close(fd);
    return error;
}

static int replace(const struct commit *commit, struct install_step *step)
{
    struct ends ends;
    int error = verify(commit->target, step->path, &step->found);
    if (!error)
        error = open_ends(commit, step, &ends);
    if (error)
        return error;
    if (renameat(ends.hidden, ends.staged.new, ends.parent, ends.name) != 0) {
        bool is_mounted_file = errno == EBUSY && step->wanted.kind == TARGET_REGULAR;
        return is_mounted_file ? change_in_place(commit, step) : errno;
    }
    step->record->progress = PROGRESS_DONE;
    return 0;
}

static int remove_verified(struct target *target, const char *path, struct target_file *expected)
{
    int flags = expected->version.kind == TARGET_FOLDER ? AT_REMOVEDIR : 0;
    int parent, error = verify(target, path, expected);
    if (!error)
        error = target_parent(target, path, &parent);
    if (!error && unlinkat(parent, target_path_name(path), flags) != 0)
        error = errno == ENOTEMPTY ? ESTALE : errno;
    return error;
}

/* If the path is converted, its new entry is still to come, so its change is not done yet. */
static int remove_old(const struct commit *commit, struct install_step *step)
{
    int error = remove_verified(commit->target, step->path, &step->found);
    if (!error)
        step->record->progress = step->entry ? PROGRESS_UNKNOWN : PROGRESS_DONE;
    return error;
}

static int undo_step(const struct commit *commit, const struct install_step *step)
{
    struct target_file written = {.version = step->wanted};
    struct ends ends;
    if (step->action == INSTALL_ADD)
        return remove_verified(commit->target, step->path, &written);
    int error = verify(commit->target, step->path, &written);
    if (!error)
        error = open_ends(commit, step, &ends);
    if (!error && renameat(ends.hidden, ends.staged.old, ends.parent, ends.name) != 0)
        error = errno;
    return error;
}

static void undo(const struct commit *commit, enum install_action action)
{
    for (size_t i = commit->plan->count; i > 0; i--) {
        const struct install_step *step = &commit->plan->steps[i - 1];
        if (step->action == action && step->record->progress == PROGRESS_DONE &&
            undo_step(commit, step) == 0)
            step->record->progress = PROGRESS_UNKNOWN;
    }
}

/* Each phase runs for all steps with one of its actions, before the next phase begins. After a
 * failure in a reversible phase, the additions and replacements so far are undone. */
static const struct phase {
    uint64_t actions; /* a bit for each */
    int (*run)(const struct commit *commit, struct install_step *step);
    const char *verb;
    bool children_first, is_reversible;
} phases[] = {
    {1U << INSTALL_REPLACE, link_old, "replace", .is_reversible = true},
    {1U << INSTALL_ADD, add, "create", .is_reversible = true},
    {1U << INSTALL_REPLACE, replace, "replace", .is_reversible = true},
    {1U << INSTALL_OVERWRITE | 1U << INSTALL_ADJUST, change_in_place, "change",
     .is_reversible = true},
    {1U << INSTALL_REMOVE | 1U << INSTALL_CONVERT, remove_old, "remove", .children_first = true},
    {1U << INSTALL_CONVERT | 1U << INSTALL_ADD_LATER, add, "create", .is_reversible = false},
};

static enum err_code run_phase(const struct commit *commit, const struct phase *phase,
                               struct err *err)
{
    const struct install_plan *plan = commit->plan;
    for (size_t i = 0; i < plan->count; i++) {
        struct install_step *step = &plan->steps[phase->children_first ? plan->count - 1 - i : i];
        int error = phase->actions & (1U << step->action) ? phase->run(commit, step) : 0;
        if (error)
            return target_error(commit->target, error, phase->verb, step->path, err);
    }
    return ERR_OK;
}

enum err_code install_commit(struct installer *installer, const struct install_plan *plan,
                             struct err *err)
{
    struct commit commit = {installer, &installer->target, plan};
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < ARRAY_COUNT(phases) && !code; i++) {
        code = run_phase(&commit, &phases[i], err);
        if (code && phases[i].is_reversible) {
            undo(&commit, INSTALL_REPLACE);
            undo(&commit, INSTALL_ADD);
        }
    }
    return code;
}
