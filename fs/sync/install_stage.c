#include "fs/sync/install_stage.h"

#include <errno.h>

#include "fs/sync/flusher.h"
#include "fs/sync/install_peers.h"
#include "proto/base/libc.h"

struct staged_names install_staged_names(const struct install_plan *plan,
                                         const struct install_step *step)
{
    struct staged_names names;
    size_t index = (size_t)(step - plan->steps);
    snprintf(names.new, sizeof names.new, FILE_RESERVED_PREFIX "-new-%zu", index);
    snprintf(names.old, sizeof names.old, FILE_RESERVED_PREFIX "-old-%zu", index);
    return names;
}

/* One entry that is being written. */
struct staged {
    struct installer *installer;
    const struct install_step *step;
    struct flusher *flusher;
    int folder;
    const char *name;
};

static enum err_code check_write(const struct staged *staged, int error, struct err *err)
{
    return target_error(&staged->installer->target, error, "write", staged->step->path, err);
}

/* Gives a staged file or folder its label, ACL, owner and mode, notes its identity for the
 * manifest, and has it flushed. */
static int finish_file(const struct staged *staged, int fd)
{
    const struct install_step *step = staged->step;
    int old_fd, error = 0;
    if (step->found.version.kind == TARGET_REGULAR && step->wanted.kind == TARGET_REGULAR) {
        error = target_open_file(&staged->installer->target, step->path, O_RDONLY, &old_fd);
        if (error)
            return error;
        error = attributes_copy_label(fd, old_fd);
        close(old_fd);
    }
    /* Without an identity, the access is not known. */
    if (!error && step->access.identity && !step->access.is_folder)
        error = attributes_set_acl(fd, buf_bytes(&step->access.acl));
    if (!error)
        error = attributes_set(fd, step->owner, step->wanted.mode, &step->record->ignores_mode);
    if (!error)
        error = attributes_read(fd, &step->record->intent->access);
    return error ? error : flusher_add(staged->flusher, fd);
}

static enum err_code stage_file(const struct staged *staged, struct err *err)
{
    const struct installer_options *options = &staged->installer->options;
    int fd = openat(staged->folder, staged->name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return check_write(staged, errno, err);
    peers_tag(staged->installer, staged->step, fd);
    enum err_code code = objects_copy(options->objects, staged->step->entry, fd, err);
    if (code)
        code = err_wrap(err, code, "cannot install into \"%s\"", options->directory);
    else
        code = check_write(staged, finish_file(staged, fd), err);
    /* NFS reports a full disk here. */
    if (close(fd) != 0 && !code)
        code = check_write(staged, errno, err);
    return code;
}

static int stage_folder(const struct staged *staged)
{
    if (mkdirat(staged->folder, staged->name, 0700) != 0)
        return errno;
    int fd = openat(staged->folder, staged->name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return errno;
    int error = finish_file(staged, fd);
    close(fd);
    return error;
}

static int stage_link(const struct staged *staged, struct buf *text)
{
    if (!text->size || memchr(text->data, '\0', text->size))
        return EINVAL;
    buf_append_u8(text, '\0');
    if (symlinkat((const char *)text->data, staged->folder, staged->name) != 0)
        return errno;
    int error = attributes_set_link(staged->folder, staged->name, staged->step->owner,
                                    &staged->step->record->intent->access);
    return error ? error : flusher_add_folder(staged->flusher, staged->folder, ".");
}

static int reserve_space(const struct staged *staged, struct buf *content)
{
    int fd, error = target_open_file(&staged->installer->target, staged->step->path, O_WRONLY, &fd);
    if (error)
        return error;
    if (content->size && fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, (off_t)content->size) != 0)
        error = errno == EOPNOTSUPP ? 0 : errno;
    close(fd);
    return error;
}

/* Reading the content also verifies it. */
static enum err_code with_content(const struct staged *staged,
                                  int (*use)(const struct staged *staged, struct buf *content),
                                  struct err *err)
{
    struct buf content = {0};
    enum err_code code =
        objects_read(staged->installer->options.objects, staged->step->entry, &content, err);
    if (!code)
        code = check_write(staged, use(staged, &content), err);
    buf_release(&content);
    return code;
}

static enum err_code stage_step(struct staged *staged, struct err *err)
{
    const struct install_step *step = staged->step;
    if (!install_step_is_change(step) || !step->entry || step->action == INSTALL_ADJUST)
        return ERR_OK;
    if (step->action == INSTALL_OVERWRITE) /* a mount point, which gets no staged copy */
        return with_content(staged, reserve_space, err);
    int error = target_hidden(&staged->installer->target, step->base, &staged->folder);
    if (error)
        return check_write(staged, error, err);
    switch (step->entry->kind) {
    case FILE_FOLDER:
        return check_write(staged, stage_folder(staged), err);
    case FILE_LINK:
        return with_content(staged, stage_link, err);
    default:
        return stage_file(staged, err);
    }
}

enum err_code install_stage(struct installer *installer, const struct install_plan *plan,
                            struct err *err)
{
    struct flusher flusher = {0};
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < plan->count && !code; i++) {
        struct staged_names names = install_staged_names(plan, &plan->steps[i]);
        struct staged staged = {installer, &plan->steps[i], &flusher, -1, names.new};
        code = stage_step(&staged, err);
    }
    int error = flusher_finish(&flusher);
    return code ? code : target_error(&installer->target, error, "flush", "", err);
}
