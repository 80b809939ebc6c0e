/* The door to ordered bytes: rows by key, written in atomic batches, read at snapshots. LevelDB is the
 * real one (backend_leveldb.c), with large values in files beside it (values.h); backend_memory.c keeps rows in memory,
 * for tests and the simulator.
 *
 * Never: what a row means.
 *
 * Threads: write and flush belong to the one writer; everything else may be called from
 * any thread at any time, beside the writer. A snapshot or an iterator belongs to one thread at a time.
 *
 * Durability is not promised by write. The backend has numbered logs; what was written while log N was
 * the current one is durable for certain once log N no longer exists (log_exists), and after a crash
 * what is found is the state after some batch at or above the last one so covered: never half a batch,
 * never a later batch without an earlier one.
 *
 * Errors of every call: IO (the text says what), NO_SPACE (of write, log_current, flush and the openings: the
 * disk is full, or a quota of the system's), CORRUPT (a row does not pass its checksum). After a failed write
 * the backend refuses each further one until it is closed and opened again: the member stops, or opens the
 * store again once there is room (store_reattach).
 */
#ifndef MVCC_BACKEND_H
#define MVCC_BACKEND_H

#include "proto/base/bytes.h"
#include "proto/base/err.h"

struct backend;
struct backend_snapshot;
struct backend_iterator;
struct findings;

/* One row of a batch. Later rows win over earlier ones of the same key. */
struct backend_op {
    struct bytes key, value;
    bool is_delete;
};

struct backend_ops {
    /* Appends the value to ret. snapshot NULL: newest. NOT_FOUND (without a text): no such row. */
    enum err_code (*get)(struct backend *backend, const struct backend_snapshot *snapshot,
                         struct bytes key, struct buf *ret, struct err *err);
    enum err_code (*write)(struct backend *backend, const struct backend_op *ops, size_t count,
                           struct err *err);
    /* passing: what is read through it will hardly be read again, and is kept in no cache. */
    struct backend_snapshot *(*snapshot_new)(struct backend *backend, bool passing);
    void (*snapshot_free)(struct backend *backend, struct backend_snapshot *snapshot);
    /* Sees one state for its whole life: the snapshot's, or (NULL) the newest at this moment. */
    struct backend_iterator *(*iterator_new)(struct backend *backend,
                                             const struct backend_snapshot *snapshot);
    /* The number of the log that the next write goes to. */
    enum err_code (*log_current)(struct backend *backend, uint64_t *ret, struct err *err);
    bool (*log_exists)(struct backend *backend, uint64_t number);
    /* Asks for the current log to be replaced and its rows to be made durable. It may return without
     * having done so, and without an error: look at log_exists and ask again. */
    enum err_code (*flush)(struct backend *backend, struct err *err);
    /* Asks the same beside the writer. What fails is an error of the next write. May be NULL. */
    void (*hasten)(struct backend *backend);
    /* Calls found with the last value of a small row in each log that opening moved aside, in any order. After a kill the
     * last value that was written is among them, or in the tables; after a loss of power it need not be. May be NULL. */
    void (*find_lost)(struct backend *backend, struct bytes key, void (*found)(void *context, struct bytes value),
                      void *context);
    /* Deletes the logs that opening moved aside. */
    enum err_code (*forget_logs)(struct backend *backend, struct err *err);
    /* Frees the disk space of deleted rows from one key to another; may take seconds, and may do nothing. What fails is
     * an error of the next write. NULL, like disk_size: deleted rows take no space. */
    void (*reclaim)(struct backend *backend, struct bytes from, struct bytes to);
    /* Estimates the disk space of the rows between two keys, deleted ones included. */
    uint64_t (*disk_size)(struct backend *backend, struct bytes from, struct bytes to);
    /* Returns the size of the tables that are rewritten after every few flushes, until all rows are reclaimed. NULL if reclaim is. */
    uint64_t (*unpacked_size)(struct backend *backend);
    /* Stores the values of rows again, beside the writer, and tries to make that durable. Passes over a row that is gone, or
     * whose value had another size or checksum. */
    enum err_code (*repair)(struct backend *backend, const struct backend_op *rows, size_t count, struct err *err);
    void (*close)(struct backend *backend);
};

struct backend {
    const struct backend_ops *ops;
    struct findings *findings;          /* of this opening (findings.h); may be NULL */
};

