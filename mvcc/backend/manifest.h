/* LevelDB's MANIFEST, read without LevelDB: which tables a version of a store consists of. Pure: bytes in,
 * a list out; only manifest_find opens a file.
 *
 * Any thread, no state kept.
 */
#ifndef MVCC_MANIFEST_H
#define MVCC_MANIFEST_H

#include "proto/base/arena.h"
#include "proto/base/bytes.h"
#include "proto/base/err.h"

struct manifest_table {
    uint64_t number;                    /* of the file */
    uint64_t size, level;
    struct bytes first_key, last_key;   /* of its rows, deletions included; in the arena */
    uint64_t first_trailer, last_trailer; /* the sequence numbers and kinds of these two rows */
};

struct manifest {
    struct manifest_table *tables;      /* by number, each once */
    size_t count;
    size_t size;                        /* bytes that were read: the end of the last whole record */
    size_t last_edit_offset;            /* the end of the record before that one */
    uint64_t log;                       /* the oldest log whose rows are in no table; 0: none is named */
    uint64_t next_file, last_sequence;
    struct arena arena;
};

/* from may end anywhere, as a file does that is being written: an unfinished record at its end is left
 * out, and what is before it is a version that the store had. Errors: CORRUPT (no whole record, a record
 * that does not pass its checksum or does not decode, a table that goes without having come: the text says
 * at which offset); TOO_BIG: more than tables_max tables. */
enum err_code manifest_decode(struct bytes from, size_t tables_max, struct manifest *ret,
                              struct err *err) MUST_USE;
void manifest_release(struct manifest *manifest);       /* harmless on a zeroed one */

/* Makes the empty buffer ret a MANIFEST with the same version in one edit. */
void manifest_encode(const struct manifest *manifest, struct buf *ret);
/* Does the same, but pads the edit so that the bytes that LevelDB would append to the decoded file can follow it. */
void manifest_encode_aligned(const struct manifest *manifest, struct buf *ret);

/* Returns the end of the last whole record before any damage. */
size_t manifest_intact_size(struct bytes from);

/* Test for the digits in a name of LevelDB, and for a name such as "MANIFEST-000002". */
bool leveldb_is_file_number(struct bytes text);
bool manifest_is_name(struct bytes name);
/* Returns the name of the MANIFEST in the content of the file CURRENT; empty if it has none. */
struct bytes manifest_current_name(struct bytes current);
/* Returns the path of the current MANIFEST in folder, which the caller frees, or NULL. */
char *manifest_find(const char *folder);

#endif
