#include "mvcc/backend/value_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "mvcc/backend/values.h"
#include "proto/base/crc32c.h"
#include "proto/base/log.h"
#include "proto/base/mem.h"

/* For a larger write, the page cache takes whole free huge pages. In a virtual machine that returns
 * those to its host, that costs ten times as much as the copy. */
#define WRITE_BYTES_MAX ((size_t)256 * KIB)
#define WRITE_PARTS_MAX 256
/* The kernel begins to write each so many bytes at once. A sync then has little to wait for, and
 * delays the flushes of the log less. */
#define WRITE_BACK_BYTES ((uint64_t)MIB)

struct value_file_handle {
    struct list link;
    uint64_t number;
    int fd;
    unsigned users;
    bool is_dirty;
};

struct retired_file {
    struct list link;
    uint64_t number, epoch;
};

struct value_files {
    char *folder;
    int folder_fd;

    /* writing */
    struct value_file_handle *current; /* NULL: the next append creates one */
    uint64_t size, written_back, next_number;
    struct value_extent end; /* as opened; files up to first_number may reach beyond it */
    uint64_t first_number;
    bool is_trimmed;

    pthread_mutex_t sync_lock; /* the kernel reports a failure to one of two concurrent syncs */
    struct err sync_failure;
    _Atomic uint64_t appends, synced_appends;

    pthread_mutex_t lock; /* of the rest, and of users and is_dirty */
    struct list open;     /* most recently used first */
    size_t open_count;
    bool is_folder_dirty;
    atomic_bool has_retired;
    struct list holds, retired; /* the latter by epoch */
    uint64_t
        epoch; /* counts retirements; a hold keeps the files with a higher epoch than its own */
    _Atomic uint64_t unreadable; /* the file that was logged last */
};

/* ---- names ---- */

void value_file_name(uint64_t file, char ret[VALUE_FILE_NAME_SIZE])
{
    snprintf(ret, VALUE_FILE_NAME_SIZE, "%06" PRIu64 ".val", file);
}

uint64_t value_file_number(const char *name)
{
    char canonical[VALUE_FILE_NAME_SIZE];
    uint64_t number = strtoull(name, NULL, 10);
    value_file_name(number, canonical);
    return number < INT64_MAX && strcmp(name, canonical) == 0 ? number : 0;
}

static int by_file(const void *left, const void *right)
{
    const struct value_extent *a = left, *b = right;
    return (a->file > b->file) - (a->file < b->file);
}

static enum err_code fail_folder(const char *folder, const char *verb, struct err *err)
{
    enum err_code code = err_set_errno(err, errno, "cannot %s folder '%s'", verb, folder);
    return code == ERR_NO_SPACE ? code : ERR_IO;
}

static enum err_code fail_file(const struct value_files *files, const char *verb, uint64_t number,
                               struct err *err)
{
    enum err_code code =
        err_set_errno(err, errno, "cannot %s '%s/%06" PRIu64 ".val'", verb, files->folder, number);
    return code == ERR_NO_SPACE ? code : ERR_IO;
}

enum err_code value_files_list(const char *folder, struct value_extent **ret, size_t *ret_count,
                               struct err *err)
{
    struct buf list = {0};
    struct stat status;
    DIR *dir = opendir(folder);
    if (!dir)
        return fail_folder(folder, "open", err);
    errno = 0;
    for (const struct dirent *entry; (entry = readdir(dir)); errno = 0) {
        struct value_extent extent = {.file = value_file_number(entry->d_name)};
        if (!extent.file)
            continue;
        if (fstatat(dirfd(dir), entry->d_name, &status, 0) == 0) {
            extent.size = (uint64_t)status.st_size;
            buf_append(&list, bytes_of(&extent, sizeof extent));
        } else if (errno != ENOENT) {
            break;
        }
    }
    enum err_code code = errno ? fail_folder(folder, "read", err) : ERR_OK;
    closedir(dir);
    if (code) {
        buf_release(&list);
        return code;
    }
    *ret = (void *)list.data;
    *ret_count = list.size / sizeof **ret;
    if (*ret_count)
        qsort(*ret, *ret_count, sizeof **ret, by_file);
    return ERR_OK;
}

/* ---- descriptors; the caller has the lock ---- */

