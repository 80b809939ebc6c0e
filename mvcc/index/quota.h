/* The quota: a replicated counter of the logical bytes of every version not compacted, and of live user
 * keys. Changed at apply alone; a compaction lowers it by its ENTRY_COMPACTED.
 *
 * Beside it each member counts the live bytes: keys and values of the newest versions. The rest of the counter
 * is history, which a compaction can free. This count differs between members (pinned.h), so apply never reads it.
 *
 * From LEVEL_HISTORY_SPACE on, the setting limits the *files*: the live bytes without the *spare* ones, which
 * are chunks that are staged for a save, and overwritten bytes that chunks still keep. To check that alike on all
 * members, and also for requests that are under way together, the files are split:
 *
 *     files = growth + base
 *
 * The *growth* is replicated: the net bytes that entries have added to the files since that level. The *base* is the
 * rest: what was there before, and the values that only pins keep. The member that proposes a request puts its own
 * base into the entry.
 *
 * File locks have to work at the ceiling, and while the alarm is raised, because programs lock before they read
 * or delete. What locks are charged then is the overdraft, a second replicated counter. It is limited to
 * QUOTA_OVERDRAFT_MAX, plus the tombstones of those locks. It falls with every byte that is freed, and ends when a
 * lock fits into the quota again.
 *
 * A rollback, undo, restore or pin that does not fit below the ceiling adds to the overdraft too, without a limit: it
 * cannot wait for a compaction, which may delete its source. The versions that it replaces and copies are freed later.
 *
 * Threads: the writer; quota_get from any thread (what quota_publish made visible last).
 */
#ifndef MVCC_QUOTA_H
#define MVCC_QUOTA_H

#include "mvcc/backend/batch.h"
#include "proto/quota_room.h"

struct quota;

struct quota *quota_new(void);
void quota_free(struct quota *quota);
/* From its row in column m; a missing row is all zeros. IO, CORRUPT. */
enum err_code quota_load(struct quota *quota, struct backend *backend, struct err *err) MUST_USE;

/* Whether bytes more fit below limit (a write that frees space asks with its reserve, see
 * QUOTA_RESERVE). NO_SPACE: "mvcc: database space exceeded". */
enum err_code quota_check(const struct quota *quota, uint64_t limit, uint64_t bytes, bool frees,
                          struct err *err) MUST_USE;
/* Whether the files may grow by bytes, or do not grow. base is that of the entry; uses_reserve is as frees. NO_SPACE. */
enum err_code quota_check_growth(const struct quota *quota, uint64_t base, uint64_t limit, int64_t bytes,
                                 bool uses_reserve, struct err *err) MUST_USE;
/* Returns the bytes that would fit below ceiling without any history. This member's own view. */
uint64_t quota_room(const struct quota *quota, uint64_t ceiling);
/* Admits an entry of file locks that adds at most bytes. If they do not fit below limit, or is_alarmed is set, all
 * charges until quota_overdraft_end add to the overdraft. NO_SPACE: the overdraft is used up. */
enum err_code quota_overdraft_begin(struct quota *quota, uint64_t limit, uint64_t bytes, bool is_alarmed,
                                    struct err *err) MUST_USE;
/* Likewise for a rollback and the like, which are always admitted. */
void quota_overdraft_force(struct quota *quota, uint64_t limit, uint64_t bytes);
void quota_overdraft_end(struct quota *quota);
void quota_charge(struct quota *quota, int64_t bytes);      /* never below 0: stops there */
void quota_count_keys(struct quota *quota, int64_t keys);   /* live user keys came or went */
void quota_count_live(struct quota *quota, int64_t bytes);  /* live bytes came or went */
/* Counts the change of the live bytes that is equal on all members, and the part of it that is spare. */
void quota_count_growth(struct quota *quota, int64_t live, int64_t spare);
/* Returns true if the live bytes are not known: another program wrote the store last. */
bool quota_lacks_live(const struct quota *quota);
void quota_set_live(struct quota *quota, uint64_t bytes);

/* Puts its row into the batch when it changed; before the batch is written. */
void quota_flush(struct quota *quota, struct batch *batch);
/* After the batch was written. */
void quota_publish(struct quota *quota);
/* Goes on from hash with the writer's counters. */
uint64_t quota_fold(const struct quota *quota, uint64_t hash);
void quota_get(struct quota *quota, uint64_t *ret_used, uint64_t *ret_keys);
struct quota_parts {
    uint64_t live, files, base, overdraft;      /* live is at most what is used */
};
struct quota_parts quota_get_parts(struct quota *quota);    /* as published; any thread */

#endif
