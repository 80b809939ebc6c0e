#include "fs/sync/forecast.h"

#include <fcntl.h>
#include <unistd.h>

#include "fs/sync/install_plan.h"
#include "proto/base/file_io.h"

/* Tracks whether a path is private on one side, the host or the cluster, while the paths of a plan
 * are visited in order. */
struct forecast_privacy {
    bool is_top_private;
    const char *private_path; /* the outermost private path at or above the last path, or NULL */
};

/* Returns true if path, or a folder above it, is private. */
static bool follow_privacy(struct forecast_privacy *privacy, const char *path, bool is_private)
{
    if (!privacy->private_path || !file_path_is_within(path, privacy->private_path))
        privacy->private_path = is_private ? path : NULL;
    return privacy->is_top_private || privacy->private_path;
}

static bool is_private_version(const struct file_version *version)
{
    return version->kind != TARGET_ABSENT &&
           !(version->mode & (version->kind == TARGET_FOLDER ? S_IXOTH : S_IROTH));
}

static struct forecast_side describe_found(const struct install_step *step)
{
    const struct target_file *found = &step->found;
    return (struct forecast_side){.kind = found->version.kind,
                                  .mode = found->version.mode,
                                  .owner = {found->uid, found->gid}};
}

static struct forecast_side describe_wanted(struct installer *installer,
                                            const struct install_step *step)
{
    struct file_owner owner = step->owner;
    int folder;
    if (!step->entry)
        return (struct forecast_side){0};
    if (owner.uid == UID_DEFAULT)
        owner.uid = geteuid();
    if (owner.gid == GID_DEFAULT && target_folder(&installer->target, step->base, &folder) == 0)
        owner.gid = attributes_default_group(folder);
    return (struct forecast_side){
        .kind = step->wanted.kind, .mode = step->wanted.mode, .owner = owner};
}

static bool read_found(struct target *target, const struct install_step *step, struct buf *ret)
{
    int fd;
    if (step->found.version.kind == TARGET_LINK)
        return target_read_link(target, step->path, ret) == 0;
    if (step->found.version.kind != TARGET_REGULAR)
        return true;
    if (target_open_file(target, step->path, O_RDONLY, &fd) != 0)
        return false;
    /* The identity ensures that this is still the file whose mode was examined. */
    bool is_read = attributes_verify(fd, step->identity) == 0 && file_io_read_all(fd, ret) == 0;
    close(fd);
    return is_read;
}

static bool read_wanted(struct objects *objects, const struct install_step *step, struct buf *ret)
{
    return !file_version_has_content(&step->wanted) ||
           objects_read(objects, step->entry, ret, NULL) == ERR_OK;
}

static bool visit_change(struct installer *installer, const struct install_step *step,
                         bool is_private, const struct forecast_visitor *visitor)
{
    struct buf before = {0}, after = {0};
    struct forecast_change change = {
        .path = step->path,
        .before = describe_found(step),
        .after = describe_wanted(installer, step),
        .has_same_content = file_version_same_content(&step->found.version, &step->wanted)};
    bool had_content = file_version_has_content(&step->found.version);
    if (change.has_same_content || !(had_content || file_version_has_content(&step->wanted))) {
        change.hidden = NULL;
    } else if (is_private) {
        change.hidden = "private";
    } else if ((had_content && step->found.size > visitor->content_size_max) ||
               (step->entry && step->entry->size > visitor->content_size_max)) {
        change.hidden = "too large";
    } else if (read_found(&installer->target, step, &before) &&
               read_wanted(installer->options.objects, step, &after)) {
        change.before.content = buf_bytes(&before);
        change.after.content = buf_bytes(&after);
    } else {
        change.hidden = "unreadable";
    }
    bool continues = visitor->visit(visitor->context, &change);
    buf_release(&before);
    buf_release(&after);
    return continues;
}

void forecast_plan(struct installer *installer, const struct install_plan *plan,
                   const struct forecast_visitor *visitor)
{
    struct target_file root;
    bool is_root_public =
        target_stat(&installer->target, ".", &root) == 0 && !is_private_version(&root.version);
    struct forecast_privacy host = {.is_top_private = !is_root_public};
    struct forecast_privacy cluster = {.is_top_private = installer->privacy.is_prefix_private};
    const struct forecast_change creation = {.path = ".",
                                             .after = {.kind = TARGET_FOLDER,
                                                       .mode = TARGET_ROOT_MODE,
                                                       .owner = installer->target.owner}};
    bool continues = !installer->target.is_missing || visitor->visit(visitor->context, &creation);
    for (size_t i = 0; i < plan->count && continues; i++) {
        const struct install_step *step = &plan->steps[i];
        bool was_private =
            follow_privacy(&host, step->path, is_private_version(&step->found.version));
        bool will_be_private =
            follow_privacy(&cluster, step->path,
                           file_entry_is_private(step->entry) || is_private_version(&step->wanted));
        bool is_private = was_private || (will_be_private && step->entry);
        const struct forecast_change refused = {.path = step->path, .refusal = step->refusal};
        if (step->refusal)
            continues = visitor->visit(visitor->context, &refused);
        else if (install_step_is_change(step))
            continues = visit_change(installer, step, is_private, visitor);
    }
}
