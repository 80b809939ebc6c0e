#include "cluster/member/storage/reapply.h"

#include <stdlib.h>

#include "proto/base/mem.h"

struct store_replay reapply_gather(const struct snapshotter *snapshotter)
{
    struct common *common = snapshotter->common;
    raft_index first = raftlog_first(&common->raftlog), applied = store_applied(common->store);
    size_t count = applied >= first ? (size_t)(applied - first + 1) : 0;
    /* One more element avoids an allocation of size 0. */
    struct entry *entries = mem_xalloc((count + 1) * sizeof *entries);
    struct bytes *configurations = mem_xzalloc((count + 1) * sizeof *configurations);
    for (size_t i = 0; i < count; i++) {
        entries[i] = *raftlog_get(&common->raftlog, first + i);
        blob_ref(entries[i].payload);
        if (entries[i].type != ENTRY_NORMAL)
            configurations[i] = snapshotter_membership_at(snapshotter, first + i);
    }
    return (struct store_replay){entries, configurations, count};
}

void reapply_release(struct store_replay *replay)
{
    for (size_t i = 0; i < replay->count; i++)
        blob_unref(replay->entries[i].payload);
    free((void *)(uintptr_t)replay->entries);
    free((void *)(uintptr_t)replay->configurations);
    *replay = (struct store_replay){0};
}
