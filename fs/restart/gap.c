/* Brings a loaded filesystem up to the store, before it serves. The steps:
 *
 *     1. Tells the changes since the previous daemon's last told one, from history. What the kv
 *        tells meanwhile is queued.
 *     2. Waits until the store has all that the previous daemon has shown.
 *     3. Reads what the pages of writable maps were filled with.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "fs/kernel/notify.h"
#include "fs/open/inode.h"
#include "fs/restart/lost.h"
#include "fs/special/control.h"
#include "proto/base/mem.h"
#include "proto/history.h"

#define QUEUE_BYTES_MAX (64 * MIB) /* then everything counts as changed */
#define LOOK_MS 1
#define STALL_MS 5000 /* without a quorum or a source, the store may not get further */

struct restart_gap {
    struct restart *restart;
    struct fs_task task;
    struct fs_timer timer;
    struct history_query query;
    kv_rev covered; /* the changes up to it come from history, so the kv's are ignored */
    bool is_queueing, needs_reset, is_canceled;
    struct buf queue; /* struct history_event */
    struct arena arena;
    kv_rev reached; /* the store's revision in step 2, since reached_ms */
    int64_t reached_ms;
    uint32_t slot;     /* of the next node in step 3 */
    struct node *node; /* that is being read; referenced */
};

static struct restart_gap *gap_of(struct fs_task *task)
{
    return container_of(task, struct restart_gap, task);
}

static kv_rev revision_now(const struct fs *fs)
{
    struct kv_status status;
    kv_status_get(fs->kv, &status);
    return status.revision;
}

static void gap_free(struct restart_gap *gap)
{
    gap->restart->gap = NULL;
    gap->restart->covered = gap->needs_reset ? 0 : gap->covered;
    node_unref(&gap->restart->fs->nodes, gap->node);
    fs_timer_cancel(&gap->timer);
    task_release(&gap->task);
    buf_release(&gap->queue);
    arena_release(&gap->arena);
    free(gap);
}

/* ---- 3: pages ---- */

static void read_next_pages(struct restart_gap *gap);

static void on_pages_read(struct fs_task *task, enum err_code code)
{
    struct restart_gap *gap = gap_of(task);
    struct node *node = gap->node;
    struct image *image = node->inode.source;
    const struct kv_item *item = code || !image ? NULL : content_item(content_of(image), task);
    struct rope content = {0};
    if (item) {
        content_decode(task->fs->handles, item, &content);
        inode_restore_twin(node, &content);
        rope_release(&content);
    } else {
        lost_pages(task->fs, node);
    }
    node_unref(&task->fs->nodes, node);
    gap->node = NULL;
    read_next_pages(gap);
}

static void read_next_pages(struct restart_gap *gap)
{
    struct restart *restart = gap->restart;
    const struct ids *nodes = &restart->fs->nodes.ids;
    while (!gap->is_canceled && gap->slot < nodes->slot_count) {
        struct node *node = nodes->slots[gap->slot++].item;
        if (!node || !inode_may_be_dirty(node) || !node->inode.source || node->has_lost_pages)
            continue;
        struct image *image = node->inode.source;
        if (image->staging.begun || content_of(image)->is_kept) { /* it was carried (carry.h) */
            inode_restore_twin(node, image->staging.begun ? staging_view(&image->staging)
                                                          : &image->content->rope);
            continue;
        }
        const struct content *content = image->content;
        gap->node = node_ref(node);
        content_prepare_read(content, &gap->task, content->mod_revision);
        task_submit(&gap->task, on_pages_read);
        return;
    }
    bool is_canceled = gap->is_canceled;
    gap_free(gap);
    if (is_canceled)
        return;
    restart_note_told(restart);
    control_resume(restart->fs);
    restart->calls.ready(restart->calls.context);
}

/* ---- 2: the store ---- */

static void await_store(struct fs_timer *timer)
{
    struct restart_gap *gap = container_of(timer, struct restart_gap, timer);
    struct restart *restart = gap->restart;
    kv_rev revision = revision_now(restart->fs), shown = restart->previous.observed;
    if (revision != gap->reached) {
        gap->reached = revision;
        gap->reached_ms = fs_now_ms();
        restart->calls.progress(restart->calls.context);
    }
    if (revision < shown && fs_now_ms() - gap->reached_ms < STALL_MS) {
        fs_timer_set(restart->fs, timer, LOOK_MS);
        return;
    }
    if (revision < shown) {
        fs_say(restart->fs, LOG_LEVEL_WARNING,
               "the mount has shown revision %" PRId64 ", but only has %" PRId64
               " until it reaches the cluster",
               shown, revision);
        notify_everything(restart->fs);
    }
    read_next_pages(gap);
}

/* ---- 1: changes ---- */

