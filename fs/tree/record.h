/* Tracks which nodes, handles and locks have changed, for the table that outlives the daemon
 * (fs/restart). Each of them embeds a record. Whoever changes a field that is stored touches the
 * record in the same step. The table gets all touched records at once, before the next response.
 *
 * Without a table, these calls do nothing. Loop thread only.
 */
#ifndef FS_RECORD_H
#define FS_RECORD_H

#include "proto/base/bytes.h"
#include "proto/base/list.h"

/* The numbers are stored. Records are restored in this order. */
enum record_kind {
    RECORD_MOUNT,
    RECORD_CONNECTION,
    RECORD_NODE,
    RECORD_IMAGE,
    RECORD_HANDLE,
    RECORD_LOCKS,
    RECORD_DIRECTORY,
    RECORD_TEXT,    /* the content of an open file in .fs */
    RECORD_STREAM,  /* an open .fs/watch */
    RECORD_ESTALE,  /* the threads that have recently got ESTALE */
    RECORD_REQUEST, /* a waiting request that an upgrade passes on */
    RECORD_KIND_COUNT
};

struct fs_op;

struct records {
    struct list touched;
    struct buf dropped; /* the places of the records that the next commit deletes, 8 bytes each */
    /* Writes the touched records to the table; NULL if there is no table. op is the request that is
     * about to get its response, or NULL. */
    void (*commit)(struct records *records, const struct fs_op *op);
};

struct record {
    struct list touched;
    struct records *records;
    uint64_t place; /* in the table; 0: none */
    enum record_kind kind;
};

static inline bool records_are_kept(const struct records *records)
{
    return records->commit != NULL;
}

static inline void record_touch(struct record *record)
{
    if (records_are_kept(record->records) && list_is_empty(&record->touched))
        list_push_back(&record->records->touched, &record->touched);
}

static inline void records_commit(struct records *records, const struct fs_op *op)
{
    if (records_are_kept(records))
        records->commit(records, op);
}

/* Includes record_touch. */
void record_init(struct record *record, struct records *records, enum record_kind kind);
/* Call it before the owner is freed. */
void record_drop(struct record *record);

/* ---- encoding ----
 *
 * A list of fields is a macro, LIST(X), with X(member) for integers, enums and flags. New fields go
 * to its end: a reader skips those that it does not know, and takes missing ones as 0. */

void fields_put(struct buf *ret, const uint64_t *values, size_t count);
void fields_get(struct cursor *from, uint64_t *values, size_t count);
void field_put_bytes(struct buf *ret, struct bytes bytes);
struct bytes field_get_bytes(struct cursor *from);

/* NOLINTBEGIN(bugprone-macro-parentheses): the arguments are members and macros */
#define FIELD_VALUE(member) (uint64_t) fields_of->member,
#define FIELD_ZERO(member) 0,
#define FIELD_ASSIGN(member) fields_of->member = (__typeof__(fields_of->member))*field++;

/* FIELDS_PUT appends the members of *object that LIST names: their count, and each as a varint.
 * FIELDS_GET reads them back into *object. Both go through an array of uint64_t. */
#define FIELDS_PUT(ret, LIST, object)                                                              \
    do {                                                                                           \
        const __typeof__(*(object)) *fields_of = (object);                                         \
        const uint64_t fields[] = {LIST(FIELD_VALUE)};                                             \
        fields_put(ret, fields, ARRAY_COUNT(fields));                                              \
    } while (0)

#define FIELDS_GET(from, LIST, object)                                                             \
    do {                                                                                           \
        __typeof__(*(object)) *fields_of = (object);                                               \
        uint64_t fields[] = {LIST(FIELD_ZERO)};                                                    \
        const uint64_t *field = fields;                                                            \
        fields_get(from, fields, ARRAY_COUNT(fields));                                             \
        LIST(FIELD_ASSIGN)                                                                         \
    } while (0)
/* NOLINTEND(bugprone-macro-parentheses) */

#endif
