#include "fs/kernel/watchers.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "fs/tree/fs.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/base/proc.h"

#define FILEID_INO64_GEN 0x81 /* the type of FUSE's file handles */

struct watchers {
    bool is_private, is_partial;
    dev_t device;
    struct watcher *list;               /* by ino */
    size_t count, capacity;
    int64_t due_ms;
};

struct watchers *watchers_new(bool is_private)
{
    struct watchers *watchers = mem_xzalloc(sizeof(*watchers));
    watchers->is_private = is_private;
    return watchers;
}

void watchers_free(struct watchers *watchers)
{
    if (!watchers)
        return;
    free(watchers->list);
    free(watchers);
}

int64_t watchers_due_ms(const struct watchers *watchers) { return watchers->due_ms; }

bool watchers_are_partial(const struct watchers *watchers) { return watchers->is_partial; }

/* ---- handles ---- */

struct watcher watcher_of_node(uint64_t ino, uint64_t node)
{
    const uint32_t words[] = {(uint32_t)(node >> 32), (uint32_t)node, KERNEL_GENERATION};
    struct watcher watcher = {
        .ino = ino, .handle_type = FILEID_INO64_GEN, .handle_size = sizeof(words)};
    memcpy(watcher.handle, words, sizeof(words));
    return watcher;
}

uint64_t watcher_node(const struct watcher *watcher)
{
    uint32_t words[2];
    memcpy(words, watcher->handle, sizeof(words));
    return (uint64_t)words[0] << 32 | words[1];
}

/* ---- a look ---- */

static void add(void *context, const struct watcher *watcher)
{
    struct watchers *watchers = context;
    if (watchers->count == WATCHERS_MAX) {
        watchers->is_partial = true;
        return;
    }
    if (watchers->count == watchers->capacity) {
        watchers->capacity = watchers->capacity ? 2 * watchers->capacity : 64;
        watchers->list =
            mem_xrealloc(watchers->list, watchers->capacity * sizeof(*watchers->list));
    }
    watchers->list[watchers->count++] = *watcher;
}

/* Notes that the process cannot be read, which matters unless it cannot be using the mount. */
static void note_refused(struct watchers *watchers, pid_t process)
{
    struct proc_status status;
    enum proc_answer answer =
        watchers->is_partial ? PROC_UNKNOWN : proc_read_status(process, &status);
    if (answer == PROC_YES)
        answer = proc_answer_of(!status.is_exiting && (!watchers->is_private || status.uid == getuid()));
    watchers->is_partial = answer != PROC_NO;
}

static void read_process(void *context, pid_t process)
{
    struct watchers *watchers = context;
    if (watcher_each(process, watchers->device, add, watchers) == PROC_UNKNOWN)
        note_refused(watchers, process);
}

static int by_ino(const void *a, const void *b)
{
    uint64_t left = ((const struct watcher *)a)->ino, right = ((const struct watcher *)b)->ino;
    return (left > right) - (left < right);
}

/* Returns what this thread has used of a core: how long it waited for one says nothing of the cost. */
static int64_t used_ns(void)
{
    struct timespec used;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return used.tv_sec * NS_PER_S + used.tv_nsec;
}

static int64_t interval_of(int64_t cost_ns)
{
    int64_t interval = cost_ns * WATCHERS_LOOK_SHARE / NS_PER_MS;
    if (interval < WATCHERS_LOOK_MS_MIN)
        return WATCHERS_LOOK_MS_MIN;
    return interval > WATCHERS_LOOK_MS_MAX ? WATCHERS_LOOK_MS_MAX : interval;
}

void watchers_look(struct watchers *watchers, uint64_t device)
{
    int64_t begun = used_ns();
    watchers->count = 0;
    watchers->device = device;
    watchers->is_partial = false;
    if (proc_each_process(read_process, watchers) != PROC_YES)
        watchers->is_partial = true;
    if (watchers->count)
        qsort(watchers->list, watchers->count, sizeof(*watchers->list), by_ino);
    watchers->due_ms = fs_now_ms() + interval_of(used_ns() - begun);
}

const struct watcher *watchers_find(const struct watchers *watchers, uint64_t ino, size_t *place)
{
    size_t low = *place, high = watchers->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (watchers->list[middle].ino < ino)
            low = middle + 1;
        else
            high = middle;
    }
    *place = low + 1;
    return low < watchers->count && watchers->list[low].ino == ino ? &watchers->list[low] : NULL;
}
