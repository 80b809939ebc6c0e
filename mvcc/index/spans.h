/* An index in memory of the ranges that clients read, so that a count does not walk the keys and a
 * list does not walk their old versions.
 *
 * A span is an interval of about a hundred users' keys that a reader has walked (span_cursor.h):
 *
 *     keys    |--- span ---|--- span ---|   gap   |--- span ---|
 *     count        128          131                    97
 *     rows         yes          evicted                yes
 *
 * Each span also remembers the last 32 changes of its count, and the keys that have changed since
 * its rows were made.
 *
 * The writer reports each change of a key, which keeps the counts current. Undoing the last changes
 * gives the count at an older revision. The rows are the live versions at one revision, with the
 * values that are inline; a reader at a later one looks up only the keys that changed in between.
 *
 * Invariants
 *   - Spans do not overlap. Any span, or its rows, can be dropped at any time.
 *   - A change is reported before a snapshot can show it. So the index knows all changes up to the
 *     revision of any reader, and what it knows of later ones does not affect that reader.
 *   - Nothing is stored or replicated. The index is empty when a store is opened.
 *
 * Intervals are [from, to); an empty "to" is the end of all keys. Any thread: calls take a lock,
 * and do no I/O.
 */
#ifndef MVCC_INDEX_SPANS_H
#define MVCC_INDEX_SPANS_H

#include "proto/base/limits.h"
#include "proto/kv.h"

struct span_limits {
    size_t keys;         /* of a new span; one that grows to four times as many is dropped */
    size_t steps_min;    /* a walk of fewer steps (batch.h) is not worth a span */
    size_t spans_bytes;  /* of all spans without their rows; then no more are added */
    size_t rows_bytes;   /* of all rows; then the least recently used are evicted */
    size_t recent_count; /* a walk is indexed only if at most so many changes followed it */
};

/* At most 50 MiB. The spans of a million keys of 60 bytes take 4 MiB. */
#define SPAN_LIMITS_DEFAULT ((struct span_limits){128, 64, 16 * MIB, 32 * MIB, 16384})

struct spans;

/* For a store that is at revision. */
struct spans *spans_new(kv_rev revision, struct span_limits limits);
void spans_free(struct spans *spans); /* accepts NULL */
const struct span_limits *spans_limits(const struct spans *spans);
/* Returns the bytes that count for spans_bytes and rows_bytes. */
size_t spans_memory(struct spans *spans);

/* Reports a new version of a user's key. delta: 1 if it creates the key, -1 if it deletes it, else
 * 0. Accepts NULL. */
void spans_note(struct spans *spans, struct bytes key, kv_rev revision, int delta);

/* Returns true if a is before b. Either is a key or the end of all keys. */
static inline bool span_is_before(struct bytes a, struct bytes b)
{
    return a.size && (!b.size || bytes_compare(a, b) < 0);
}

/* The span or gap that contains a key, for a reader at one revision. */
struct span_place {
    enum {
        SPAN_ROWS,      /* a span with rows, which are valid except for the changed keys */
        SPAN_NO_ROWS,   /* a span without usable rows; the index would accept them */
        SPAN_GAP,       /* a gap in which the index would accept new spans */
        SPAN_UNINDEXED, /* the index accepts nothing: the revision is too old, or it is full */
    } kind;
    struct buf from, to; /* "from" is empty before the first span */
    struct blob *rows;   /* a reference of the caller */
    struct buf changed;  /* for each, unordered and with repetitions: size (4), key */
};

/* Counts a read; the age of spans is measured in reads. */
void spans_begin_read(struct spans *spans);
/* Fills in place, which is zeroed or used before. */
void spans_find(struct spans *spans, struct bytes key, kv_rev at, struct span_place *place);
/* Adds to *total the live keys at revision at of adjacent spans that begin at *from and end at or
 * before to, and advances *from. Returns false if there is no such span. It may stop early. */
bool spans_count(struct spans *spans, struct buf *from, struct bytes to, kv_rev at, int64_t *total);
/* Offers the result of a walk at revision at: of a whole span, or of a part of a gap. rows may be
 * NULL; the index takes its own reference. */
void spans_offer(struct spans *spans, struct bytes from, struct bytes to, kv_rev at, int64_t count,
                 struct blob *rows);

#endif