struct backend_iterator_ops {
    void (*seek)(struct backend_iterator *iterator, struct bytes key);      /* first at or after key */
    void (*seek_last)(struct backend_iterator *iterator);
    void (*next)(struct backend_iterator *iterator);                        /* only when valid */
    void (*previous)(struct backend_iterator *iterator);                    /* only when valid */
    /* False when there is no such row, or on an error: see status. */
    bool (*valid)(const struct backend_iterator *iterator);
    struct bytes (*key)(const struct backend_iterator *iterator);           /* until it moves */
    /* Empty if it cannot be read from its file: the iteration then ends, see status. */
    struct bytes (*value)(const struct backend_iterator *iterator);
    enum err_code (*status)(const struct backend_iterator *iterator, struct err *err);
    void (*free)(struct backend_iterator *iterator);
};

struct backend_iterator {
    const struct backend_iterator_ops *ops;
    /* Set before a seek: it goes on behind a damaged part of a table. Rows are missing then, or older ones take their place. */
    bool skips_damage;
};

static inline void backend_close(struct backend *backend)
{
    if (backend)
        backend->ops->close(backend);
}

/* ---- LevelDB ---- */

struct backend_leveldb_options {
    const char *folder;                 /* created when it is missing and create is set */
    bool create;
    size_t write_buffer_size;           /* 0: WRITE_BUFFER_SIZE */
    size_t cache_size;                  /* of blocks; 0: the default */
    /* A flush does not wait for the compaction that it causes. Nothing may be flushed beside the writer then. */
    bool flushes_promptly;
};

/* Opens a folder with paranoid checks, after its *.log files were moved into folder/aside: LevelDB's own
 * log is never trusted. What the tables hold is what is found. The process must not fork afterwards:
 * LevelDB's thread would stay behind and flushes hang. Errors: NOT_FOUND (no store there and create not
 * set), CORRUPT (tables or MANIFEST do not pass), IO (folder, lock held by another process). */
enum err_code backend_leveldb_open(struct backend **ret,
                                   const struct backend_leveldb_options *options,
                                   struct err *err) MUST_USE;

/* Returns true if the library was built without snappy, by a trial in a new folder, which is removed. Such a one cannot read
 * the tables of other builds. */
bool backend_leveldb_lacks_snappy(const char *folder);

/* ---- memory ---- */

/* What survives a simulated crash: the rows, and which batches are durable. Outlives its backends. */
struct backend_memory;
struct backend_memory *backend_memory_new(size_t log_size_max);     /* bytes per log; 0: 64 KiB */
void backend_memory_free(struct backend_memory *memory);            /* none of its backends is open */
/* Returns a new memory with the durable rows of memory. */
struct backend_memory *backend_memory_clone(struct backend_memory *memory);
/* A backend on it; one at a time. Never fails. */
struct backend *backend_memory_open(struct backend_memory *memory);
/* A backend on a memory of its own, which goes when it is closed. */
struct backend *backend_memory_lone(void);
/* Batches written ever, and how many of the first of them are durable for certain. */
uint64_t backend_memory_batches(struct backend_memory *memory);
uint64_t backend_memory_durable(struct backend_memory *memory);
/* The disk is full, or has room again. Full, each write and flush is refused with NO_SPACE, and once one was, so
 * is each further one of this opening; the next one has what is durable alone. */
void backend_memory_fill(struct backend_memory *memory, bool is_full);
/* Frees the old values that no snapshot sees and no crash can bring back. */
void backend_memory_trim(struct backend_memory *memory);
/* Returns true if text is part of any value that is still kept, also of a deleted or replaced row. */
bool backend_memory_contains(struct backend_memory *memory, struct bytes text);
/* Makes a row that exists unreadable. is_value: only its present value, until that is repaired; else the row and all that is
 * written to it, as in a damaged table. */
void backend_memory_damage(struct backend_memory *memory, struct bytes key, bool is_value);
/* Returns true if a row is damaged in that way. */
bool backend_memory_is_damaged(struct backend_memory *memory, bool is_value);
/* Loses every batch after the first keep; keep is at or above durable (CHECKed). No backend is open. */
void backend_memory_crash(struct backend_memory *memory, uint64_t keep);
/* Drops what find_lost would find of those batches, as a loss of power does. */
void backend_memory_forget_lost(struct backend_memory *memory);

#endif
