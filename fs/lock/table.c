/* The flock and fcntl locks of one mount, by file (struct locked). This file queues requests, and
 * follows the mount's lease and the lock keys of other hosts. A *round* (round.c) then decides the
 * requests of a file, and publishes its locks. table.h has the protocol. */
#include "fs/lock/table.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "fs/lock/fence.h"
#include "fs/lock/lock_file.h"
#include "fs/lock/op_lock.h"
#include "fs/lock/release.h"
#include "fs/lock/shared.h"
#include "proto/base/hash.h"
#include "proto/base/mem.h"

#define PREFIX_SIZE (sizeof KV_LOCK_PREFIX - 1)
#define LOCK_KEY_SIZE (PREFIX_SIZE + 16 + 1 + 16)
#define ALONE_LOOK_MS (KV_ALONE_MS / 10)

/* ---- keys ---- */

struct bytes table_key(uint64_t ino, int64_t lease, struct arena *arena)
{
    char *key = arena_alloc(arena, LOCK_KEY_SIZE + 1);
    snprintf(key, LOCK_KEY_SIZE + 1, KV_LOCK_PREFIX "%016" PRIx64 "/%016" PRIx64, ino,
             (uint64_t)lease);
    return bytes_of(key, LOCK_KEY_SIZE);
}

bool table_key_parse(struct bytes key, uint64_t *ret_ino, int64_t *ret_lease)
{
    char text[LOCK_KEY_SIZE + 1] = "";
    if (key.size != LOCK_KEY_SIZE)
        return false;
    memcpy(text, key.data, key.size);
    *ret_ino = strtoull(text + PREFIX_SIZE, NULL, 16);
    *ret_lease = (int64_t)strtoull(text + PREFIX_SIZE + 17, NULL, 16);
    return true;
}

/* ---- files ---- */

static struct locked *find(const struct fs_locks_table *table, uint64_t ino)
{
    HASH_TABLE_FOR_HASH(link, &table->files, hash_u64(ino))
        if (container_of(link, struct locked, by_ino)->ino == ino)
            return container_of(link, struct locked, by_ino);
    return NULL;
}

struct locked *table_find(const struct fs_locks_table *table, const struct node *node)
{
    return node->open->locked ? node->open->locked : find(table, node->told.attr.st_ino);
}

static bool locks_through(const struct locked *file, uint64_t handle)
{
    for (size_t i = 0; i < file->held.count; i++)
        if (file->held.items[i].handle == handle)
            return true;
    return false;
}

static bool is_write_locked(const struct locked *file)
{
    for (size_t i = 0; i < file->held.count; i++)
        if (file->held.items[i].is_write)
            return true;
    return false;
}

static void on_again(struct fs_timer *timer)
{
    round_start(container_of(timer, struct locked, again));
}

void table_share(struct locked *file)
{
    if (!file->shared)
        list_push_back(&file->table->shared, &file->of_shared);
    file->shared = file->node;
    record_touch(&file->record);
}

static struct locked *file_new(struct fs_locks_table *table, struct node *node, uint64_t ino)
{
    struct locked *file = mem_xzalloc(sizeof(*file));
    record_init(&file->record, node->record.records, RECORD_LOCKS);
    struct list *lists[] = {&file->of_shared, &file->of_lock_files, &file->arrived,
                            &file->released,  &file->asking,        &file->granting,
                            &file->releasing};
    for (size_t i = 0; i < ARRAY_COUNT(lists); i++)
        list_init(lists[i]);
    file->table = table;
    file->ino = ino;
    file->is_certain = true;
    task_init(&file->task, table->fs);
    fs_timer_init(&file->again, on_again);
    hash_table_insert(&table->files, &file->by_ino, hash_u64(file->ino));
    list_push_back(&table->all, &file->all);
    file->node = node_ref(node);
    if (node_is_open(node))
        node->open->locked = file;
    if (shared_by_name(node) == SHARED_YES)
        table_share(file);
    return file;
}

struct locked *table_get(struct fs_locks_table *table, struct node *node)
{
    struct locked *file = table_find(table, node);
    return file ? file : file_new(table, node, node->told.attr.st_ino);
}

static void file_free(struct locked *file)
{
    record_drop(&file->record);
    if (file->node->open->locked == file)
        file->node->open->locked = NULL;
    fs_timer_cancel(&file->again);
    hash_table_remove(&file->table->files, &file->by_ino);
    list_remove(&file->all);
    list_remove(&file->of_shared);
    list_remove(&file->of_lock_files);
    node_unref(&file->table->fs->nodes, file->node);
    lock_set_release(&file->held);
    lock_set_release(&file->others);
    buf_release(&file->published);
    task_release(&file->task);
    free(file);
}

void table_sweep(struct locked *file)
{
    if (!file->held.count && !file->lease && !file->unfinished && !file->is_busy &&
        list_is_empty(&file->arrived) && list_is_empty(&file->asking))
        file_free(file);
}

/* Has a round run soon. */
static void wake(struct locked *file)
{
    fs_timer_set(file->table->fs, &file->again, 0);
}

static void wake_all(struct fs_locks_table *table)
{
    LIST_FOR_EACH(link, &table->all)
        wake(container_of(link, struct locked, all));
}

/* ---- requests ---- */

bool table_is_local(struct fs_locks_table *table)
{
    return table->fs->options.locks == FS_LOCKS_LOCAL || fs_status(table->fs)->alone;
}

/* A member that is alone does not publish its locks. It must do so before another member is
 * admitted, so this timer keeps looking while there are locks. */
