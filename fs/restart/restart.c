/* Wraps the filesystem's dispatch function and its observer of the kv. So it sees each request
 * first, for lost.h and pause.c, and can record how far the kernel has been told of the store's
 * changes. The next daemon continues from there (gap.c). It also commits the touched records to the
 * table. */
#include <stdlib.h>
#include <unistd.h>

#include "fs/kernel/invalidate.h"
#include "fs/kernel/invisible.h"
#include "fs/kernel/notify.h"
#include "fs/request/dir.h"
#include "fs/restart/carry.h"
#include "fs/restart/load.h"
#include "fs/restart/lost.h"
#include "fs/special/control.h"
#include "fs/special/stream.h"
#include "fs/tree/cache.h"
#include "proto/base/mem.h"

/* The time between two updates of state.told. After a crash, watchers may get the events of this
 * time again. */
#define TOLD_MS 20

/* ---- the table ---- */

static void update_state(struct restart *restart)
{
    const struct fs *fs = restart->fs;
    struct mount_state *state = &restart->state, old = *state;
    state->moved = fs->moved_revision;
    state->node_ids = ids_reserved(&fs->nodes.ids);
    state->handle_ids = ids_reserved(&fs->handles->ids);
    state->directory_ids = ids_reserved(dirs_ids(fs));
    state->text_ids = ids_reserved(control_text_ids(fs));
    state->stream_ids = ids_reserved(streams_ids(fs));
    state->has_invisible_callers = fs->has_invisible_callers;
    if (state->moved != old.moved || state->node_ids != old.node_ids ||
        state->handle_ids != old.handle_ids || state->directory_ids != old.directory_ids ||
        state->text_ids != old.text_ids || state->stream_ids != old.stream_ids ||
        state->has_invisible_callers != old.has_invisible_callers)
        record_touch(&restart->state_record);
}

/* Most requests change only their own node and handle. */
static void touch_for(const struct fs_op *op)
{
    enum kernel_kind kind = op->request.kind;
    struct handle *handle = kind == KERNEL_RELEASE ? NULL : handle_of(op);
    bool is_read = kind == KERNEL_READ && op->request.has_lock_owner;
    if (op->node && kind != KERNEL_LOOKUP && !is_read)
        record_touch(&op->node->record);
    if (handle)
        record_touch(&handle->record);
}

static void commit(struct records *records, const struct fs_op *op)
{
    struct restart *restart = container_of(records, struct fs, nodes.records)->restart;
    if (op)
        touch_for(op);
    update_state(restart);
    for (size_t at = 0; at < records->dropped.size; at += sizeof(uint64_t))
        table_remove(restart->table, get_le64(records->dropped.data + at));
    buf_clear(&records->dropped);
    for (struct list *link; (link = list_pop_front(&records->touched)) != NULL;) {
        struct record *record = container_of(link, struct record, touched);
        buf_clear(&restart->scratch);
        record_encode(record, &restart->scratch);
        record->place = table_put(restart->table, record->place, buf_bytes(&restart->scratch));
    }
    table_commit(restart->table);
    if (!table_is_void(restart->table))
        return;
    fs_say(restart->fs, LOG_LEVEL_WARNING,
           "the table of open files cannot grow; a crash now needs a remount");
    restart_forget(restart->fs);
}

enum err_code restart_keep(struct fs *fs, int *ret_fd, struct err *err)
{
    struct restart *restart = fs->restart;
    if (!restart->table) {
        enum err_code code = table_create(&restart->table, err);
        if (code)
            return code;
        fs->nodes.records.commit = commit;
        records_touch_all(restart);
        /* Their places are those of an earlier table. */
        LIST_FOR_EACH(link, &fs->nodes.records.touched)
            container_of(link, struct record, touched)->place = 0;
    }
    record_touch(&restart->facts_record);
    restart_note_told(restart);
    if (!restart->table)
        return err_set(err, ERR_IO, "there is no memory for the table of open files");
    *ret_fd = table_fd(restart->table);
    return ERR_OK;
}

void restart_forget(struct fs *fs)
{
    struct records *records = &fs->nodes.records;
    records->commit = NULL;
    buf_clear(&records->dropped);
    while (list_pop_front(&records->touched))
        continue;
    fs_timer_cancel(&fs->restart->told_timer);
    table_close(fs->restart->table);
    fs->restart->table = NULL;
}

bool restart_is_kept(const struct fs *fs)
{
    return fs->restart->table != NULL;
}

struct restart_facts *restart_facts(struct fs *fs)
{
    return &fs->restart->facts;
}

/* ---- the changes of the store ---- */

/* Sets state.told to the revision before the first change that is still queued in the notifier. It
 * runs between two turns of the loop, when the nodes have followed this mount's own changes too. */
void restart_note_told(struct restart *restart)
{
    struct fs *fs = restart->fs;
    struct mount_state *state = &restart->state;
    kv_rev untold = notify_first_untold(fs);
    kv_rev told = untold && untold <= restart->heard ? untold - 1 : restart->heard;
    if (!restart->gap && (told > state->told || untold == NOTIFY_EVERYTHING))
        state->told = told;
    record_touch(&restart->state_record);
    records_commit(&fs->nodes.records, NULL);
    if (restart->table && state->told < state->observed)
        fs_timer_set(fs, &restart->told_timer, TOLD_MS);
}

static void on_told_timer(struct fs_timer *timer)
{
    restart_note_told(container_of(timer, struct restart, told_timer));
}

