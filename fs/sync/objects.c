/* An object gets its name before it is durable, so a crash can leave a damaged one. Therefore every
 * read verifies the digest. An intact object is never written again: it may be durable already, and
 * a crash during the new write could damage it. */
#include "fs/sync/objects.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/sync/flusher.h"
#include "fs/sync/folder_visit.h"
#include "proto/base/arena.h"
#include "proto/base/hash_table.h"
#include "proto/base/check.h"
#include "proto/base/file_io.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

#define READ_SIZE ((size_t)32 * KIB)

struct object_name {
    char text[2 * FILE_DIGEST_SIZE + 1];
};

struct objects {
    char *path;
    int folder; /* -1 until it is opened. Following path costs as much as reading a small object */
    struct buf unflushed; /* of struct file_digest */
    bool is_folder_durable;
    uint64_t writers; /* counts the writers, for their temporary names */
};

struct object_writer {
    struct objects *objects;
    struct object_name temporary;
    struct file_hasher hasher;
    int fd, error;
};

static struct object_name name_of(const struct file_digest *digest)
{
    struct object_name name;
    hex_format(bytes_of(digest->bytes, FILE_DIGEST_SIZE), name.text);
    return name;
}

struct objects *objects_open(const char *path)
{
    struct objects *objects = mem_xzalloc(sizeof *objects);
    objects->path = mem_xstrdup(path);
    objects->folder = -1;
    return objects;
}

static void close_folder(struct objects *objects)
{
    if (objects->folder >= 0)
        close(objects->folder);
    objects->folder = -1;
}

