#include "fs/sync/install_strays.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "fs/sync/folder_visit.h"
#include "proto/base/hash.h"

/* The space that copies leave free on the data disk. */
#define SPARE_BYTES_MAX ((uint64_t)256 << 20)

struct search {
    struct installer *installer;
    bool uses_manifest; /* the manifest says what is published, instead of files */
    const struct file_set *files;
    struct stat data_folder;
    uint64_t space; /* for further copies */
    struct buf *paths;
    size_t count;
};

/* ---- paths that were met; their hashes are enough ---- */

static bool was_met(const struct installer *installer, const char *path)
{
    return hash_table_find(&installer->met_strays, hash_bytes(0, bytes_of_text(path))) != NULL;
}

static void note_met(struct installer *installer, const char *path)
{
    if (!was_met(installer, path))
        hash_table_insert(&installer->met_strays, mem_xzalloc(sizeof(struct hash_link)),
                          hash_bytes(0, bytes_of_text(path)));
}

void strays_note_removed(struct installer *installer, const struct install_plan *plan)
{
    for (size_t i = 0; i < plan->count; i++)
        if (plan->steps[i].is_stray)
            note_met(installer, plan->steps[i].path);
}

void strays_forget(struct installer *installer)
{
    HASH_TABLE_FOR_EACH(link, &installer->met_strays)
        free(link);
    hash_table_release(&installer->met_strays);
}

/* ---- the search ---- */

bool strays_cover(const struct installer *installer, const char *path)
{
    if (!installer->options.deletes_strays)
        return false;
    char *parent = bytes_to_text(target_path_parent(bytes_of_text(path)));
    bool is_covered = scope_contains(installer->options.scope, parent);
    free(parent);
    return is_covered;
}

/* Returns true for names that installers and filesystems use themselves. NFS and FUSE give the
 * names ".nfs0*" and ".fuse_hidden*" to removed files that are still open. */
static bool is_internal(const char *path)
{
    struct bytes name = bytes_of_text(target_path_name(path));
    return !file_path_is_valid(bytes_of_text(path)) ||
           bytes_equal(name, BYTES_LITERAL("lost+found")) ||
           bytes_starts_with(name, BYTES_LITERAL(".nfs0")) ||
           bytes_starts_with(name, BYTES_LITERAL(".fuse_hidden"));
}

/* Returns true if found is a mount point or the data folder. Older kernels do not report mount
 * points, so devices are compared too. The data folder is recognised by its inode, because its
 * volume can be mounted in two places. */
static bool is_boundary(const struct search *search, const struct target_file *folder,
                        const struct target_file *found)
{
    bool is_data =
        found->device == search->data_folder.st_dev && found->inode == search->data_folder.st_ino;
    return found->is_mount_point ||
           (found->version.kind == TARGET_FOLDER && (is_data || found->device != folder->device));
}

static bool can_remove(struct installer *installer, const char *path,
                       const struct target_file *folder, const struct target_file *found)
{
    struct stat about;
    int parent;
    if (found->version.kind == TARGET_SPECIAL || found->is_immutable || folder->is_immutable ||
        target_parent(&installer->target, path, &parent) != 0 || fstat(parent, &about) != 0)
        return false;
    if (installer->privileges.overrides_modes)
        return true;
    bool is_protected =
        about.st_mode & S_ISVTX && found->uid != geteuid() && folder->uid != geteuid();
    return !is_protected && faccessat(parent, ".", W_OK, AT_EACCESS) == 0 &&
           (found->version.kind == TARGET_LINK ||
            faccessat(parent, target_path_name(path), R_OK, AT_EACCESS) == 0);
}

static bool search_folder(struct search *search, const char *path,
                          const struct target_file *folder);

