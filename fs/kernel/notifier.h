/* The notifier's thread and its queues. notify.h makes the items, and is the interface for other
 * folders.
 *
 *     invalidations ------------------------------> kernel
 *     delayed --> replays --+-- watched ----------> replay.h
 *                    ^      +-- not known --+
 *                    +------ undecided <----+       until the next search for watchers has ended
 *
 * The search finds out from /proc which files have inotify watches (watchers.h). A replay is
 * *ordered* if later invalidations must wait for it, as for the move of a folder. A SETTLE item
 * only calls back once the earlier items have run.
 *
 * Invariants
 *   - A replay runs after all earlier invalidations.
 *   - Invalidations overtake replays, except for an ordered one and those before it.
 *   - No invalidation waits for the search, which has a thread of its own.
 *   - A change is dropped as unwatched only by a search that began after the change.
 *
 * The functions are for the loop thread.
 */
#ifndef FS_KERNEL_NOTIFIER_H
#define FS_KERNEL_NOTIFIER_H

#include "fs/kernel/replay.h"

/* A replay keeps the mount busy, so that of a local change leaves time for a following umount. */
#define NOTIFIER_LOCAL_DELAY_MS 50

enum item_kind {
    ITEM_ENTRY,         /* invalidates name below parent */
    ITEM_ATTR,          /* invalidates the attributes of node */
    ITEM_PRUNE,         /* drops the unused nodes among the ids in name */
    ITEM_CHANGE,        /* replays change */
    ITEM_SETTLE_KERNEL, /* calls settled after all earlier invalidations */
    ITEM_SETTLE_ALL,    /* and after all earlier replays */
    ITEM_BARRIER,       /* the place of an ordered replay among the invalidations */
};

struct item {
    struct list link;
    enum item_kind kind;
    kv_rev revision; /* of its change; 0: it has none */
    uint64_t node, parent;
    struct replay_change change; /* its bytes are stored in name */
    bool is_ordered;             /* CHANGE: later invalidations wait for it */
    uint64_t searches;           /* how many searches had begun when it was queued */
    int64_t due_ms;              /* while it is delayed */
    void (*settled)(void *context);
    void *context;
    size_t name_size;
    uint8_t name[];
};

struct notifier;

/* Starts the thread. replay is borrowed; if it is NULL, no CHANGE may be queued. Fails with the
 * error of thread_start. */
enum err_code notifier_open(struct notifier **ret, struct kernel *kernel, struct replay *replay,
                            struct err *err) MUST_USE;
/* Drops the queued work, runs the callbacks of SETTLE items, and joins the threads. */
void notifier_close(struct notifier *notifier);
pid_t notifier_thread(const struct notifier *notifier);

struct item *notifier_item_new(enum item_kind kind, uint64_t node, uint64_t parent,
                               struct bytes name);
/* Queues item, or merges it into a recent one. Returns the number of queued items. */
size_t notifier_give(struct notifier *notifier, struct item *item);
/* Replaces the queued invalidations and replays with items, which becomes empty. SETTLE items stay,
 * and follow them. */
void notifier_replace(struct notifier *notifier, struct list *items);

/* Returns true if an invalidation is queued or running. */
bool notifier_is_invalidating(struct notifier *notifier);
/* These implement notify_first_untold, notify_set_past, notify_pause and notify_is_paused. */
kv_rev notifier_oldest_revision(struct notifier *notifier);
void notifier_set_past(struct notifier *notifier, kv_rev revision);
void notifier_pause(struct notifier *notifier, bool pauses);
bool notifier_is_paused(struct notifier *notifier);

#endif
