/* A kv over the store of a backup. It serves reads, and refuses all else with READ_ONLY. There is
 * no log, lease timer or compaction, so its state never changes.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_BACKUP_ARCHIVE_KV_H
#define CLUSTER_BACKUP_ARCHIVE_KV_H

#include "cluster/platform/clock.h"
#include "mvcc/store/store.h"

struct archive_kv {
    struct kv kv;
    struct list queue;

    /* Set before archive_kv_init, and borrowed. */
    struct store *store;
    struct clock *clock;
    uint64_t origin_id;          /* see kv_status */
    void (*wake)(void *context); /* asks for archive_kv_turn */
    void *context;
};

void archive_kv_init(struct archive_kv *archive);
/* Answers the requests that were submitted so far. */
void archive_kv_turn(struct archive_kv *archive);
bool archive_kv_is_idle(const struct archive_kv *archive);

#endif