static struct value_file_handle *find_open(struct value_files *files, uint64_t number)
{
    LIST_FOR_EACH(link, &files->open) {
        struct value_file_handle *file = container_of(link, struct value_file_handle, link);
        if (file->number == number)
            return file;
    }
    return NULL;
}

static void close_file(struct value_files *files, struct value_file_handle *file)
{
    list_remove(&file->link);
    files->open_count--;
    close(file->fd);
    free(file);
}

static bool close_least_used(struct value_files *files)
{
    for (struct list *link = files->open.previous; link != &files->open; link = link->previous) {
        struct value_file_handle *file = container_of(link, struct value_file_handle, link);
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a closed file has left the list */
        if (!file->users && !file->is_dirty) {
            close_file(files, file);
            return true;
        }
    }
    return false;
}

/* NULL: see errno. */
static struct value_file_handle *open_file(struct value_files *files, uint64_t number, int flags)
{
    char name[VALUE_FILE_NAME_SIZE];
    int fd;
    value_file_name(number, name);
    while (files->open_count >= VALUE_FILES_OPEN_MAX && close_least_used(files))
        continue;
    do
        fd = openat(files->folder_fd, name, flags | O_CLOEXEC, 0600);
    while (fd < 0 && (errno == EMFILE || errno == ENFILE) && close_least_used(files));
    if (fd < 0)
        return NULL;
    struct value_file_handle *file = mem_xalloc(sizeof *file);
    *file = (struct value_file_handle){.number = number, .fd = fd};
    list_push_front(&files->open, &file->link);
    files->open_count++;
    return file;
}

/* ---- using a descriptor ---- */

/* NULL: see errno. */
static struct value_file_handle *take_file(struct value_files *files, uint64_t number, int flags)
{
    pthread_mutex_lock(&files->lock);
    struct value_file_handle *file = flags & O_CREAT ? NULL : find_open(files, number);
    if (file) {
        list_remove(&file->link);
        list_push_front(&files->open, &file->link);
    } else {
        file = open_file(files, number, flags);
    }
    int saved = errno;
    if (file)
        file->users++;
    files->is_folder_dirty |= (flags & O_CREAT) != 0;
    pthread_mutex_unlock(&files->lock);
    errno = saved;
    return file;
}

static void give_file(struct value_files *files, struct value_file_handle *file)
{
    pthread_mutex_lock(&files->lock);
    file->users--;
    pthread_mutex_unlock(&files->lock);
}

static enum err_code delete_file(struct value_files *files, uint64_t number, struct err *err)
{
    char name[VALUE_FILE_NAME_SIZE];
    pthread_mutex_lock(&files->lock);
    struct value_file_handle *file = find_open(files, number);
    if (file && !file->users)
        close_file(files, file);
    pthread_mutex_unlock(&files->lock);
    value_file_name(number, name);
    if (unlinkat(files->folder_fd, name, 0) == 0 || errno == ENOENT)
        return ERR_OK;
    return fail_file(files, "delete", number, err);
}

/* ---- life ---- */

enum err_code value_files_open(struct value_files **ret, const char *folder,
                               struct value_extent end, struct err *err)
{
    struct value_extent *list = NULL;
    size_t count = 0;
    enum err_code code = value_files_list(folder, &list, &count, err);
    if (code)
        return code;
    uint64_t last = count && list[count - 1].file > end.file ? list[count - 1].file : end.file;
    free(list);
    int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return fail_folder(folder, "open", err);
    struct value_files *files = mem_xzalloc(sizeof *files);
    files->folder = mem_xstrdup(folder);
    files->folder_fd = fd;
    files->end = end;
    files->first_number = files->next_number = last + 1;
    pthread_mutex_init(&files->sync_lock, NULL);
    pthread_mutex_init(&files->lock, NULL);
    list_init(&files->open);
    list_init(&files->holds);
    list_init(&files->retired);
    *ret = files;
    return ERR_OK;
}

void value_files_close(struct value_files *files)
{
    if (!files)
        return;
    CHECK(list_is_empty(&files->holds));
    while (value_files_can_delete(files))
        (void)!value_files_delete(files, NULL); /* the next opening's pass finds what stays */
    for (struct list *link = files->open.next, *next; link != &files->open; link = next) {
        next = link->next;
        close_file(files, container_of(link, struct value_file_handle, link));
    }
    close(files->folder_fd);
    pthread_mutex_destroy(&files->sync_lock);
    pthread_mutex_destroy(&files->lock);
    free(files->folder);
    free(files);
}

