#include "fs/sync/work_folder.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "fs/sync/folder_visit.h"
#include "proto/base/link_target.h"
#include "proto/base/mem.h"

#define OPEN_FLAGS (O_NOFOLLOW | O_CLOEXEC)
#define MODE_BITS 0777

/* ---- removing ---- */

/* Returns 0 or an errno. A mount point that a command has left is busy, and so is not entered. */
static int remove_tree(void *context, int parent, const char *name)
{
    if (unlinkat(parent, name, 0) == 0 || errno == ENOENT)
        return 0;
    if (errno == EISDIR && unlinkat(parent, name, AT_REMOVEDIR) == 0)
        return 0;
    if (errno != ENOTEMPTY && errno != EEXIST)
        return errno;
    /* The command may have left a folder that this user cannot list or change. */
    (void)!fchmodat(parent, name, S_IRWXU, 0);
    int error = folder_visit(parent, name, remove_tree, context);
    return error || unlinkat(parent, name, AT_REMOVEDIR) == 0 ? error : errno;
}

int work_folder_remove_at(int parent, const char *name)
{
    return remove_tree(NULL, parent, name);
}

enum err_code work_folder_remove(const char *path, struct err *err)
{
    int error = remove_tree(NULL, AT_FDCWD, path);
    return error ? err_set_errno(err, error, "cannot remove \"%s\"", path) : ERR_OK;
}

/* ---- writing ---- */

static enum err_code fail_to_write(const char *path, struct err *err)
{
    return err_set_errno(err, errno, "cannot make a temporary copy of \"%s\"", path);
}

static enum err_code add_link(int root, const struct file_entry *entry, struct objects *objects,
                              struct err *err)
{
    struct buf target = {0};
    enum err_code code = objects_read(objects, entry, &target, err);
    buf_append_u8(&target, '\0');
    if (!code && symlinkat((const char *)target.data, root, entry->path) != 0)
        code = fail_to_write(entry->path, err);
    buf_release(&target);
    return code;
}

enum err_code work_folder_add(int root, const struct file_entry *entry, struct objects *objects,
                              struct err *err)
{
    CHECK(file_path_is_valid(bytes_of_text(entry->path)));
    if (entry->kind == FILE_LINK)
        return add_link(root, entry, objects, err);
    if (entry->kind == FILE_FOLDER)
        return mkdirat(root, entry->path, S_IRWXU) == 0 ? ERR_OK : fail_to_write(entry->path, err);
    int fd = openat(root, entry->path, O_WRONLY | O_CREAT | O_EXCL | OPEN_FLAGS, S_IRUSR | S_IWUSR);
    if (fd < 0)
        return fail_to_write(entry->path, err);
    enum err_code code = objects_copy(objects, entry, fd, err);
    if (close(fd) != 0 && !code)
        code = fail_to_write(entry->path, err);
    return code;
}

enum err_code work_folder_add_with_mode(int root, const struct file_entry *entry,
                                        struct objects *objects, struct err *err)
{
    mode_t mode = entry->mode | (entry->kind == FILE_FOLDER ? S_IRWXU : S_IRUSR);
    enum err_code code = work_folder_add(root, entry, objects, err);
    if (!code && entry->kind != FILE_LINK && fchmodat(root, entry->path, mode, 0) != 0)
        code = fail_to_write(entry->path, err);
    return code;
}

enum err_code work_folder_create(const char *path, struct err *err)
{
    enum err_code code = work_folder_remove(path, err);
    if (code)
        return code;
    int root = mkdir(path, S_IRWXU) == 0 ? open(path, O_RDONLY | O_DIRECTORY | OPEN_FLAGS) : -1;
    if (root < 0)
        return err_set_errno(err, errno, "cannot create \"%s\"", path);
    (void)fremovexattr(root, "system.posix_acl_default"); /* it would override the umask */
    close(root);
    return ERR_OK;
}

/* ---- a renderer's input ---- */

struct input {
    const struct file_set *files;
    struct objects *objects;
    enum err_code code;
    struct err *err;
};

/* The callback of link_reader: returns the target of the link at path, or NULL if there is no link.
 * An error is left in input->code. */
static char *read_target(void *context, const char *path)
{
    struct input *input = context;
    const struct file_entry *entry = file_set_find(input->files, path);
    if (input->code || !entry || entry->kind != FILE_LINK)
        return NULL;
    struct buf target = {0};
    input->code = objects_read(input->objects, entry, &target, input->err);
    char *text = input->code ? NULL : bytes_to_text(buf_bytes(&target));
    buf_release(&target);
    return text;
}

