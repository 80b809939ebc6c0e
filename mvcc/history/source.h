/* What all queries about history share: the state that they read, and where the keys of a scope are
 * stored.
 *
 * Threads: whoever holds the view. Errors of everything fallible in this folder: IO, CORRUPT, and
 * BUSY if the view has a limit of steps.
 */
#ifndef MVCC_HISTORY_SOURCE_H
#define MVCC_HISTORY_SOURCE_H

#include "mvcc/index/index.h"
#include "mvcc/index/settings.h"
#include "proto/history.h"

struct change_row;

struct history_source {
    const struct view *view;
    kv_rev floor, newest;
    kv_rev erased_floor; /* only versions that it has superseded can be erased */
    kv_time floor_time;
    kv_time clock;      /* the highest stamp that was applied */
    uint64_t origin;    /* the seed of file ids */
    uint64_t publisher; /* not 0: edits may use only the pieces that this credential has staged */
    struct store_settings settings;
    struct clock_steps *clock_steps; /* for times.h */
    struct arena *arena;             /* of results */
    struct err *err;
};

/* Reads that very change. NOT_FOUND (no text): there is none above the floor. */
enum err_code history_read_change(const struct history_source *source, struct revision revision,
                                  struct change_row *ret) MUST_USE;

/* A key has up to three stored keys: its value, its record, and the record of its folder. */
enum key_part { PART_VALUE, PART_RECORD, PART_DIRECTORY, PART_COUNT };

/* Returns what the stored keys of part have before the user's key. */
struct bytes part_prefix(enum key_part part);
/* Returns the stored key, in arena. */
struct bytes part_key(enum key_part part, struct bytes key, struct arena *arena);
/* Returns true if the change of a stored key changes scope, and then the user's key in ret. */
bool scope_is_changed_by(const struct history_scope *scope, struct bytes stored, struct bytes *ret);

/* The stored keys of one part of a scope. They lie in [first, end), where end is as in struct
 * kv_range. This interval can have one run of keys that are outside the scope, such as "/a.txt"
 * between "/a" and "/a/x". resume is the first key after that run. */
struct scope_interval {
    struct bytes first, end, resume;
};
struct scope_interval scope_interval(const struct history_scope *scope, enum key_part part,
                                     struct arena *arena);

static inline enum key_part scope_part_count(const struct history_scope *scope)
{
    return scope->kind == HISTORY_FILE ? PART_DIRECTORY : PART_COUNT;
}

#endif