/* ---- writing ---- */

uint64_t value_files_cut(struct value_files *files)
{
    if (files->current)
        give_file(files, files->current);
    files->current = NULL;
    return files->next_number;
}

static enum err_code begin_file(struct value_files *files, struct err *err)
{
    uint64_t number = value_files_cut(files);
    files->next_number++;
    files->size = files->written_back = 0;
    files->current = take_file(files, number, O_RDWR | O_CREAT | O_EXCL);
    return files->current ? ERR_OK : fail_file(files, "create", number, err);
}

static enum err_code write_values(struct value_files *files, const struct bytes *values,
                                  size_t count, struct err *err)
{
    struct iovec parts[WRITE_PARTS_MAX];
    size_t done = 0; /* of values[0] */
    while (count) {
        size_t used = 0, left = WRITE_BYTES_MAX;
        for (; left && used < count && used < WRITE_PARTS_MAX; used++) {
            struct bytes rest = bytes_skip(values[used], used ? 0 : done);
            rest.size = rest.size < left ? rest.size : left;
            parts[used] = (struct iovec){(void *)(uintptr_t)rest.data, rest.size};
            left -= rest.size;
        }
        ssize_t size = pwritev(files->current->fd, parts, (int)used, (off_t)files->size);
        if (size < 0 && errno == EINTR)
            continue;
        if (size <= 0) {
            errno = size ? errno : EIO;
            return fail_file(files, "write", files->current->number, err);
        }
        files->size += (uint64_t)size;
        for (done += (size_t)size; count && done >= values->size; count--)
            done -= values++->size;
    }
    return ERR_OK;
}

/* Without a flag that waits, the call consumes no error: the next sync reports it. */
static void begin_write_back(struct value_files *files)
{
    uint64_t end = files->size - files->size % WRITE_BACK_BYTES;
    if (end > files->written_back)
        (void)sync_file_range(files->current->fd, (off_t)files->written_back,
                              (off_t)(end - files->written_back), SYNC_FILE_RANGE_WRITE);
    files->written_back = end;
}

enum err_code value_files_append(struct value_files *files, const struct bytes *values,
                                 size_t count, struct value_pointer *ret, struct err *err)
{
    enum err_code code =
        files->current && files->size < VALUES_FILE_SIZE ? ERR_OK : begin_file(files, err);
    if (code)
        return code;
    uint64_t offset = files->size;
    for (size_t i = 0; i < count; offset += values[i++].size) {
        CHECK(values[i].size > 0 && values[i].size <= UINT32_MAX);
        ret[i] = (struct value_pointer){files->current->number, offset, (uint32_t)values[i].size,
                                        crc32c(0, values[i])};
    }
    code = write_values(files, values, count, err);
    if (code)
        return code;
    pthread_mutex_lock(&files->lock);
    files->current->is_dirty = true;
    files->appends++;
    pthread_mutex_unlock(&files->lock);
    begin_write_back(files);
    return ERR_OK;
}