enum err_code work_folder_validate_links(const struct file_set *source, struct objects *objects,
                                         struct err *err)
{
    struct input input = {.files = source, .objects = objects, .err = err};
    const struct link_reader reader = {read_target, &input};
    for (size_t i = 0; i < file_set_count(source); i++) {
        const struct file_entry *entry = file_set_at(source, i);
        bool leads_out = entry->kind == FILE_LINK && link_target_is_outside(reader, entry->path);
        if (input.code)
            return input.code;
        if (leads_out)
            return err_set(err, ERR_INVALID,
                           "the link \"%s\" leads out of the published folder: remove it, and let "
                           "--render create it",
                           entry->path);
    }
    return ERR_OK;
}

bool work_folder_is_private(const struct file_set *source)
{
    for (size_t i = 0; i < file_set_count(source); i++)
        if (file_entry_is_private(file_set_at(source, i)) &&
            !file_entry_is_rules(file_set_at(source, i)))
            return true;
    return false;
}

/* ---- reading ---- */

struct output {
    struct objects *objects;
    struct file_edits edits;
    size_t file_count; /* with links, without folders */
    struct err *err;
};

static enum err_code read_folder(struct output *output, int parent, const char *name,
                                 const char *path);

static enum err_code fail_to_read(const struct output *output, const char *path)
{
    return err_set_errno(output->err, errno, "cannot read \"$CONCORDFS_CANDIDATE/%s\"", path);
}

static enum err_code read_file(struct output *output, int parent, const char *name,
                               struct file_entry *entry)
{
    /* O_NONBLOCK keeps the open from hanging if the file has been replaced by a FIFO. */
    int fd = openat(parent, name, O_RDONLY | O_NONBLOCK | OPEN_FLAGS);
    if (fd < 0)
        return fail_to_read(output, entry->path);
    enum err_code code = objects_add_file(output->objects, fd, entry, output->err);
    close(fd);
    return code;
}

static enum err_code read_link(struct output *output, int parent, const char *name,
                               struct file_entry *entry)
{
    char *target = mem_xalloc(FILE_PATH_SIZE_MAX);
    ssize_t size = readlinkat(parent, name, target, FILE_PATH_SIZE_MAX);
    enum err_code code =
        size < 0 ? fail_to_read(output, entry->path)
                 : objects_add(output->objects, bytes_of(target, (size_t)size), entry, output->err);
    free(target);
    return code;
}

static enum err_code read_entry(struct output *output, int parent, const char *name,
                                const char *path)
{
    struct stat status;
    if (!file_path_is_valid(bytes_of_text(path)))
        return err_set(output->err, ERR_INVALID,
                       "--render wrote a path that is reserved or too long: \"%s\"", path);
    if (fstatat(parent, name, &status, AT_SYMLINK_NOFOLLOW) != 0)
        return fail_to_read(output, path);
    struct file_entry entry = {.path = path, .mode = status.st_mode & MODE_BITS};
    enum err_code code;
    switch (status.st_mode & S_IFMT) {
    case S_IFREG:
        entry.kind = FILE_REGULAR;
        code = read_file(output, parent, name, &entry);
        break;
    case S_IFLNK:
        entry.kind = FILE_LINK;
        code = read_link(output, parent, name, &entry);
        break;
    case S_IFDIR:
        entry.kind = FILE_FOLDER;
        code = read_folder(output, parent, name, path);
        break;
    default:
        return err_set(output->err, ERR_INVALID,
                       "--render wrote \"%s\", which is not a file, folder or link", path);
    }
    if (code)
        return code;
    file_edits_put(&output->edits, &entry);
    output->file_count += entry.kind != FILE_FOLDER;
    return ERR_OK;
}

struct output_folder {
    struct output *output;
    const char *path; /* in the set; empty for the root */
    enum err_code code;
};

/* ECANCELED only ends the visit. The real error is in folder->code. */
static int visit_entry(void *context, int parent, const char *name)
{
    struct output_folder *folder = context;
    char *path = mem_xformat("%s%s%s", folder->path, folder->path[0] ? "/" : "", name);
    folder->code = read_entry(folder->output, parent, name, path);
    free(path);
    return folder->code ? ECANCELED : 0;
}

static enum err_code read_folder(struct output *output, int parent, const char *name,
                                 const char *path)
{
    struct output_folder folder = {output, path, ERR_OK};
    errno = folder_visit(parent, name, visit_entry, &folder);
    return errno && !folder.code ? fail_to_read(output, path) : folder.code;
}

enum err_code work_folder_read(const char *path, struct objects *objects, struct file_set **ret,
                               struct err *err)
{
    struct output output = {.objects = objects, .err = err};
    enum err_code code = read_folder(&output, AT_FDCWD, path, "");
    if (!code && !output.file_count)
        code = err_set(err, ERR_INVALID, "--render wrote no file into $CONCORDFS_CANDIDATE");
    if (!code)
        return file_set_edit(NULL, &output.edits, ret, err);
    file_edits_release(&output.edits);
    return code;
}
