/* For each entry, a *stamp* records the state of its inode after it was written. A *sweep* removes
 * the entries that differ from their stamps, and the entries without a stamp. An update then writes
 * what is missing or has changed.
 *
 * No program can set a ctime, but two kinds of modification leave the ctime as it is: a write in
 * the same tick of the filesystem's clock, and on a tmpfs a write through a mapping. Where either
 * is possible, the sweep also compares the content. So no result depends on the clock.
 *
 * A large folder is also watched, which saves the sweep before a run if nothing has modified it.
 */
#include "fs/sync/source_folder.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "fs/sync/folder_visit.h"
#include "fs/sync/work_folder.h"
#include "proto/base/hash.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/base/mount_table.h"

/* ---- watching a folder ---- */

/* Finds out in constant time that nothing in a local folder has been modified, with inotify.
 *
 * Each entry needs its own watch: a folder's watch misses writes through a hard link elsewhere.
 * After any failure, the watches are released and the folder always counts as modified.
 *
 * All functions accept NULL, which watches nothing. Blocking; one thread at a time.
 */

struct folder_watch;

#define LIMIT_PATH "/proc/sys/fs/inotify/max_user_watches"
#define LIMIT_SHARES 8 /* a client uses at most an eighth of the user's watches */
/* All events but those of readers. Closes of writers count, because a write through a mapping
 * causes only IN_CLOSE_WRITE. */
#define EVENTS (IN_ALL_EVENTS & ~(IN_ACCESS | IN_OPEN | IN_CLOSE_NOWRITE))

struct folder_watch {
    const char *folder;
    FILE *mounts; /* the mount table; poll reports POLLPRI when it changes */
    int fd;       /* -1 after a failure */
};

/* Returns how many entries a watched folder may have. The limit leaves most of the user's inotify
 * watches to other programs. */
