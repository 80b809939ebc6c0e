/* Resolves the saves whose outcome was unknown when their files were closed (conflict.h).
 *
 * A struct settling owns one such attempt (attempt.h). Every LOOK_MS it reads the key behind a read
 * barrier, which succeeds once there is a quorum, and then searches history for the attempt. If the
 * attempt took effect, and the conflict has no changes that were made after the attempt, the
 * conflict is deleted.
 */
#include <stdlib.h>

#include "fs/open/conflict.h"
#include "fs/open/handles.h"
#include "proto/base/mem.h"

#define LOOK_MS 1000
/* While the base of an attempt is still the newest version, its transaction may yet arrive from a
 * member that had lost its leader. After so many reads with that result, the attempt counts as not
 * saved. */
#define LOOKS_MAX 3

struct settlings {
    struct fs *fs;
    struct list all;
    uint32_t running;
};

struct settling {
    struct list link;
    struct settlings *of;
    struct fs_task task;
    struct fs_timer again;
    struct attempt attempt;
    uint64_t conflict;
    bool has_more; /* the conflict also has changes that were made after the attempt */
    uint32_t looks;
};

static void settling_free(struct settling *settling)
{
    fs_timer_cancel(&settling->again);
    list_remove(&settling->link);
    attempt_close(&settling->attempt);
    task_release(&settling->task);
    free(settling);
}

static void look_later(struct settling *settling)
{
    task_clear(&settling->task);
    if (!settling->of->fs->stopping)
        fs_timer_set(settling->of->fs, &settling->again, LOOK_MS);
}

static void end(struct settling *settling, bool is_saved)
{
    conflict_settle(settling->of->fs, settling->conflict, is_saved && !settling->has_more);
    settling_free(settling);
}

/* The file has not changed since the attempt, which may therefore still take effect. */
static void on_open(struct settling *settling)
{
    if (++settling->looks < LOOKS_MAX)
        look_later(settling);
    else
        end(settling, false);
}

static void on_settled(struct fs_task *task, enum err_code code)
{
    struct settling *settling = container_of(task, struct settling, task);
    settling->of->running--;
    if (code != ERR_OK)
        look_later(settling);
    else if (settling->attempt.outcome == ATTEMPT_OPEN)
        on_open(settling);
    else
        end(settling, settling->attempt.outcome == ATTEMPT_HAPPENED);
}

/* The read of the key has ended. If the attempt was to create the file, and the file does not
 * exist, the attempt has not taken effect so far. */
static void on_current(struct fs_task *task, enum err_code code)
{
    struct settling *settling = container_of(task, struct settling, task);
    const struct kv_range_result *range = &task->kv.result.range;
    bool creates = settling->attempt.creates;
    if (code == ERR_OK && (!creates || range->count)) {
        attempt_settle(&settling->attempt, task,
                       creates ? range->items[0].create_revision : task->kv.revision, on_settled);
        return;
    }
    settling->of->running--;
    if (code == ERR_OK)
        on_open(settling);
    else
        look_later(settling);
}

static void look(struct fs_timer *timer)
{
    struct settling *settling = container_of(timer, struct settling, again);
    struct kv_request *request = task_prepare(&settling->task, KV_RANGE);
    request->range = (struct kv_range){.key = buf_bytes(&settling->attempt.key), .keys_only = true};
    settling->of->running++;
    task_submit(&settling->task, on_current);
}

void settlings_add(struct settlings *settlings, struct image *image, uint64_t number)
{
    struct settling *settling = mem_xzalloc(sizeof(*settling));
    settling->of = settlings;
    settling->conflict = number;
    settling->has_more = staging_is_live(&image->staging);
    settling->attempt = image->attempt;
    image->attempt = (struct attempt){0};
    task_init(&settling->task, settlings->fs);
    fs_timer_init(&settling->again, look);
    list_push_back(&settlings->all, &settling->link);
    fs_timer_set(settlings->fs, &settling->again, LOOK_MS);
}

struct settlings *settlings_new(struct fs *fs)
{
    struct settlings *settlings = mem_xzalloc(sizeof(*settlings));
    settlings->fs = fs;
    list_init(&settlings->all);
    return settlings;
}

void settlings_free(struct settlings *settlings)
{
    LIST_FOR_EACH_SAFE(link, &settlings->all)
        settling_free(container_of(link, struct settling, link));
    free(settlings);
}

bool settlings_are_idle(const struct settlings *settlings)
{
    return settlings->running == 0;
}
