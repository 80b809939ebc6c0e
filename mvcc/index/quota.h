/* The quota: a replicated counter of the logical bytes of every version not compacted, and of live user
 * keys. Changed at apply alone; a compaction lowers it by its ENTRY_COMPACTED.
 *
 * Beside it each member counts the live bytes: keys and values of the newest versions. The rest of the quota
 * is history, which a compaction can free. This count decides nothing at apply, and is no part of the hash.
 *
 * File locks have to work while the quota is full or the alarm is raised, because programs lock before they read
 * or delete. What locks are charged then is the overdraft, a second replicated counter. It is limited to
 * QUOTA_OVERDRAFT_MAX, plus the tombstones of those locks. It falls with every byte that is freed, and ends when a
 * lock fits into the quota again.
 *
 * A rollback that does not fit adds to the overdraft too, without a limit: the bad change may be what has filled the
 * quota. The versions that it replaces and copies are freed by the next compaction.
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
/* Admits an entry of file locks that adds at most bytes. If they do not fit below limit, or is_alarmed is set, all
 * charges until quota_overdraft_end add to the overdraft. NO_SPACE: the overdraft is used up. */
enum err_code quota_overdraft_begin(struct quota *quota, uint64_t limit, uint64_t bytes, bool is_alarmed,
                                    struct err *err) MUST_USE;
/* Likewise for a rollback, which is always admitted. */
void quota_overdraft_force(struct quota *quota, uint64_t limit, uint64_t bytes);
void quota_overdraft_end(struct quota *quota);
uint64_t quota_overdraft(struct quota *quota);              /* as published; any thread */
/* Returns the writer's counters; the other fields are zero. */
struct quota_usage quota_usage(const struct quota *quota);
void quota_charge(struct quota *quota, int64_t bytes);      /* never below 0: stops there */
void quota_count_keys(struct quota *quota, int64_t keys);   /* live user keys came or went */
void quota_count_live(struct quota *quota, int64_t bytes);  /* live bytes came or went */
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
/* Returns the live bytes, at most as many as are used; any thread. */
uint64_t quota_live(struct quota *quota);

#endif