/* Returns a descriptor, or -1 with errno. */
static int open_file(struct objects *objects, const char *name, int flags)
{
    if (objects->folder < 0)
        objects->folder = open(objects->path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (objects->folder < 0)
        return -1;
    return openat(objects->folder, name, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
}

void objects_close(struct objects *objects)
{
    if (!objects)
        return;
    buf_release(&objects->unflushed);
    close_folder(objects);
    free(objects->path);
    free(objects);
}

/* ---- reading ---- */

/* Where a content goes. Each destination is optional. */
struct sink {
    const int *fd;
    struct buf *memory;
    int error; /* of writing to fd */
};

/* Hashes the rest of fd and passes it to sink, until that fails. Returns the errno of reading. */
static int transfer(int fd, struct file_hasher *hasher, struct sink *sink)
{
    uint8_t block[READ_SIZE];
    for (ssize_t size = 1; size && !sink->error;) {
        size = read(fd, block, sizeof block);
        if (size < 0 && errno != EINTR)
            return errno;
        struct bytes piece = bytes_of(block, size > 0 ? (size_t)size : 0);
        file_hasher_append(hasher, piece);
        if (sink->memory)
            buf_append(sink->memory, piece);
        if (sink->fd)
            sink->error = file_io_write_all(*sink->fd, piece);
    }
    return 0;
}

int file_digest_read(int fd, struct file_digest *ret)
{
    struct file_hasher hasher = file_hasher_begin();
    int error = transfer(fd, &hasher, &(struct sink){0});
    *ret = file_hasher_end(&hasher);
    return error;
}

/* Returns an errno; ENOENT also if the object is damaged. */
static int read_object(struct objects *objects, const struct file_digest *digest, struct sink *sink)
{
    int fd = open_file(objects, name_of(digest).text, O_RDONLY);
    if (fd < 0)
        return errno;
    struct file_hasher hasher = file_hasher_begin();
    int error = transfer(fd, &hasher, sink);
    struct file_digest found = file_hasher_end(&hasher);
    close(fd);
    return error == EIO || (!error && !file_digest_equal(&found, digest)) ? ENOENT : error;
}

static enum err_code read_entry(struct objects *objects, const struct file_entry *entry,
                                struct sink *sink, struct err *err)
{
    int error = read_object(objects, &entry->digest, sink);
    if (sink->error)
        return err_set_errno(err, sink->error, "cannot write '%s'", entry->path);
    if (error == ENOENT)
        return err_set_path(err, ERR_CORRUPT, "the copy of '%s' in '%s' is missing or damaged",
                            entry->path, objects->path);
    if (error)
        return err_set_errno(err, error, "cannot read the copy of '%s' in '%s'", entry->path,
                             objects->path);
    return ERR_OK;
}

enum err_code objects_copy(struct objects *objects, const struct file_entry *entry, int fd,
                           struct err *err)
{
    return read_entry(objects, entry, &(struct sink){.fd = &fd}, err);
}

enum err_code objects_read(struct objects *objects, const struct file_entry *entry, struct buf *ret,
                           struct err *err)
{
    size_t size = ret->size;
    enum err_code code = read_entry(objects, entry, &(struct sink){.memory = ret}, err);
    if (code)
        ret->size = size;
    return code;
}

/* ---- adding ---- */

/* Returns a descriptor, or -1 with errno. */
static int create_file(struct objects *objects, const char *name)
{
    const int flags = O_WRONLY | O_CREAT | O_TRUNC;
    int fd = open_file(objects, name, flags);
    if (fd >= 0 || errno != ENOENT)
        return fd;
    close_folder(objects);
    if (mkdir(objects->path, 0700) != 0 && errno != EEXIST)
        return -1;
    objects->is_folder_durable = false;
    return open_file(objects, name, flags);
}

static int remove_file(const struct objects *objects, const char *name)
{
    char *path = mem_xformat("%s/%s", objects->path, name);
    int error = unlink(path) != 0 ? errno : 0;
    free(path);
    return error;
}

static int rename_file(const struct objects *objects, const char *name, const char *new_name)
{
    char *from = mem_xformat("%s/%s", objects->path, name);
    char *to = mem_xformat("%s/%s", objects->path, new_name);
    int error = rename(from, to) != 0 ? errno : 0;
    free(from);
    free(to);
    return error;
}

static int write_file(struct objects *objects, const char *name, struct bytes content)
{
    int fd = create_file(objects, name);
    if (fd < 0)
        return errno;
    int error = file_io_write_all(fd, content);
    if (close(fd) != 0 && !error)
        error = errno;
    if (error)
        remove_file(objects, name);
    return error;
}

static enum err_code write_result(const struct objects *objects, int error, struct err *err)
{
    return error ? err_set_errno(err, error, "cannot write to '%s'", objects->path) : ERR_OK;
}

/* An object that existed is flushed too: its writer may have been killed before its flush. */
static void note_added(struct objects *objects, const struct file_digest *digest, uint64_t size,
                       struct file_entry *entry)
{
    buf_append(&objects->unflushed, bytes_of(digest, sizeof *digest));
    entry->digest = *digest;
    entry->size = size;
}

enum err_code objects_add(struct objects *objects, struct bytes content, struct file_entry *entry,
                          struct err *err)
{
    struct file_digest digest = file_digest_of(content);
    int error = read_object(objects, &digest, &(struct sink){0});
    if (error == ENOENT)
        error = write_file(objects, name_of(&digest).text, content);
    if (!error)
        note_added(objects, &digest, content.size, entry);
    return write_result(objects, error, err);
}

struct object_writer *object_writer_begin(struct objects *objects)
{
    struct object_writer *writer = mem_xalloc(sizeof *writer);
    *writer = (struct object_writer){.objects = objects, .hasher = file_hasher_begin()};
    snprintf(writer->temporary.text, sizeof writer->temporary.text, "new.%" PRIu64,
             objects->writers++);
    /* After a power loss, a leftover temporary file may be a second name of an object. Truncating
     * it would damage that object, so it is removed first. */
    remove_file(objects, writer->temporary.text);
    writer->fd = create_file(objects, writer->temporary.text);
    writer->error = writer->fd < 0 ? errno : 0;
    return writer;
}

void object_writer_append(struct object_writer *writer, struct bytes piece)
{
    if (writer->error)
        return;
    file_hasher_append(&writer->hasher, piece);
    writer->error = file_io_write_all(writer->fd, piece);
}

enum err_code object_writer_end(struct object_writer *writer, struct file_entry *entry,
                                struct err *err)
{
    struct objects *objects = writer->objects;
    struct file_digest digest = file_hasher_end(&writer->hasher);
    int error = writer->fd >= 0 && close(writer->fd) != 0 ? errno : writer->error;
    if (entry && !error) {
        error = read_object(objects, &digest, &(struct sink){0});
        if (error == ENOENT)
            error = rename_file(objects, writer->temporary.text, name_of(&digest).text);
        if (!error)
            note_added(objects, &digest, writer->hasher.size, entry);
    }
    remove_file(objects, writer->temporary.text);
    free(writer);
    return write_result(objects, error, err);
}

enum err_code objects_add_file(struct objects *objects, int fd, struct file_entry *entry,
                               struct err *err)
{
    /* Most outputs of a renderer are small and unchanged, and then need no temporary file. */
    uint8_t block[READ_SIZE];
    struct stat status;
    ssize_t size = pread(fd, block, sizeof block, 0);
    if (size >= 0 && fstat(fd, &status) == 0 && status.st_size == size)
        return objects_add(objects, bytes_of(block, (size_t)size), entry, err);
    struct object_writer *writer = object_writer_begin(objects);
    struct sink sink = {.fd = &writer->fd, .error = writer->error};
    int error = transfer(fd, &writer->hasher, &sink);
    writer->error = sink.error;
    enum err_code code = object_writer_end(writer, error ? NULL : entry, err);
    return error ? err_set_errno(err, error, "cannot read the file") : code;
}

/* ---- flushing ---- */

static int flush_object(struct flusher *flusher, struct objects *objects,
                        const struct file_digest *digest)
{
    int fd = open_file(objects, name_of(digest).text, O_RDONLY);
    if (fd < 0)
        return errno == ENOENT ? 0 : errno; /* it may have been collected */
    int error = flusher_add(flusher, fd);
    close(fd);
    return error;
}

enum err_code objects_flush(struct objects *objects, struct err *err)
{
    const struct file_digest *digests = (const struct file_digest *)objects->unflushed.data;
    size_t count = objects->unflushed.size / sizeof *digests;
    close_folder(objects); /* it may have been moved away */
    if (!count)
        return ERR_OK;
    struct flusher flusher = {0};
    int error = 0;
    /* A flush of the filesystem covers the remaining ones. */
    for (size_t i = 0; i < count && !error && !flusher.has_filesystem; i++)
        error = flush_object(&flusher, objects, &digests[i]);
    int finished = flusher_finish(&flusher);
    error = error ? error : finished;
    if (!error)
        error = file_io_flush(objects->path, ".");
    if (!error && !objects->is_folder_durable)
        error = file_io_flush(objects->path, "..");
    if (!error) {
        objects->is_folder_durable = true;
        buf_release(&objects->unflushed);
    }
    return write_result(objects, error, err);
}

/* ---- collecting ---- */

struct collection {
    /* The used objects, by the first 64 bits of their digests. An unused one that shares these bits
     * would only stay on the disk. */
    struct hash_table used;
    int error; /* of the first removal that has failed */
};

/* The sets are similar, so each adds only the entries in which it differs from the one before. */
static void add_used(struct file_set *const *sets, size_t count, struct arena *arena,
                     struct hash_table *ret)
{
    for (size_t i = 0; i < count; i++) {
        struct file_set_diff diff = {.from = i ? sets[i - 1] : NULL, .to = sets[i]};
        while (file_set_diff_next(&diff))
            if (diff.after && !hash_table_find(ret, get_le64(diff.after->digest.bytes)))
                hash_table_insert(ret, ARENA_NEW(arena, struct hash_link),
                                  get_le64(diff.after->digest.bytes));
    }
}

static int remove_unused(void *context, int folder, const char *name)
{
    struct collection *collection = context;
    struct file_digest digest = {0};
    bool is_object = hex_parse(name, digest.bytes, FILE_DIGEST_SIZE);
    bool is_kept =
        name[0] == '.' || (is_object && hash_table_find(&collection->used, get_le64(digest.bytes)));
    if (!is_kept && unlinkat(folder, name, 0) != 0 && !collection->error)
        collection->error = errno;
    return 0;
}

enum err_code objects_collect(struct objects *objects, struct file_set *const *sets, size_t count,
                              struct err *err)
{
    struct collection collection = {0};
    struct arena arena = {0};
    add_used(sets, count, &arena, &collection.used);
    int error = folder_visit(AT_FDCWD, objects->path, remove_unused, &collection);
    hash_table_release(&collection.used);
    arena_release(&arena);
    if (error == ENOENT)
        return ERR_OK;
    error = error ? error : collection.error;
    return write_result(objects, error ? error : file_io_flush(objects->path, "."), err);
}
