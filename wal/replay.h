/* From records, in the order of the log, to what they add up to: the last state, the last mark, the
 * entries above it. Pure.
 *
 * A later entry replaces an earlier one of the same index and all behind it. A mark drops what it
 * covers, but for the last few. The oldest segment of a log may begin anywhere, since released ones are gone: until the
 * end a gap between mark and first entry is allowed, then a later mark must have closed it.
 *
 * Damaged records (replay_gap) may have been anything. So whatever they could have changed is in doubt
 * until a later record replaces it, and a log with a doubt left at its end is not whole.
 */
#ifndef WAL_REPLAY_H
#define WAL_REPLAY_H

#include "wal/gap.h"

/* For each thing that is in doubt, the last gap that may have held it. */
struct doubts {
    struct gap state, mark, note;
};

struct replay {
    struct hard_state state;
    struct snapshot_mark mark;
    struct entry *entries;      /* consecutive */
    size_t count, capacity;
    struct entry *covered;      /* consecutive, and the last is the mark's; see wal_recovery */
    size_t covered_count;
    raft_index last;            /* of the last entry, or the mark's */
    bool seen_entry;
    struct buf note;            /* the last one */
    struct doubts doubts;
    struct gap entry_gap;       /* the last one that may have held entries; all before it are dropped */
    raft_index hidden_last;     /* the log may reach up to here within that gap; 0: it does not */
    /* While that gap is one record and hidden_last is the entry after the last known one: the doubts that
     * remain if the record turns out to have been that entry. */
    struct doubts doubts_if_entry;
};

void replay_release(struct replay *replay);

/* Takes in one STATE, ENTRY, MARK or note (others are nothing to it); NULL, or why it cannot follow
 * what came before (a static text). */
const char *replay_record(struct replay *replay, const struct record *record);

/* Takes in damaged records. */
void replay_gap(struct replay *replay, const struct gap *gap);

/* The last word: NULL, or why the log cannot be whole. *ret_cause is then the gap that is the reason;
 * its segment is 0 if there is none. */
const char *replay_end(const struct replay *replay, struct gap *ret_cause);

#endif