static void on_alone(struct fs_timer *timer)
{
    struct fs_locks_table *table = container_of(timer, struct fs_locks_table, alone);
    if (!table_is_local(table))
        wake_all(table);
    else if (table->files.count)
        fs_timer_set(table->fs, timer, ALONE_LOOK_MS);
}

static void watch_alone(struct fs_locks_table *table)
{
    if (table->fs->options.locks == FS_LOCKS_CLUSTER && list_is_empty(&table->alone.link))
        fs_timer_set(table->fs, &table->alone, ALONE_LOOK_MS);
}

struct locked *table_restore(struct fs_locks_table *table, struct node *node, uint64_t ino)
{
    struct locked *file = file_new(table, node, ino);
    file->is_certain = false;
    watch_alone(table);
    wake(file);
    return file;
}

static void ask_cancel(struct fs_op *op)
{
    wake(find(op->task.fs->locks, op->locking->lock.ino));
    op_cancel_with_eintr(op);
}

void table_ask(struct fs_op *op)
{
    struct fs_locks_table *table = op->task.fs->locks;
    struct locked *file = table_get(table, op->node);
    op->locking->lock.ino = file->ino;
    if (table_is_local(table))
        watch_alone(table);
    op_park(op, &file->arrived, ask_cancel);
    round_start(file);
}

static void release_cancel(struct fs_op *op)
{
    op_unpark(op);
    op->locking->next(op);
}

void lock_table_release(struct fs_op *op)
{
    struct fs_locks_table *table = op->task.fs->locks;
    struct locked *file = table_find(table, op->node);
    uint64_t ino = file->ino;
    const struct locking *locking = op->locking;
    /* another thread may have closed the file */
    bool is_held = lock_set_meets(&file->held, &locking->lock);
    table->count -= file->held.count;
    lock_set_cut(&file->held, &locking->lock);
    /* If a grant is taken back, its owner gets back the locks that it had replaced. */
    for (size_t i = 0; is_held && i < locking->replaced_count; i++)
        if (!lock_set_blocker(&file->held, &locking->replaced[i]))
            lock_set_grant(&file->held, &locking->replaced[i]);
    table->count += file->held.count;
    file->is_lost = file->is_lost && file->held.count;
    lock_file_classify(file);
    record_touch(&file->record);
    if (!file->held.count)
        release_on_last(file);
    op_park(op, &file->released, release_cancel);
    file = find(table, ino); /* an interrupted op has gone on already */
    if (file)
        round_start(file);
}

/* ---- what the cluster says ---- */

static void on_changed(struct fs *fs, struct bytes key)
{
    uint64_t ino;
    int64_t lease;
    if (!table_key_parse(key, &ino, &lease)) {
        LIST_FOR_EACH(link, &fs->locks->all)
            lock_file_on_changed(container_of(link, struct locked, all), 0);
        wake_all(fs->locks);
        return;
    }
    struct locked *file = find(fs->locks, ino);
    if (lease == fs->locks->lease.id)
        mount_lease_check(&fs->locks->lease);
    if (!file)
        return;
    if (lease == file->lease)
        file->is_certain = false; /* a txn that had timed out may have changed the key */
    lock_file_on_changed(file, lease);
    wake(file);
}

/* The lease of the file's key has expired, so other hosts may have taken its locks. */
static void lose(struct locked *file)
{
    record_touch(&file->record);
    lock_file_on_expired(file);
    file->is_lost = file->held.count > 0;
    file->lease = 0;
    file->is_certain = true;
    buf_clear(&file->published);
    if (file->is_lost && !file->is_lock_file)
        fs_say(file->table->fs, LOG_LEVEL_WARNING,
               "the locks on inode %" PRIu64
               " have expired; saves to it fail until they are released",
               file->ino);
}

static void on_lease(struct mount_lease *lease, enum err_code code)
{
    struct fs_locks_table *table = container_of(lease, struct fs_locks_table, lease);
    LIST_FOR_EACH(link, &table->all) {
        struct locked *file = container_of(link, struct locked, all);
        if (file->lease && file->lease != lease->id)
            lose(file);
        if (code == ERR_OK)
            wake(file);
        else
            round_refuse(file);
    }
}

static bool needs_lease(struct mount_lease *lease)
{
    const struct fs_locks_table *table = container_of(lease, struct fs_locks_table, lease);
    return table->fs->stopping ? table->fs->hooks.is_saving(table->fs) : table->files.count > 0;
}

/* ---- life ---- */

enum err_code locks_open(struct fs *fs, struct err *err)
{
    (void)err;
    struct fs_locks_table *table = fs->locks = mem_xzalloc(sizeof(*table));
    table->fs = fs;
    table->lease =
        (struct mount_lease){.ttl_s = LOCK_LEASE_S, .is_needed = needs_lease, .changed = on_lease};
    mount_lease_init(&table->lease, fs);
    list_init(&table->all);
    list_init(&table->shared);
    list_init(&table->lock_files);
    fs_timer_init(&table->alone, on_alone);
    fs->hooks.lock_changed = on_changed;
    fs->hooks.locks_through = locks_through;
    fs->hooks.is_write_locked = is_write_locked;
    fence_open(fs);
    return ERR_OK;
}

void locks_stop(struct fs *fs)
{
    mount_lease_check(&fs->locks->lease);
}

bool locks_are_idle(const struct fs *fs)
{
    return !fs->locks->busy_count && mount_lease_is_idle(&fs->locks->lease);
}

void locks_close(struct fs *fs)
{
    struct fs_locks_table *table = fs->locks;
    LIST_FOR_EACH_SAFE(link, &table->all)
        file_free(container_of(link, struct locked, all));
    fs_timer_cancel(&table->alone);
    mount_lease_release(&table->lease);
    hash_table_release(&table->files);
    free(table);
    fs->locks = NULL;
}
