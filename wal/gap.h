/* Damage in the durable part of a log: where the intact records resume, and how much the damaged
 * bytes can have held. replay.h decides whether the log is complete without them. Only reads. */
#ifndef WAL_GAP_H
#define WAL_GAP_H

#include "wal/reader.h"
#include "wal/record.h"

enum gap_content {
    GAP_FRAMING,    /* one record that adds nothing to the log: a HEAD, FLUSH or SEAL */
    GAP_ONE_RECORD, /* one record of any type */
    GAP_UNKNOWN,    /* any number of records */
};

struct gap {
    uint64_t segment, offset; /* of its first byte; segment 0: there is no gap */
    uint64_t size;            /* within that segment */
    enum record_fault fault;
    enum gap_content content;
};

/* Finds the first intact record at or after `from` that names its own position, and whose opening
 * is not below that of `from`. Sets *ret_place to what that record states about itself; its offset
 * is the size of the file if there is none. Errors: IO. */
MUST_USE enum err_code gap_find_record(struct reader *reader, const struct record_place *from,
                                       struct record_place *ret_place, struct err *err);

/* Sets size and content of a gap that begins in the reader's segment and is followed by the record
 * at `next`. Errors: IO. */
MUST_USE enum err_code gap_measure(struct gap *gap, struct reader *reader,
                                   const struct record_place *next, struct err *err);

#endif
