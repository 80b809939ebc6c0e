/* Complete reads and durable writes of private files. All return 0 or an errno. Blocking; any
 * thread. */
#ifndef PROTO_BASE_FILE_IO_H
#define PROTO_BASE_FILE_IO_H

#include <sys/stat.h>

#include "proto/base/bytes.h"

/* These append the rest of the file to ret. After an error, ret has what was read until then. */
int file_io_read_all(int fd, struct buf *ret);
int file_io_load(const char *folder, const char *name, struct buf *ret);

int file_io_write_all(int fd, struct bytes content);
/* Unlike the others, returns true if fd is open on the file that has this status. */
bool file_io_is_same(int fd, const struct stat *file);

/* Opens a file without following a symbolic link. A new file gets mode 0600. Unlike the other
 * functions, it returns a descriptor, or -1 with errno. */
int file_io_open(const char *folder, const char *name, int flags);
/* Makes a file or a folder durable. */
int file_io_flush(const char *folder, const char *name);
/* Appends durably to an existing file. */
int file_io_append(const char *folder, const char *name, struct bytes content);
/* Creates or replaces a file atomically and durably, by way of NAME.new. */
int file_io_replace(const char *folder, const char *name, struct bytes content);

#endif