/* A file with another name belongs to a copy of the store as well, which must not change. */
static enum err_code trim_last_file(struct value_files *files, struct err *err)
{
    char name[VALUE_FILE_NAME_SIZE];
    struct stat status;
    value_file_name(files->end.file, name);
    if (fstatat(files->folder_fd, name, &status, 0) != 0 || status.st_nlink != 1 ||
        (uint64_t)status.st_size <= files->end.size)
        return ERR_OK;
    int fd = openat(files->folder_fd, name, O_WRONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? ERR_OK : fail_file(files, "open", files->end.file, err);
    enum err_code code = ftruncate(fd, (off_t)files->end.size) == 0
                             ? ERR_OK
                             : fail_file(files, "truncate", files->end.file, err);
    close(fd);
    return code;
}

enum err_code value_files_trim(struct value_files *files, struct err *err)
{
    struct value_extent *list = NULL;
    size_t count = 0;
    if (files->is_trimmed)
        return ERR_OK;
    enum err_code code = value_files_list(files->folder, &list, &count, err);
    for (size_t i = 0; !code && i < count; i++)
        if (list[i].file > files->end.file && list[i].file < files->first_number)
            code = delete_file(files, list[i].file, err);
    free(list);
    if (!code)
        code = trim_last_file(files, err);
    files->is_trimmed = !code;
    return code;
}

/* ---- syncing ---- */

bool value_files_are_synced(const struct value_files *files)
{
    return files->synced_appends == files->appends;
}

/* Takes the lowest dirty file above a number, and marks it as clean. */
static struct value_file_handle *take_dirty_file(struct value_files *files, uint64_t after)
{
    struct value_file_handle *lowest = NULL;
    pthread_mutex_lock(&files->lock);
    LIST_FOR_EACH(link, &files->open) {
        struct value_file_handle *file = container_of(link, struct value_file_handle, link);
        if (file->is_dirty && file->number > after && (!lowest || file->number < lowest->number))
            lowest = file;
    }
    if (lowest) {
        lowest->is_dirty = false;
        lowest->users++;
    }
    pthread_mutex_unlock(&files->lock);
    return lowest;
}

static enum err_code sync_all(struct value_files *files, struct err *err)
{
    enum err_code code = ERR_OK;
    uint64_t appends = files->appends, after = 0;
    for (struct value_file_handle *file; !code && (file = take_dirty_file(files, after));) {
        after = file->number;
        if (fdatasync(file->fd) != 0)
            code = fail_file(files, "sync", file->number, err);
        give_file(files, file);
    }
    pthread_mutex_lock(&files->lock);
    bool is_folder_dirty = files->is_folder_dirty;
    files->is_folder_dirty = false;
    pthread_mutex_unlock(&files->lock);
    if (!code && is_folder_dirty && fsync(files->folder_fd) != 0)
        code = fail_folder(files->folder, "sync", err);
    if (!code)
        files->synced_appends = appends;
    return code;
}

enum err_code value_files_sync(struct value_files *files, struct err *err)
{
    struct err *failure = &files->sync_failure;
    pthread_mutex_lock(&files->sync_lock);
    if (!failure->code && !value_files_are_synced(files))
        failure->code = sync_all(files, failure);
    enum err_code code = failure->code;
    if (code && err)
        *err = *failure;
    pthread_mutex_unlock(&files->sync_lock);
    return code;
}

/* ---- reading ---- */

static enum err_code fail_damaged(struct value_files *files, const struct value_pointer *pointer,
                                  const char *why, struct err *err)
{
    return err_set_path(err, ERR_CORRUPT,
                        "the value at byte %" PRIu64 " of '%s/%06" PRIu64 ".val' is damaged: %s",
                        pointer->offset, files->folder, pointer->file, why);
}

/* Logs the same line as table_fault.c: readers only pass the error on. */
static enum err_code fail_unreadable(struct value_files *files, const struct value_pointer *pointer,
                                     struct err *err)
{
    struct err line;
    err_set_path(&line, ERR_CORRUPT,
                 "the disk cannot read a part of \"%s/%06" PRIu64
                 ".val\"; the rest is still readable; check the disk",
                 files->folder, pointer->file);
    if (atomic_exchange(&files->unreadable, pointer->file) != pointer->file)
        log_write(LOG_LEVEL_WARNING, false, line.text);
    return fail_damaged(files, pointer, "the disk cannot read it", err);
}

static enum err_code read_value(struct value_files *files, int fd,
                                const struct value_pointer *pointer, uint8_t *to, struct err *err)
{
    for (size_t done = 0; done < pointer->size;) {
        ssize_t size = pread(fd, to + done, pointer->size - done, (off_t)(pointer->offset + done));
        if (size > 0)
            done += (size_t)size;
        else if (size == 0)
            return fail_damaged(files, pointer, "the file is too short", err);
        else if (errno == EIO || errno == EBADMSG)
            return fail_unreadable(files, pointer, err);
        else if (errno != EINTR)
            return fail_file(files, "read", pointer->file, err);
    }
    if (crc32c(0, bytes_of(to, pointer->size)) != pointer->crc)
        return fail_damaged(files, pointer, "its checksum is wrong", err);
    return ERR_OK;
}

enum err_code value_files_read(struct value_files *files, const struct value_pointer *pointer,
                               uint8_t *to, struct err *err)
{
    struct value_file_handle *file = take_file(files, pointer->file, O_RDONLY);
    if (!file)
        return errno == ENOENT ? fail_damaged(files, pointer, "the file is missing", err)
                               : fail_file(files, "open", pointer->file, err);
    enum err_code code = read_value(files, file->fd, pointer, to, err);
    give_file(files, file);
    return code;
}

bool value_run_add(struct value_run *run, const struct value_pointer *pointer, uint8_t *to)
{
    if (run->count) {
        const struct value_pointer *last = &run->pointers[run->count - 1];
        bool follows = pointer->file == last->file && pointer->offset == last->offset + last->size;
        if (!follows || run->count == VALUE_RUN_COUNT_MAX)
            return false;
    }
    run->pointers[run->count] = *pointer;
    run->places[run->count++] = to;
    return true;
}

bool value_files_read_run(struct value_files *files, struct value_run *run)
{
    struct iovec parts[VALUE_RUN_COUNT_MAX];
    const struct value_pointer *pointers = run->pointers;
    size_t count = run->count, size = 0;
    if (!count)
        return true;
    run->count = 0;
    for (size_t i = 0; i < count; i++) {
        parts[i] = (struct iovec){run->places[i], pointers[i].size};
        size += pointers[i].size;
    }
    struct value_file_handle *file = take_file(files, pointers[0].file, O_RDONLY);
    if (!file)
        return false;
    bool is_intact =
        preadv(file->fd, parts, (int)count, (off_t)pointers[0].offset) == (ssize_t)size;
    give_file(files, file);
    for (size_t i = 0; is_intact && i < count; i++)
        is_intact = crc32c(0, bytes_of(run->places[i], pointers[i].size)) == pointers[i].crc;
    return is_intact;
}

/* ---- deleting ---- */

void value_files_hold(struct value_files *files, struct value_hold *hold,
                      const struct value_hold *like)
{
    pthread_mutex_lock(&files->lock);
    hold->epoch = like ? like->epoch : files->epoch;
    list_push_back(&files->holds, &hold->link);
    pthread_mutex_unlock(&files->lock);
}

void value_files_release(struct value_files *files, struct value_hold *hold)
{
    pthread_mutex_lock(&files->lock);
    list_remove(&hold->link);
    pthread_mutex_unlock(&files->lock);
}

void value_files_retire(struct value_files *files, uint64_t file)
{
    bool is_retired = false;
    pthread_mutex_lock(&files->lock);
    LIST_FOR_EACH(link, &files->retired)
        is_retired |= container_of(link, struct retired_file, link)->number == file;
    if (!is_retired) {
        struct retired_file *retired = mem_xalloc(sizeof *retired);
        *retired = (struct retired_file){.number = file, .epoch = ++files->epoch};
        list_push_back(&files->retired, &retired->link);
        files->has_retired = true;
    }
    pthread_mutex_unlock(&files->lock);
}

/* The caller has the lock. */
static struct retired_file *find_deletable(struct value_files *files)
{
    if (list_is_empty(&files->retired))
        return NULL;
    struct retired_file *oldest = container_of(files->retired.next, struct retired_file, link);
    LIST_FOR_EACH(link, &files->holds)
        if (container_of(link, struct value_hold, link)->epoch < oldest->epoch)
            return NULL;
    return oldest;
}

bool value_files_has_retired(const struct value_files *files)
{
    return files->has_retired;
}

bool value_files_can_delete(struct value_files *files)
{
    if (!files->has_retired)
        return false;
    pthread_mutex_lock(&files->lock);
    bool can_delete = find_deletable(files) != NULL;
    pthread_mutex_unlock(&files->lock);
    return can_delete;
}

enum err_code value_files_delete(struct value_files *files, struct err *err)
{
    enum err_code code = ERR_OK;
    while (!code) {
        pthread_mutex_lock(&files->lock);
        struct retired_file *retired = find_deletable(files);
        if (retired)
            list_remove(&retired->link);
        files->has_retired = !list_is_empty(&files->retired);
        pthread_mutex_unlock(&files->lock);
        if (!retired)
            break;
        code = delete_file(files, retired->number, err);
        free(retired);
    }
    return code;
}
