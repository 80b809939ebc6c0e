#include "fs/open/conflict_store.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "proto/base/file_io.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/base/wire.h"

#define MAGIC "cfslost1"
#define MAGIC_LOST "cfsgone1"
#define START_SIZE 16 /* magic, size and sum of the head */
#define HEAD_SIZE_MAX (KEY_SIZE_MAX + 4096)
#define NEW_PREFIX ".new-"

enum {
    FIELD_NUMBER = 1,
    FIELD_KEY,
    FIELD_UID,
    FIELD_GID,
    FIELD_MODE,
    FIELD_TIME,
    FIELD_BASE,
    FIELD_UNSETTLED,
    FIELD_REASON,
    FIELD_SIZE,
    FIELD_SUM,
};

void conflict_record_release(struct conflict_record *record)
{
    buf_release(&record->bytes);
    *record = (struct conflict_record){0};
}

static enum err_code fail(struct err *err, const char *what, const char *folder, const char *name)
{
    int error = errno;
    enum err_code code = err_set_errno(err, error, "cannot %s \"%s/%s\"", what, folder, name);
    if (error != EACCES && error != EPERM)
        return code;
    if (err)
        err->code = ERR_DENIED;
    return ERR_DENIED;
}

/* ---- the head ---- */

static void encode(const struct conflict_record *record, struct bytes content, struct buf *ret)
{
    CHECK(!record->is_lost || content.size == 0);
    struct buf head = {0};
    wire_put_u64(&head, FIELD_NUMBER, record->number);
    wire_put_bytes(&head, FIELD_KEY, record->key);
    wire_put_u64(&head, FIELD_UID, record->uid);
    wire_put_u64(&head, FIELD_GID, record->gid);
    wire_put_u64(&head, FIELD_MODE, record->mode);
    wire_put_u64(&head, FIELD_TIME, (uint64_t)record->time);
    wire_put_u64(&head, FIELD_BASE, (uint64_t)record->base);
    wire_put_u64(&head, FIELD_UNSETTLED, record->is_unsettled);
    wire_put_bytes(&head, FIELD_REASON, record->reason);
    wire_put_u64(&head, FIELD_SIZE, content.size);
    wire_put_u64(&head, FIELD_SUM, crc32c(0, content));
    buf_append(ret, bytes_of_text(record->is_lost ? MAGIC_LOST : MAGIC));
    buf_append_le32(ret, (uint32_t)head.size);
    buf_append_le32(ret, crc32c(0, buf_bytes(&head)));
    buf_append(ret, buf_bytes(&head));
    buf_release(&head);
}

static void take_field(struct cursor *cursor, const struct wire_field *field,
                       struct conflict_record *ret, uint32_t *ret_sum)
{
    switch (field->number) {
    case FIELD_NUMBER:
        ret->number = wire_u64(cursor, field);
        break;
    case FIELD_KEY:
        ret->key = wire_bytes(cursor, field);
        break;
    case FIELD_UID:
        ret->uid = wire_below(cursor, field, UINT32_MAX);
        break;
    case FIELD_GID:
        ret->gid = wire_below(cursor, field, UINT32_MAX);
        break;
    case FIELD_MODE:
        ret->mode = wire_below(cursor, field, 07777);
        break;
    case FIELD_TIME:
        ret->time = wire_i64(cursor, field);
        break;
    case FIELD_BASE:
        ret->base = wire_i64(cursor, field);
        break;
    case FIELD_UNSETTLED:
        ret->is_unsettled = wire_bool(cursor, field);
        break;
    case FIELD_REASON:
        ret->reason = wire_bytes(cursor, field);
        break;
    case FIELD_SIZE:
        ret->size = wire_u64(cursor, field);
        break;
    case FIELD_SUM:
        *ret_sum = wire_below(cursor, field, UINT32_MAX);
        break;
    default:
        break;
    }
}

static bool decode(struct bytes head, struct conflict_record *ret, uint32_t *ret_sum)
{
    struct cursor cursor = cursor_of(head);
    struct wire_field field;
    while (wire_next(&cursor, &field))
        take_field(&cursor, &field, ret, ret_sum);
    return !cursor.failed && ret->size <= FILE_SIZE_LIMIT;
}

/* ---- writing ---- */

static enum err_code open_folder(const char *folder, int *ret_fd, struct err *err)
{
    *ret_fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return *ret_fd < 0 ? fail(err, "open", folder, "") : ERR_OK;
}