static void tell(struct restart *restart, const struct history_event *events, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (events[i].move)
            restart_tell_move(restart, events[i].move, events[i].changed.revision, false);
        else
            restart_tell_change(restart, &events[i].changed);
}

static void end_history(struct restart_gap *gap)
{
    gap->is_queueing = false;
    if (gap->needs_reset)
        restart_tell_reset(gap->restart);
    tell(gap->restart, (const struct history_event *)gap->queue.data,
         gap->queue.size / sizeof(struct history_event));
    gap->reached_ms = fs_now_ms();
    await_store(&gap->timer);
}

static void read_history(struct restart_gap *gap, kv_rev after);

static void on_history_read(struct fs_task *task, enum err_code code)
{
    struct restart_gap *gap = gap_of(task);
    struct restart *restart = gap->restart;
    if (gap->is_canceled) {
        gap_free(gap);
    } else if (code != ERR_OK) {
        gap->needs_reset = true;
        end_history(gap);
    } else {
        restart->calls.progress(restart->calls.context);
        tell(restart, task->kv.history->events, task->kv.history->count);
        read_history(gap, task->kv.history->next);
    }
}

static void read_history(struct restart_gap *gap, kv_rev after)
{
    if (after >= gap->covered) {
        end_history(gap);
        return;
    }
    gap->query = (struct history_query){.kind = HISTORY_EVENTS,
                                        .revision = after,
                                        .other = gap->covered,
                                        .serializable = true,
                                        .is_internal = true};
    task_prepare(&gap->task, KV_HISTORY_QUERY)->query = &gap->query;
    task_submit(&gap->task, on_history_read);
}

void gap_take(struct restart *restart, const struct kv_changed *changed, const struct kv_move *move)
{
    struct restart_gap *gap = restart->gap;
    if (!changed || gap->queue.size + gap->arena.taken > QUEUE_BYTES_MAX) {
        gap->needs_reset = true;
        gap->covered = gap->is_queueing ? gap->covered : 0;
        if (!gap->is_queueing)
            restart_tell_reset(restart);
        return;
    }
    struct history_event event = {*changed, move};
    if (changed->revision <= gap->covered)
        return;
    if (!gap->is_queueing) {
        tell(restart, &event, 1);
        return;
    }
    event.changed.key = arena_copy(&gap->arena, changed->key);
    if (move) {
        struct kv_move *copy = ARENA_NEW(&gap->arena, struct kv_move);
        *copy = *move;
        copy->from = arena_copy(&gap->arena, move->from);
        copy->to = arena_copy(&gap->arena, move->to);
        event.move = copy;
    }
    buf_append(&gap->queue, bytes_of(&event, sizeof(event)));
}

/* Reports again that the file of node was removed, because the previous daemon may have died before
 * its watchers heard of it. If node has no name, history does not lead to it. Otherwise the mark is
 * only cleared. */
static void tell_ended(struct restart *restart, struct node *node)
{
    struct buf key = {0};
    node->has_ended = node->removed;
    if (!node->removed || node->kind != NODE_LIVE || node_has_links(node))
        return;
    node_key(restart->fs, node, &key);
    notify_change(restart->fs,
                  &(struct notify_place){.node = node, .key = buf_bytes(&key), .has_ended = true},
                  0);
    buf_release(&key);
}

static void begin(struct fs_timer *timer)
{
    struct restart_gap *gap = container_of(timer, struct restart_gap, timer);
    struct restart *restart = gap->restart;
    const struct mount_state *previous = &restart->previous;
    const struct ids *nodes = &restart->fs->nodes.ids;
    for (uint32_t slot = 0; previous->told < previous->observed && slot < nodes->slot_count; slot++)
        if (nodes->slots[slot].item && ((struct node *)nodes->slots[slot].item)->has_ended)
            tell_ended(restart, nodes->slots[slot].item);
    timer->fire = await_store;
    /* If everything has to be told, history is still needed for the renames. */
    gap->needs_reset |= previous->told == 0;
    read_history(gap, previous->told ? previous->told : previous->observed - 1);
}

void gap_begin(struct restart *restart)
{
    struct restart_gap *gap = restart->gap = mem_xzalloc(sizeof(*gap));
    kv_rev revision = revision_now(restart->fs), told = restart->previous.told;
    gap->restart = restart;
    gap->covered = revision > told ? revision : told;
    gap->is_queueing = true;
    notify_set_past(restart->fs, restart->previous.observed > gap->covered
                                     ? restart->previous.observed
                                     : gap->covered);
    task_init(&gap->task, restart->fs);
    fs_timer_init(&gap->timer, begin);
    fs_timer_set(restart->fs, &gap->timer, 0);
}

void gap_cancel(struct restart *restart)
{
    struct restart_gap *gap = restart->gap;
    gap->is_canceled = true;
    if (gap->task.kv.owner)
        task_interrupt(&gap->task);
    else
        gap_free(gap);
}
