/* Records of content that could not be saved, one file each in the folder DATA/conflicts. The mount
 * writes them (conflict.h); "concordfs conflicts" reads them, also while no member runs.
 *
 * A file is the 8 bytes "cfslost1", the size of the head (4 bytes, little endian), the head's
 * CRC-32C (4 bytes), the head, the content. The head has the fields of struct conflict_record in
 * protobuf's wire form, and the size and the CRC-32C of the content.
 *
 * Invariants
 *   S1  a record is complete and durable, its name included, before it has its name: it is written
 *       as ".new-NUMBER".
 *   S2  the folder has mode 0700, each file 0600.
 *
 * Blocks on the disk. Any thread; no two calls at once change the same record.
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
    kv_rev base;         /* the version that was written to; 0: a new file */
    bool is_unsettled;   /* it is not known yet whether it was saved */
    struct bytes reason; /* for a person */
    uint64_t size;       /* of the content */
    struct buf bytes;    /* what the record borrows from */
};

void conflict_record_release(struct conflict_record *record);

/* Writes record and content as folder/name, and replaces an older one. The folder is created when
 * it is missing. record->size counts for nothing. Errors: NO_SPACE, IO, DENIED; nothing is left
 * behind. */
enum err_code conflict_store_write(const char *folder, const char *name,
                                   const struct conflict_record *record, struct bytes content,
                                   struct err *err) MUST_USE;
/* Reads folder/name; ret_content borrows from the record, which the caller releases. NULL: the
 * content is neither read nor checked, only its size. Errors: NOT_FOUND; CORRUPT the file is
 * damaged; IO, DENIED. */
enum err_code conflict_store_read(const char *folder, const char *name, struct conflict_record *ret,
                                  struct bytes *ret_content, struct err *err) MUST_USE;
/* Notes in folder/name that it was not saved, for that reason. Errors: those of reading and
 * writing. */
enum err_code conflict_store_settle(const char *folder, const char *name, const char *reason,
                                    struct err *err) MUST_USE;
/* Durably. Errors: NOT_FOUND, IO, DENIED. */
enum err_code conflict_store_remove(const char *folder, const char *name, struct err *err) MUST_USE;

/* Every record of the folder without its content, the oldest first; the caller releases them. The
 * damaged ones come first: code says why they cannot be read, and the record is empty. A folder
 * that is missing has none. Errors: IO, DENIED. */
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
/* Removes what was not written to its end; only while nobody writes. The number of files
 * removed. */
size_t conflict_store_clean(const char *folder);

#endif