/* Opens the folder, and creates it if it is missing. The parent of a new folder is synced, so that
 * the creation is durable. */
static enum err_code make_folder(const char *folder, int *ret_fd, struct err *err)
{
    if (mkdir(folder, 0700) != 0)
        return errno == EEXIST ? open_folder(folder, ret_fd, err) : fail(err, "create", folder, "");
    enum err_code code = open_folder(folder, ret_fd, err);
    int above = code == ERR_OK ? openat(*ret_fd, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (code == ERR_OK && (above < 0 || fsync(above) != 0)) {
        code = fail(err, "create", folder, "");
        close(*ret_fd);
    }
    if (above >= 0)
        close(above);
    return code;
}

static bool write_file(int folder, const char *name, struct bytes head, struct bytes content,
                       bool syncs)
{
    int fd = openat(folder, name, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0)
        return false;
    bool ok = !file_io_write_all(fd, head) && !file_io_write_all(fd, content) &&
              (!syncs || fsync(fd) == 0);
    int error = errno;
    if (close(fd) != 0 && ok)
        return false;
    errno = error;
    return ok;
}

enum err_code conflict_store_write(const char *folder, const char *name,
                                   const struct conflict_record *record, struct bytes content,
                                   struct err *err)
{
    int fd = -1;
    enum err_code code = make_folder(folder, &fd, err);
    if (code != ERR_OK)
        return code;
    char new[64];
    struct buf head = {0};
    snprintf(new, sizeof(new), NEW_PREFIX "%" PRIu64, record->number);
    encode(record, content, &head);
    bool syncs = !record->is_lost;
    if (!write_file(fd, new, buf_bytes(&head), content, syncs) ||
        renameat(fd, new, fd, name) != 0) {
        code = fail(err, "write", folder, name);
        unlinkat(fd, new, 0);
    } else if (syncs && fsync(fd) != 0) {
        /* The new file stays, because it may have replaced the only other copy of the content. */
        code = fail(err, "sync", folder, name);
    }
    buf_release(&head);
    close(fd);
    return code;
}

enum err_code conflict_store_sync(const char *folder, const char *name, struct err *err)
{
    int folder_fd = -1;
    enum err_code code = open_folder(folder, &folder_fd, err);
    if (code != ERR_OK)
        return code;
    int fd = openat(folder_fd, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || fsync(fd) != 0 || fsync(folder_fd) != 0)
        code = fail(err, "sync", folder, name);
    if (fd >= 0)
        close(fd);
    close(folder_fd);
    return code;
}

/* ---- reading ---- */

/* Reads size bytes at offset, or fewer at the end of the file, and appends them to ret. */
static bool read_at(int fd, size_t size, off_t offset, struct buf *ret)
{
    buf_reserve(ret, size);
    while (size) {
        ssize_t count = pread(fd, ret->data + ret->size, size, offset);
        if (count < 0 && errno == EINTR)
            continue;
        if (count <= 0)
            return count == 0;
        ret->size += (size_t)count;
        size -= (size_t)count;
        offset += count;
    }
    return true;
}

/* Reads and checks the header, into ret->bytes. On failure, errno is 0 if the file is damaged. */
static bool read_head(int fd, struct conflict_record *ret, uint32_t *ret_sum)
{
    errno = 0;
    if (!read_at(fd, START_SIZE, 0, &ret->bytes))
        return false;
    if (ret->bytes.size < START_SIZE)
        return false;
    ret->is_lost = memcmp(ret->bytes.data, MAGIC_LOST, 8) == 0;
    if (!ret->is_lost && memcmp(ret->bytes.data, MAGIC, 8) != 0)
        return false;
    uint32_t size = get_le32(ret->bytes.data + 8), sum = get_le32(ret->bytes.data + 12);
    if (size > HEAD_SIZE_MAX || !read_at(fd, size, START_SIZE, &ret->bytes))
        return false;
    struct bytes head = bytes_skip(buf_bytes(&ret->bytes), START_SIZE);
    struct stat attr;
    return head.size == size && crc32c(0, head) == sum && decode(head, ret, ret_sum) &&
           fstat(fd, &attr) == 0 && (uint64_t)attr.st_size == START_SIZE + size + ret->size;
}

/* Appends the content to ret->bytes, and checks it. That may move the buffer, into which the fields
 * of ret point, so the header is decoded again. */
static bool read_content(int fd, struct conflict_record *ret, struct bytes *ret_content)
{
    size_t start = ret->bytes.size;
    uint32_t sum = 0;
    errno = 0;
    if (!read_at(fd, ret->size, (off_t)start, &ret->bytes))
        return false;
    struct bytes all = buf_bytes(&ret->bytes);
    *ret_content = bytes_skip(all, start);
    return decode(bytes_of(all.data + START_SIZE, start - START_SIZE), ret, &sum) &&
           ret_content->size == ret->size && crc32c(0, *ret_content) == sum;
}

enum err_code conflict_store_read(const char *folder, const char *name, struct conflict_record *ret,
                                  struct bytes *ret_content, struct err *err)
{
    char *path = mem_xformat("%s/%s", folder, name);
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    free(path);
    if (fd < 0)
        return fail(err, "open", folder, name);
    uint32_t sum = 0;
    enum err_code code = ERR_OK;
    *ret = (struct conflict_record){0};
    if (!read_head(fd, ret, &sum) || (ret_content && !read_content(fd, ret, ret_content)))
        code = errno ? fail(err, "read", folder, name)
                     : err_set_path(err, ERR_CORRUPT, "\"%s/%s\" is damaged", folder, name);
    close(fd);
    if (code != ERR_OK)
        conflict_record_release(ret);
    return code;
}

enum err_code conflict_store_settle(const char *folder, const char *name, const char *reason,
                                    struct err *err)
{
    struct conflict_record record = {0};
    struct bytes content = {0};
    enum err_code code = conflict_store_read(folder, name, &record, &content, err);
    if (code != ERR_OK)
        return code;
    record.is_unsettled = false;
    record.reason = bytes_of_text(reason);
    code = conflict_store_write(folder, name, &record, content, err);
    conflict_record_release(&record);
    return code;
}

/* ---- the folder ---- */

enum err_code conflict_store_remove(const char *folder, const char *name, struct err *err)
{
    int fd = -1;
    enum err_code code = open_folder(folder, &fd, err);
    if (code != ERR_OK)
        return code;
    if (unlinkat(fd, name, 0) != 0 || fsync(fd) != 0)
        code = fail(err, "remove", folder, name);
    close(fd);
    return code;
}

static int compare_ages(const void *left, const void *right)
{
    const struct conflict_file *a = left, *b = right;
    if (a->record.number != b->record.number)
        return a->record.number < b->record.number ? -1 : 1;
    return strcmp(a->name, b->name);
}

static void add_file(const char *folder, const char *name, struct conflict_files *ret)
{
    ret->files = mem_xrealloc(ret->files, (ret->count + 1) * sizeof(*ret->files));
    struct conflict_file *file = &ret->files[ret->count];
    *file = (struct conflict_file){.name = mem_xstrdup(name)};
    file->code = conflict_store_read(folder, name, &file->record, NULL, NULL);
    if (file->code == ERR_NOT_FOUND) /* removed meanwhile */
        free(file->name);
    else
        ret->count++;
}

enum err_code conflict_store_list(const char *folder, struct conflict_files *ret, struct err *err)
{
    *ret = (struct conflict_files){0};
    DIR *dir = opendir(folder);
    if (!dir)
        return errno == ENOENT ? ERR_OK : fail(err, "list", folder, "");
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;)
        if (entry->d_name[0] != '.')
            add_file(folder, entry->d_name, ret);
    closedir(dir);
    if (ret->count)
        qsort(ret->files, ret->count, sizeof(*ret->files), compare_ages);
    return ERR_OK;
}

void conflict_files_release(struct conflict_files *files)
{
    for (size_t i = 0; i < files->count; i++) {
        free(files->files[i].name);
        conflict_record_release(&files->files[i].record);
    }
    free(files->files);
    *files = (struct conflict_files){0};
}

bool conflict_store_lacks(const char *folder, const char *name)
{
    char *path = mem_xformat("%s/%s", folder, name);
    bool is_gone = access(path, F_OK) != 0 && errno == ENOENT;
    free(path);
    return is_gone;
}

size_t conflict_store_clean(const char *folder)
{
    size_t count = 0;
    DIR *dir = opendir(folder);
    if (!dir)
        return 0;
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;)
        if (strncmp(entry->d_name, NEW_PREFIX, strlen(NEW_PREFIX)) == 0)
            count += unlinkat(dirfd(dir), entry->d_name, 0) == 0;
    closedir(dir);
    return count;
}