static void observe(struct restart *restart, kv_rev revision)
{
    if (restart->state.observed < revision)
        restart->state.observed = revision;
    restart->heard = revision;
    record_touch(&restart->state_record);
    if (restart->table && list_is_empty(&restart->told_timer.link))
        fs_timer_set(restart->fs, &restart->told_timer, TOLD_MS);
}

void restart_tell_change(struct restart *restart, const struct kv_changed *changed)
{
    if (!(changed->changes & KV_CHANGED_LOCK))
        observe(restart, changed->revision);
    restart->observer.changed(&restart->fs->observer, changed);
}

void restart_tell_move(struct restart *restart, const struct kv_move *move, kv_rev revision,
                       bool own)
{
    observe(restart, revision);
    restart->observer.moved(&restart->fs->observer, move, revision, own);
}

void restart_tell_reset(struct restart *restart)
{
    struct fs *fs = restart->fs;
    restart->observer.reset(&fs->observer);
    restart->state.told = restart->covered = 0;
    if (!restart->gap) /* a client mount may have adopted an older state */
        restart->state.observed = 0;
    observe(restart, fs->changed_revision);
}

static struct restart *restart_of(struct kv_observer *observer)
{
    return container_of(observer, struct fs, observer)->restart;
}

static void on_changed(struct kv_observer *observer, const struct kv_changed *changed)
{
    struct restart *restart = restart_of(observer);
    bool is_lock = changed->changes & KV_CHANGED_LOCK;
    if (restart->gap && !is_lock)
        gap_take(restart, changed, NULL);
    else if (is_lock || changed->revision > restart->covered)
        restart_tell_change(restart, changed);
}

static void on_moved(struct kv_observer *observer, const struct kv_move *move, kv_rev revision,
                     bool own)
{
    struct restart *restart = restart_of(observer);
    if (restart->gap)
        gap_take(restart, &(struct kv_changed){.revision = revision}, move);
    else if (revision > restart->covered)
        restart_tell_move(restart, move, revision, own);
}

static void on_reset(struct kv_observer *observer)
{
    struct restart *restart = restart_of(observer);
    if (restart->gap)
        gap_take(restart, NULL, NULL);
    else
        restart_tell_reset(restart);
}

/* ---- life ---- */

static void dispatch(struct fs_op *op)
{
    struct restart *restart = op->task.fs->restart;
    if (!(restart->is_loaded && lost_take(restart, op)) && !pause_take(restart, op))
        restart->dispatch(op);
}

void restart_open(struct fs *fs, const struct restart_calls *calls)
{
    struct restart *restart = fs->restart = mem_xzalloc(sizeof(*restart));
    restart->fs = fs;
    restart->calls = *calls;
    restart->dispatch = fs->hooks.dispatch;
    fs->hooks.dispatch = dispatch;
    record_init(&restart->state_record, &fs->nodes.records, RECORD_MOUNT);
    record_init(&restart->facts_record, &fs->nodes.records, RECORD_CONNECTION);
    fs_timer_init(&restart->told_timer, on_told_timer);
    list_init(&restart->pause.held);
}

enum err_code restart_load(struct fs *fs, int fd, bool is_crash, struct err *err)
{
    struct restart *restart = fs->restart;
    restart->is_crash = is_crash;
    fs->nodes.records.commit = commit;
    enum err_code code = load_table(restart, fd, err);
    if (code) {
        restart_forget(fs);
        return code;
    }
    restart->is_loaded = true;
    fs->hooks.is_incomplete = lost_is_incomplete;
    restart->state = restart->previous;
    restart->facts.crashes += is_crash;
    restart->facts.upgrades += !is_crash;
    invalidate_resume(fs, restart->previous.moved);
    restart->heard = fs->changed_revision = restart->previous.told;
    cache_resume(fs);
    if (restart->previous.has_invisible_callers)
        invisible_note(fs);
    return ERR_OK;
}

void restart_attach(struct fs *fs)
{
    struct restart *restart = fs->restart;
    carry_remove(fs);
    restart->observer = fs->observer;
    fs->observer.changed = on_changed;
    fs->observer.moved = on_moved;
    fs->observer.reset = on_reset;
    restart->state.process = getpid();
    restart->state.notifier = notify_thread(fs);
    fs->metrics.crashes = restart->facts.crashes;
    fs->metrics.upgrades = restart->facts.upgrades;
    if (!restart->is_loaded) {
        restart->heard = restart->state.observed = restart->state.told = fs->status.revision;
        return;
    }
    gap_begin(restart);
    record_touch(&restart->state_record);
    record_touch(&restart->facts_record);
    records_commit(&fs->nodes.records, NULL);
}

void restart_serve(struct fs *fs, void (*repeat)(struct kernel *kernel, struct bytes raw))
{
    struct restart *restart = fs->restart;
    struct cursor requests = cursor_of(buf_bytes(&restart->requests));
    streams_resume(fs);
    restart->is_repeating = true;
    while (requests.rest.size)
        repeat(fs->kernel, field_get_bytes(&requests));
    restart->is_repeating = false;
    buf_release(&restart->requests);
}

void restart_stop(struct fs *fs)
{
    if (fs->restart->gap)
        gap_cancel(fs->restart);
    restart_forget(fs);
}

bool restart_is_idle(const struct fs *fs)
{
    return !fs->restart->gap;
}

void restart_close(struct fs *fs)
{
    struct restart *restart = fs->restart;
    CHECK(restart_is_idle(fs));
    restart_forget(fs);
    buf_release(&restart->facts.connection.init);
    buf_release(&restart->scratch);
    buf_release(&restart->lost);
    buf_release(&restart->requests);
    free(restart);
    fs->restart = NULL;
}
