/* The destination of a backup.
 *
 * A pipe, a device or an open descriptor ("-", /dev/stdout, /dev/fd/N) is written directly. Any
 * other destination is a new file with mode 0600, which gets its name when it is complete and
 * durable. Until then it has none, or lies in a scratch folder if the filesystem needs that. So a
 * process that ends early leaves the old file, and nothing else. Symbolic links are followed, and
 * never replaced. A descriptor is refused if it would overwrite the content of a file.
 *
 * Errors of all functions: IO, NO_SPACE. Blocking; single-threaded.
 */
#ifndef CLUSTER_COMMAND_BACKUP_FILE_H
#define CLUSTER_COMMAND_BACKUP_FILE_H

#include <stdio.h>

#include "cluster/platform/scratch.h"
#include "proto/base/bytes.h"

struct backup_file {
    const char *name; /* for messages; borrowed */
    int fd;
    char *folder;                  /* of a new file; NULL: it is written directly */
    char *target;                  /* the path that a new file gets */
    char *source;                  /* a path to a new file until it has its name */
    struct scratch_folder scratch; /* if it is open, source lies in it */
    uint64_t unflushed;            /* bytes since writeback was last started */
};

/* Opens path, but creates and changes nothing. Call it before the process opens anything else, or
 * /dev/fd/N may be one of its own descriptors. backup_file_close follows in any case. */
enum err_code backup_file_open(struct backup_file *ret, const char *path, struct err *err) MUST_USE;
/* The same for a new file in folder. To commit it, set its target. */
void backup_file_init_in(struct backup_file *ret, const char *folder);
/* Creates the file if it is a new one. Fails if the filesystem opens it to other users. */
enum err_code backup_file_create(struct backup_file *file, struct err *err) MUST_USE;
/* Returns true if what is written to fd would become part of the backup. */
bool backup_file_shares(const struct backup_file *file, int fd);
/* Returns true for a file or a block device. Nobody knows what becomes of the data in a pipe, a
 * socket or a character device. */
bool backup_file_is_durable(const struct backup_file *file);

enum err_code backup_file_write(struct backup_file *file, struct bytes bytes,
                                struct err *err) MUST_USE;
/* Empties a new file. Returns false for any other, or on an error. */
bool backup_file_rewind(struct backup_file *file) MUST_USE;
/* Makes what was written durable, and asks the kernel to drop it from its cache. */
enum err_code backup_file_sync(struct backup_file *file, struct err *err) MUST_USE;
/* Opens a new file for reading. The caller closes *ret. */
enum err_code backup_file_read(const struct backup_file *file, FILE **ret,
                               struct err *err) MUST_USE;
/* Gives the file that is at target the unused name TARGET.kept-N, durably. The caller frees *ret.
 */
enum err_code backup_file_keep_old(const struct backup_file *file, char **ret,
                                   struct err *err) MUST_USE;
/* After backup_file_sync: gives a new file its name, durably. */
enum err_code backup_file_commit(struct backup_file *file, struct err *err) MUST_USE;
/* Discards a new file that was not committed. */
void backup_file_close(struct backup_file *file);

#endif
