/* The state of the backend that keeps large values in files, and only pointers to them in LevelDB's
 * tables (values.h). values.c reads and writes them, and values_collect.c reclaims their space. */
#ifndef MVCC_VALUES_INTERNAL_H
#define MVCC_VALUES_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "mvcc/backend/seek_budget.h"
#include "mvcc/backend/value_files.h"
#include "mvcc/backend/values.h"

struct collector;

struct values {
    struct backend backend;
    struct backend *tables;
    bool (*may_end_log)(struct backend *tables);
    char *folder;
    struct value_files *files;
    struct collector *collector;
    struct seek_budget seek_budget;
    atomic_bool is_enabled;

    /* Bytes of values since the opening, and how many of them the last checkpoint covered. */
    _Atomic uint64_t written, checkpointed;

    pthread_mutex_t write_lock; /* of the rest, of writes to the tables, and of appends */
    struct err failure;         /* of an earlier write or sync */
    unsigned merges;            /* calls under way that may end the log at any moment */
    struct value_extent end;    /* the row VALUES_END_ROW */
    struct arena arena;         /* of one write */
};

/* values.c */

/* Returns NULL if backend has no value files. */
struct values *values_of(const struct backend *backend);
/* Returns true if this row of the tables is a pointer. */
bool values_decode_pointer(struct bytes key, struct bytes stored, struct value_pointer *ret);

/* As value_files_read, for the row with this key. Notes damage. */
enum err_code values_read(struct values *values, struct bytes key,
                          const struct value_pointer *pointer, uint8_t *to,
                          struct err *err) MUST_USE;

/* A row of the tables as it was read, and its value. */
struct value_move {
    struct bytes key, stored, value;
};

/* Appends the values of those rows that have not changed since, and points the rows to them. */
enum err_code values_move(struct values *values, const struct value_move *moves, size_t count,
                          struct err *err) MUST_USE;
/* Makes all earlier writes durable. BUSY: that did not succeed beside the writer. */
enum err_code values_make_durable(struct values *values, struct err *err) MUST_USE;

/* values_collect.c */

struct collector *collector_new(void);
void collector_free(struct collector *collector);
/* Makes a pass due if the last one lacked space that is free now, or if the disk is tight and a
 * pass can free some of it. */
void collector_resume(struct values *values);

#endif