static size_t folder_watch_count_max(void)
{
    char text[32] = "";
    int fd = open(LIMIT_PATH, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return 0;
    ssize_t size = read(fd, text, sizeof text - 1);
    close(fd);
    return size > 0 ? strtoul(text, NULL, 10) / LIMIT_SHARES : 0;
}

/* Watches the inode that is now at path, below the folder, until the inode is deleted. */
static void folder_watch_add(struct folder_watch *self, const char *path)
{
    if (!self || self->fd < 0)
        return;
    char *whole = mem_xformat("%s/%s", self->folder, path);
    if (inotify_add_watch(self->fd, whole, EVENTS | IN_DONT_FOLLOW) < 0) {
        close(self->fd);
        self->fd = -1;
    }
    free(whole);
}

/* Borrows folder, and watches it without its entries. */
static struct folder_watch *folder_watch_new(const char *folder)
{
    struct folder_watch *self = mem_xalloc(sizeof *self);
    self->folder = folder;
    self->mounts = mount_table_open(0);
    self->fd = self->mounts ? inotify_init1(IN_NONBLOCK | IN_CLOEXEC) : -1;
    folder_watch_add(self, ".");
    return self;
}

static void folder_watch_free(struct folder_watch *self)
{
    if (self && self->fd >= 0)
        close(self->fd);
    if (self && self->mounts)
        (void)fclose(self->mounts);
    free(self);
}

/* Discards the events since the last call. Returns true if something may have been modified, or
 * covered by a mount. */
static bool folder_watch_take_events(struct folder_watch *self)
{
    char events[4096];
    if (!self || self->fd < 0)
        return true;
    bool has_event =
        poll(&(struct pollfd){.fd = fileno(self->mounts), .events = POLLPRI}, 1, 0) != 0;
    while (read(self->fd, events, sizeof events) > 0)
        has_event = true;
    return has_event || errno != EAGAIN;
}

/* ---- the folder ---- */

#define OPEN_FLAGS (O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
#define FILESYSTEM_TMPFS 0x01021994
#define FILESYSTEM_RAMFS 0x858458f6
#define WATCHED_COUNT_MIN 100 /* fewer entries are not worth one of the few inotify instances */

struct stamp {
    uint64_t identity;   /* a hash of the inode's number, mode and owner; 0: the entry is missing */
    uint64_t version;    /* a hash of its size, link count and times */
    ssize_t xattrs_size; /* of the names of its extended attributes, which include ACLs */
};

enum source_state {
    SOURCE_UNKNOWN, /* anything may be at the path */
    SOURCE_ABSENT,
    SOURCE_IN_USE, /* it has not been swept since the last update */
    SOURCE_SWEPT,
};

struct source_folder {
    const char *path;
    struct objects *objects;
    enum source_state state;
    struct file_set *files;
    struct stamp root_stamp, *stamps; /* one for each entry of files */
    int64_t updated_ns;               /* the filesystem's time at the end of the last update */
    bool is_in_memory;
    struct folder_watch *watch; /* may be NULL */
};

static const struct file_entry root_entry = {.path = ".", .kind = FILE_FOLDER};

/* ---- life ---- */

struct source_folder *source_folder_new(const char *path, struct objects *objects)
{
    struct source_folder *self = mem_xalloc(sizeof *self);
    *self = (struct source_folder){.path = path, .objects = objects};
    return self;
}

/* Takes files and stamps. */
static void set_files(struct source_folder *self, struct file_set *files, struct stamp *stamps)
{
    file_set_unref(self->files);
    free(self->stamps);
    self->files = files;
    self->stamps = stamps;
}

static void stop_watching(struct source_folder *self)
{
    folder_watch_free(self->watch);
    self->watch = NULL;
}

void source_folder_free(struct source_folder *self)
{
    if (!self)
        return;
    stop_watching(self);
    set_files(self, NULL, NULL);
    free(self);
}

enum err_code source_folder_remove(struct source_folder *self, struct err *err)
{
    stop_watching(self);
    enum err_code code = work_folder_remove(self->path, err);
    set_files(self, NULL, NULL);
    self->state = code ? SOURCE_UNKNOWN : SOURCE_ABSENT;
    return code;
}

/* ---- stamps ---- */

static int64_t ctime_ns(const struct stat *status)
{
    return (int64_t)status->st_ctim.tv_sec * NS_PER_S + status->st_ctim.tv_nsec;
}

/* Never returns 0, which stands for a missing entry. */
static uint64_t identity_of(const struct stat *status)
{
    const uint64_t fields[] = {status->st_dev, status->st_ino, status->st_mode, status->st_uid,
                               status->st_gid};
    return hash_bytes(0, bytes_of(fields, sizeof fields)) | 1;
}

static uint64_t version_of(const struct stat *status)
{
    const int64_t fields[] = {status->st_size, (int64_t)status->st_nlink, status->st_mtim.tv_sec,
                              status->st_mtim.tv_nsec, ctime_ns(status)};
    return hash_bytes(0, bytes_of(fields, sizeof fields));
}

static int open_entry(int root, const struct file_entry *entry)
{
    return openat(root, entry->path, (entry->kind == FILE_LINK ? O_PATH : O_RDONLY) | OPEN_FLAGS);
}

/* A failure sets errno. */
static bool read_stamp(int root, const struct file_entry *entry, struct stamp *ret)
{
    struct stat status;
    int fd = open_entry(root, entry);
    if (fd < 0)
        return false;
    bool is_read = fstat(fd, &status) == 0;
    if (is_read)
        *ret = (struct stamp){identity_of(&status), version_of(&status), flistxattr(fd, NULL, 0)};
    close(fd);
    return is_read;
}

/* ---- sweeping ---- */

static bool has_content(int fd, const struct file_entry *entry)
{
    struct file_digest digest;
    if (entry->kind == FILE_REGULAR)
        return file_digest_read(fd, &digest) == 0 && file_digest_equal(&digest, &entry->digest);
    char target[FILE_PATH_SIZE_MAX + 1];
    ssize_t size = readlinkat(fd, "", target, sizeof target);
    digest = file_digest_of(bytes_of(target, size > 0 ? (size_t)size : 0));
    return file_digest_equal(&digest, &entry->digest);
}

struct listing {
    const struct file_set *files;
    const struct file_entry *folder;
};

static int remove_if_unknown(void *context, int parent, const char *name)
{
    const struct listing *listing = context;
    bool is_root = listing->folder == &root_entry;
    char *path = is_root ? NULL : mem_xformat("%s/%s", listing->folder->path, name);
    bool is_known = file_set_find(listing->files, path ? path : name) != NULL;
    free(path);
    return is_known ? 0 : work_folder_remove_at(parent, name);
}

/* Returns true if entry can stay. A folder first loses its unknown entries. */
static bool examine(const struct source_folder *self, int root, const struct file_entry *entry,
                    const struct stamp *stamp)
{
    struct listing listing = {self->files, entry};
    int fd = open_entry(root, entry);
    if (fd < 0)
        return false;
    bool can_stay =
        flistxattr(fd, NULL, 0) == stamp->xattrs_size &&
        (entry->kind == FILE_FOLDER ? folder_visit(fd, ".", remove_if_unknown, &listing) == 0
                                    : has_content(fd, entry));
    close(fd);
    return can_stay;
}

/* Returns true if entry can stay. Its parents have been swept. */
static bool sweep_entry(const struct source_folder *self, int root, const struct file_entry *entry,
                        struct stamp *stamp)
{
    struct stat status;
    if (fstatat(root, entry->path, &status, AT_SYMLINK_NOFOLLOW) != 0 ||
        identity_of(&status) != stamp->identity)
        return false;
    if (version_of(&status) != stamp->version) /* the run may also have set a folder's times */
        return entry->kind == FILE_FOLDER && examine(self, root, entry, stamp) &&
               utimensat(root, entry->path, NULL, AT_SYMLINK_NOFOLLOW) == 0 &&
               read_stamp(root, entry, stamp);
    bool is_recent = ctime_ns(&status) >= self->updated_ns;
    bool may_be_mapped =
        self->is_in_memory && self->state == SOURCE_IN_USE && entry->kind == FILE_REGULAR;
    return !(is_recent || may_be_mapped) || examine(self, root, entry, stamp);
}

/* Removes the entry at index, and all below it. A failure sets errno. */
static bool remove_entry(struct source_folder *self, int root, size_t index)
{
    const char *path = file_set_at(self->files, index)->path;
    CHECK(self->stamps);
    while (index < file_set_count(self->files) &&
           file_path_is_within(file_set_at(self->files, index)->path, path))
        self->stamps[index++].identity = 0;
    errno = work_folder_remove_at(root, path);
    return !errno;
}

/* Returns false if nothing of the folder can stay. */
static bool try_sweep(struct source_folder *self)
{
    int root = open(self->path, O_RDONLY | O_DIRECTORY | OPEN_FLAGS);
    if (root < 0)
        return false;
    bool is_swept = sweep_entry(self, root, &root_entry, &self->root_stamp);
    for (size_t i = 0; is_swept && i < file_set_count(self->files); i++)
        if (!sweep_entry(self, root, file_set_at(self->files, i), &self->stamps[i]))
            is_swept = remove_entry(self, root, i);
    close(root);
    return is_swept;
}

static enum err_code sweep(struct source_folder *self, struct err *err)
{
    bool has_stamps = self->state == SOURCE_IN_USE || self->state == SOURCE_SWEPT;
    if (!has_stamps || !try_sweep(self))
        return source_folder_remove(self, err);
    self->state = SOURCE_SWEPT;
    return ERR_OK;
}

enum err_code source_folder_clean(struct source_folder *self, struct err *err)
{
    return self->state == SOURCE_ABSENT || self->state == SOURCE_SWEPT ? ERR_OK : sweep(self, err);
}

/* ---- updating ---- */

static enum err_code fail_to_update(const char *path, struct err *err)
{
    return err_set_errno(err, errno, "cannot make a temporary copy of \"%s\"", path);
}

/* Overwriting is preferred to replacing, because the file keeps its place in directory listings.
 * The output of many renderers follows that order. */
static bool can_overwrite(const struct file_entry *before, const struct file_entry *after)
{
    return after && before->kind == FILE_REGULAR && after->kind == FILE_REGULAR &&
           before->mode == after->mode && (before->mode & S_IWUSR);
}

/* It truncates last, because ext4 flushes a file that was emptied and written again. */
static enum err_code overwrite(int root, const struct file_entry *entry, struct objects *objects,
                               struct err *err)
{
    int fd = openat(root, entry->path, O_WRONLY | OPEN_FLAGS);
    if (fd < 0) /* for example ETXTBSY: an earlier run has left this program running */
        return unlinkat(root, entry->path, 0) == 0
                   ? work_folder_add_with_mode(root, entry, objects, err)
                   : fail_to_update(entry->path, err);
    enum err_code code = objects_copy(objects, entry, fd, err);
    if (!code && ftruncate(fd, (off_t)entry->size) != 0)
        code = fail_to_update(entry->path, err);
    if (close(fd) != 0 && !code)
        code = fail_to_update(entry->path, err);
    return code;
}

static enum err_code remove_outdated(struct source_folder *self, int root,
                                     const struct file_set *source, struct err *err)
{
    for (struct file_set_diff diff = {.from = self->files, .to = source};
         file_set_diff_next(&diff);)
        if (diff.before && !can_overwrite(diff.before, diff.after) &&
            !remove_entry(self, root, diff.from_index - 1))
            return fail_to_update(diff.before->path, err);
    return ERR_OK;
}

/* Requires remove_outdated first, so that each entry that is still in the folder has a path of
 * source. */
static enum err_code write_changed(struct source_folder *self, int root, struct file_set *source,
                                   struct err *err)
{
    struct stamp *stamps = mem_xzalloc((file_set_count(source) + 1) * sizeof *stamps);
    size_t next = 0, count = file_set_count(self->files);
    enum err_code code = ERR_OK;
    CHECK(self->stamps || !count);
    for (size_t i = 0; !code && i < file_set_count(source); i++) {
        while (next < count && !self->stamps[next].identity)
            next++;
        const struct file_entry *entry = file_set_at(source, i);
        const struct file_entry *kept = next < count ? file_set_at(self->files, next) : NULL;
        bool exists = kept && strcmp(kept->path, entry->path) == 0;
        if (exists)
            stamps[i] = self->stamps[next++];
        if (file_entry_equal(kept, entry))
            continue;
        code = (exists ? overwrite : work_folder_add_with_mode)(root, entry, self->objects, err);
        if (!code && !read_stamp(root, entry, &stamps[i]))
            code = fail_to_update(entry->path, err);
        folder_watch_add(self->watch, entry->path);
    }
    set_files(self, file_set_ref(source), stamps);
    return code;
}

static void start_watching(struct source_folder *self)
{
    self->watch = folder_watch_new(self->path);
    for (size_t i = 0; i < file_set_count(self->files); i++)
        folder_watch_add(self->watch, file_set_at(self->files, i)->path);
}

/* Touches the root, because its new ctime is the present time of the filesystem's clock. */
static enum err_code finish_update(struct source_folder *self, int root, struct err *err)
{
    struct stat status;
    struct statfs filesystem;
    if (futimens(root, NULL) != 0 || fstat(root, &status) != 0 || fstatfs(root, &filesystem) != 0 ||
        !read_stamp(root, &root_entry, &self->root_stamp))
        return fail_to_update(".", err);
    uint32_t type = (uint32_t)filesystem.f_type;
    self->is_in_memory = type == FILESYSTEM_TMPFS || type == FILESYSTEM_RAMFS;
    self->updated_ns = ctime_ns(&status);
    self->state = SOURCE_IN_USE;
    return ERR_OK;
}

static enum err_code update(struct source_folder *self, struct file_set *source, struct err *err)
{
    int root = open(self->path, O_RDONLY | O_DIRECTORY | OPEN_FLAGS);
    if (root < 0)
        return fail_to_update(".", err);
    size_t count = file_set_count(source);
    bool is_watched = count >= WATCHED_COUNT_MIN && count <= folder_watch_count_max();
    if (!is_watched)
        stop_watching(self);
    enum err_code code = remove_outdated(self, root, source, err);
    if (!code)
        code = write_changed(self, root, source, err);
    if (!code)
        code = finish_update(self, root, err);
    if (!code && is_watched && !self->watch)
        start_watching(self);
    (void)folder_watch_take_events(self->watch); /* discards the events of this update */
    close(root);
    return code;
}

/* Even a swept folder may be modified: a cleaner of old files may have run meanwhile. */
enum err_code source_folder_prepare(struct source_folder *self, struct file_set *source,
                                    struct err *err)
{
    enum err_code code = folder_watch_take_events(self->watch) ? sweep(self, err) : ERR_OK;
    if (!code && self->state == SOURCE_ABSENT)
        code = work_folder_create(self->path, err);
    if (!code)
        code = update(self, source, err);
    if (code)
        (void)!source_folder_remove(self, NULL);
    return code;
}
