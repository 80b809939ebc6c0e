/* The contents of file sets: private files in the data folder, named by their digests.
 *
 * An object is durable after objects_flush. If a crash or the disk has damaged an object, reading
 * it fails, and adding its content again replaces it.
 *
 * Errors: IO, NO_SPACE. Blocking; one thread at a time.
 */
#ifndef FS_SYNC_OBJECTS_H
#define FS_SYNC_OBJECTS_H

#include "fs/sync/file_set.h"

struct objects;
struct object_writer;

/* Creates the folder path when it is first needed. */
struct objects *objects_open(const char *path);
void objects_close(struct objects *objects);

/* These store a content, and set the size and digest of entry. fd is at the start of its file. */
enum err_code objects_add(struct objects *objects, struct bytes content, struct file_entry *entry,
                          struct err *err) MUST_USE;
enum err_code objects_add_file(struct objects *objects, int fd, struct file_entry *entry,
                               struct err *err) MUST_USE;
/* These store a content in pieces. object_writer_end reports any error, and frees the writer. With
 * a NULL entry, it discards the content. */
struct object_writer *object_writer_begin(struct objects *objects);
void object_writer_append(struct object_writer *writer, struct bytes piece);
enum err_code object_writer_end(struct object_writer *writer, struct file_entry *entry,
                                struct err *err) MUST_USE;
enum err_code objects_flush(struct objects *objects, struct err *err) MUST_USE;

/* These write the content of entry to fd, or append it. CORRUPT: it is missing or damaged. */
enum err_code objects_copy(struct objects *objects, const struct file_entry *entry, int fd,
                           struct err *err) MUST_USE;
enum err_code objects_read(struct objects *objects, const struct file_entry *entry, struct buf *ret,
                           struct err *err) MUST_USE;

/* Removes all objects that none of the sets uses. It lists the whole folder. */
enum err_code objects_collect(struct objects *objects, struct file_set *const *sets, size_t count,
                              struct err *err) MUST_USE;

/* Reads fd to its end. Returns 0 or an errno. */
int file_digest_read(int fd, struct file_digest *ret) MUST_USE;

#endif
