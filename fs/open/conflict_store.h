/* On-disk records of content that could not be saved, one file per record in DATA/conflicts. The
 * mount writes them (conflict.h). "concordfs conflicts" reads them, even if no member is running.
 *
 * File format:
 *
 *     8 bytes    "cfslost1", or "cfsgone1" if the content is lost. Releases up to 0.3 refuse the
 *                latter as damaged, so they cannot restore it as an empty file.
 *     4 bytes    size of the header, little endian
 *     4 bytes    CRC-32C of the header
 *     header     in protobuf wire format: the fields of struct conflict_record, and the size and
 *                CRC-32C of the content
 *     content
 *
 * Invariants
 *   - A record is written as ".new-NUMBER" and gets its final name only when it is complete and
 *     durable. The name is made durable as well. A record of lost content only has to be
 *     complete; conflict_store_sync makes it durable.
 *   - The folder has mode 0700, and each file has mode 0600.
 *
 * The functions block on disk I/O. Any thread, but concurrent calls must not modify the same
 * record.
 */
#ifndef FS_CONFLICT_STORE_H
#define FS_CONFLICT_STORE_H

#include <sys/types.h>

#include "proto/base/bytes.h"
#include "proto/base/err.h"
#include "proto/kv.h"

#define CONFLICT_FOLDER "conflicts" /* below the data folder */

/* Zeroed memory is an empty record. */
struct conflict_record {
    uint64_t number;
    struct bytes key;
    uid_t uid; /* owner, group and mode of the file */
    gid_t gid;
    mode_t mode;
    kv_time time;        /* this host's clock */
    kv_rev base;         /* the version on which the changes were made; 0: a new file */
    bool is_unsettled;   /* it is not known yet whether it was saved */
    bool is_lost;        /* the record only names the file; it must never be restored */
    struct bytes reason; /* why it was not saved, as text for a person */
    uint64_t size;       /* of the content */
    struct buf bytes;    /* owns the memory of key and reason in a record that was read */
};

void conflict_record_release(struct conflict_record *record);

/* Writes record and content as folder/name, and replaces an older file of that name. The folder is
 * created if it is missing. record->size is ignored. Errors: NO_SPACE, IO, DENIED. After an error,
 * folder/name is either unchanged, or has the whole new record, which may not be durable. */
enum err_code conflict_store_write(const char *folder, const char *name,
                                   const struct conflict_record *record, struct bytes content,
                                   struct err *err) MUST_USE;
/* Makes folder/name durable. Errors: NOT_FOUND, IO, DENIED. */
enum err_code conflict_store_sync(const char *folder, const char *name, struct err *err) MUST_USE;
/* Reads folder/name into ret, which the caller releases. *ret_content points into memory that ret
 * owns. If ret_content is NULL, the content is not read, and only its size is checked. Errors:
 * NOT_FOUND, CORRUPT if the file is damaged, IO, DENIED. */
enum err_code conflict_store_read(const char *folder, const char *name, struct conflict_record *ret,
                                  struct bytes *ret_content, struct err *err) MUST_USE;
/* Clears is_unsettled in the record folder/name, so that its content counts as not saved, and
 * stores reason. Errors: those of conflict_store_read and conflict_store_write. */
enum err_code conflict_store_settle(const char *folder, const char *name, const char *reason,
                                    struct err *err) MUST_USE;
/* Removes folder/name durably. Errors: NOT_FOUND, IO, DENIED. */
enum err_code conflict_store_remove(const char *folder, const char *name, struct err *err) MUST_USE;

/* conflict_store_list returns all records of the folder without their content, oldest first. The
 * caller releases them. Damaged files come first: their code says why they cannot be read, and
 * their record is empty. A missing folder gives an empty list. Errors: IO, DENIED. */
struct conflict_file {
    char *name;
    enum err_code code;
    struct conflict_record record;
};
struct conflict_files {
    struct conflict_file *files;
    size_t count;
};
enum err_code conflict_store_list(const char *folder, struct conflict_files *ret,
                                  struct err *err) MUST_USE;
void conflict_files_release(struct conflict_files *files);
/* Whether folder/name is gone. */
bool conflict_store_lacks(const char *folder, const char *name);
/* Removes the partly written files (".new-NUMBER"), and returns their count. No record may be
 * written meanwhile. */
size_t conflict_store_clean(const char *folder);

#endif
