/* Keeps large values out of LevelDB's tables, as WiscKey and BlobDB do. A seek in a table reads and
 * verifies a whole block, and each merge copies it, so large values there slow down all other rows.
 *
 *     table:       v 7 0  ->  pointer: file 12, offset, size, crc32c
 *     000012.val:  | value | value | garbage | value | ...  appended to, never changed
 *
 * This is a backend on top of another one, the tables. Its users see whole values in gets and
 * iterators, and never a pointer. So store hashes and backups do not depend on where a value is.
 * Only rows of column v are affected. The calls below accept any backend, and do nothing if it has
 * no value files.
 *
 * Invariants
 *   - Durability. A value and the name of its file are synced before a table with its pointer can
 *     be written. So backend.h's rule holds: when a log is gone, its rows are durable.
 *   - Checkpoints. Values do not fill the write buffer. values_tend makes its rows durable after
 *     at most VALUES_CHECKPOINT_MAX bytes of values; otherwise the writer does, at twice as much.
 *   - Deletion. A file is deleted only when no row points into it, that state is durable, and all
 *     older snapshots, iterators and gets have ended.
 *   - Collection and migration change no row's value. They keep no state on disk, so after a
 *     crash they begin again.
 *   - Format. No value file is written before values_enable, so older releases can open or
 *     receive the store until then.
 *   - Damage. Each read verifies the checksum in the pointer. A wrong checksum, a bad sector, and
 *     a short or missing file are CORRUPT for the rows concerned, and are noted in findings.h.
 *     Other rows are still served. A repair appends the value again.
 *   - Full disk. A failed append or sync fails the write, and each later one, as in backend.h.
 *     forget_logs deletes the values whose pointers were lost with LevelDB's log. The collector
 *     copies nothing unless there is space for it.
 *   - Copies. While an iterator is open, the tables of any later MANIFEST and the value files
 *     that are listed after reading it form a store (mvcc/home/home_leveldb_copy.c).
 *
 * Threads: any, beside the writer, unless noted.
 */
#ifndef MVCC_VALUES_H
#define MVCC_VALUES_H

#include "mvcc/backend/backend.h"
#include "proto/base/arena.h"
#include "proto/base/limits.h"

/* Smaller values stay in the tables. At 1,200 bytes, a file is faster for puts and ranges. */
#define VALUES_SIZE_MIN (VALUE_INLINE_MAX + 1)
#define VALUES_FILE_SIZE (32 * MIB)
/* Bytes of values between checkpoints: the more, the larger the tables are. */
#define VALUES_CHECKPOINT_MIN ((uint64_t)WRITE_BUFFER_SIZE)
#define VALUES_CHECKPOINT_MAX (3 * VALUES_CHECKPOINT_MIN)
/* The backend's own row: where the value files end. It is meaningless in another store. */
#define VALUES_END_ROW "m_values"

struct values_options {
    const char *folder;
    struct backend *tables; /* taken, also on failure */
    /* Returns false if the next write certainly does not end the current log of tables. */
    bool (*may_end_log)(struct backend *tables);
};

/* Errors: IO, CORRUPT. */
enum err_code values_open(struct backend **ret, const struct values_options *options,
                          struct err *err) MUST_USE;

/* Writes large values to files from now on, and lets the collector move existing ones there. */
void values_enable(struct backend *backend);

/* Reads a row like backend's get, but into arena. A value in a file is copied only once. */
enum err_code values_get(struct backend *backend, const struct backend_snapshot *snapshot,
                         struct bytes key, struct arena *arena, struct bytes *ret,
                         struct err *err) MUST_USE;
/* Returns true if values_get is the better way to read this row. */
bool values_may_hold(const struct backend *backend, struct bytes key);

struct value_run; /* value_files.h */

/* Reads the value under a valid iterator of any backend into to. A value in a file waits in run, to
 * be read together with its neighbours: to is filled only after values_end_run. Both return false
 * if a value is unreadable or has another size. No value of run may be used then; values_get
 * reports the cause, and notes the damage. */
bool values_add_to_run(struct backend_iterator *iterator, struct value_run *run, uint8_t *to,
                       size_t size) MUST_USE;
bool values_end_run(struct backend_iterator *iterator, struct value_run *run) MUST_USE;

/* Reads all rows of any backend, and thus verifies their checksums. CORRUPT, IO. */
enum err_code values_verify(struct backend *backend, struct err *err) MUST_USE;

/* Returns the size of all value files, garbage included; 0 if it is unknown. */
uint64_t values_disk_size(struct backend *backend);

/* Makes a checkpoint if enough values have been written since the last, and lets the collector
 * react to the free space. May block. Call it regularly while rows are written or the disk is low.
 * A failure is an error of the next write. */
void values_tend(struct backend *backend);
/* Makes a checkpoint after VALUES_CHECKPOINT_MIN bytes of values, however large the tables are.
 * For times of few writes. May block. A failure is an error of the next write. */
void values_settle(struct backend *backend);

/* ---- the collector (values_collect.c) ----
 *
 * A pass runs after each opening, and when enough was deleted. It moves large values from tables to
 * files, and frees the files of which at least half is garbage. While less than twice SPACE_LOW is
 * free, a sixteenth is enough. */

/* Reports that rows of about this size were deleted. */
void values_note_deleted(struct backend *backend, uint64_t bytes);
/* Returns true if values_collect_step has work. Does not block. */
bool values_collect_is_due(struct backend *backend);
/* Does a part of a pass, in about a second at most. After an error (IO, CORRUPT, NO_SPACE) no data
 * is lost, but garbage stays until the next pass. */
enum err_code values_collect_step(struct backend *backend, struct err *err) MUST_USE;
/* Does a part of a pass that frees every file with any garbage. *pass is 0 at first. Once *ret_done
 * is set and the backend is closed, no file has a value that was deleted or replaced before the
 * first call. Errors: as above, and BUSY (too little space is free). Call it again after them. */
enum err_code values_erase_step(struct backend *backend, uint64_t *pass, bool *ret_done,
                                struct err *err) MUST_USE;

#endif