/* These two return true if nothing will be left at or in path. */
static bool search_path(struct search *search, const char *path, const struct target_file *folder)
{
    struct installer *installer = search->installer;
    const struct manifest_record *record = sync_manifest_find(&installer->manifest, path);
    bool is_recorded = record && record->ownership != OWNERSHIP_NONE;
    bool is_published =
        search->uses_manifest ? is_recorded : file_set_find(search->files, path) != NULL;
    bool is_intact_file =
        is_recorded && file_version_has_content(&record->installed) && !record->needs_repair;
    bool is_spared = (record && !is_recorded && record->tolerated) || is_internal(path) ||
                     scope_names(&installer->spared, path);
    struct target_file found;
    if ((is_published && is_intact_file) || is_spared ||
        target_stat(&installer->target, path, &found) != 0 || is_boundary(search, folder, &found))
        return false;
    if (found.version.kind == TARGET_ABSENT)
        return !is_published;
    bool is_emptied = found.version.kind != TARGET_FOLDER || search_folder(search, path, &found);
    if (is_published)
        return false;
    /* The size of the copy that precedes the removal. An intact installed file needs none. */
    uint64_t size = found.version.kind == TARGET_REGULAR && !is_intact_file ? found.size : 0;
    if (size > search->space || !can_remove(installer, path, folder, &found)) {
        if (!was_met(installer, path))
            installer_log(
                installer, LOG_LEVEL_WARNING, path,
                size > search->space
                    ? "is not published, but stays: the data folder has no space for its copy"
                    : "is not published, but stays: --delete cannot copy or remove it");
        note_met(installer, path);
        return false;
    }
    search->space -= size;
    if (is_emptied && search->paths)
        installer_append_path(search->paths, path);
    search->count += is_emptied && !was_met(installer, path);
    return is_emptied;
}

static int add_name(void *context, int folder, const char *name)
{
    (void)folder;
    installer_append_path(context, name);
    return 0;
}

/* Reads all names before it descends, so that the number of open descriptors does not grow with the
 * depth of the tree. */
static bool search_folder(struct search *search, const char *path, const struct target_file *folder)
{
    struct buf names = {0};
    int fd;
    bool is_emptied = target_folder(&search->installer->target, bytes_of_text(path), &fd) == 0 &&
                      folder_visit(fd, ".", add_name, &names) == 0;
    for (const char *name = NULL; (name = installer_next_path(&names, name)) != NULL;) {
        char *below = mem_xformat("%s%s%s", path, path[0] ? "/" : "", name);
        is_emptied &= search_path(search, below, folder);
        free(below);
    }
    buf_release(&names);
    return is_emptied;
}

static void search_root(struct search *search, const char *path)
{
    struct target_file root;
    if (target_stat(&search->installer->target, path[0] ? path : ".", &root) == 0)
        (void)search_folder(search, path, &root);
}

static uint64_t measure_space(const char *data_path)
{
    struct statvfs disk;
    if (statvfs(data_path, &disk) != 0 || !disk.f_blocks)
        return UINT64_MAX;
    uint64_t available = (uint64_t)disk.f_bavail * disk.f_frsize,
             half = (uint64_t)disk.f_blocks * disk.f_frsize / 2;
    uint64_t spare = half < SPARE_BYTES_MAX ? half : SPARE_BYTES_MAX;
    return available > spare ? available - spare : 0;
}

static void search_scope(struct search *search)
{
    const struct installer_options *options = &search->installer->options;
    bool has_files = search->installer->manifest.owned_files || file_set_count(search->files);
    if (!options->deletes_strays || !has_files)
        return;
    char *data_folder = mem_xformat("%s/..", options->data_path);
    bool knows_data = stat(data_folder, &search->data_folder) == 0;
    free(data_folder);
    search->space = measure_space(options->data_path);
    if (knows_data && !options->scope->count)
        search_root(search, "");
    for (size_t i = 0; knows_data && i < options->scope->count; i++)
        if (options->scope->paths[i].is_folder)
            search_root(search, options->scope->paths[i].path);
}

void strays_list(struct installer *installer, const struct file_set *files, struct buf *ret)
{
    search_scope(&(struct search){.installer = installer, .files = files, .paths = ret});
}

size_t strays_count(struct installer *installer)
{
    struct search search = {.installer = installer, .uses_manifest = true};
    search_scope(&search);
    return search.count;
}
