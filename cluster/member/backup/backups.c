#include "cluster/member/backup/backups.h"

#include <stdlib.h>

#include "cluster/member/backup/archive.h"
#include "proto/base/mem.h"

/* Large chunks save hand-offs. Small ones leave cores and disk to the writes of a member that has
 * some. */
#define CHUNK_BYTES (1 * MIB)
#define CHUNK_BUSY_BYTES (16 * KIB)
#define BUSY_NS (20 * NS_PER_MS) /* after a write */

struct backup {
    struct common *common;
    struct backup_receiver *receiver; /* NULL: closed; the next turn frees it */
    bool in_flight;
    raft_index applied;
    int64_t busy_until_ns;
    /* the job's while it is in flight */
    struct worker_job job;
    struct archive_writer *writer;
    struct buf chunk;
    size_t size;
    uint64_t left;
    enum err_code code;
    struct err err;
};

static enum err_code check_store(const struct common *common, struct err *err)
{
    if (common_is_ending(common))
        return err_set(err, ERR_CLOSING, "the member stops; save the backup from another member");
    if (common_store_is_held(common))
        return err_set(
            err, ERR_BUSY,
            "the member replaces its store; save the backup later, or from another member");
    return ERR_OK;
}

enum err_code backup_open(struct backups *backups, struct backup_receiver *receiver,
                          struct backup **ret, struct err *err)
{
    struct common *common = backups->common;
    enum err_code code = check_store(common, err);
    if (code)
        return code;
    for (size_t i = 0; i < BACKUPS_MAX; i++) {
        if (backups->open[i])
            continue;
        *ret = backups->open[i] = mem_xzalloc(sizeof **ret);
        **ret = (struct backup){.common = common,
                                .receiver = receiver,
                                .writer = archive_writer_new(store_backend(common->store))};
        return ERR_OK;
    }
    return err_set(err, ERR_BUSY, "this member sends %d backups already; wait for one of them",
                   BACKUPS_MAX);
}

void backup_close(struct backup *backup)
{
    if (!backup)
        return;
    backup->receiver = NULL;
    common_wake(backup->common);
}

static void backup_fail(struct backup *backup, const struct err *err)
{
    struct backup_receiver *receiver = backup->receiver;
    backup_close(backup);
    receiver->failed(receiver, err);
}

static void chunk_read(struct worker_job *job)
{
    struct backup *backup = container_of(job, struct backup, job);
    buf_clear(&backup->chunk);
    backup->code =
        archive_write(backup->writer, backup->size, &backup->chunk, &backup->left, &backup->err);
}

static void on_chunk_read(struct worker_job *job)
{
    struct backup *backup = container_of(job, struct backup, job);
    backup->in_flight = false;
    if (!backup->receiver)
        common_wake(backup->common);
    else if (backup->code)
        backup_fail(backup, &backup->err);
    else
        backup->receiver->chunk(backup->receiver, buf_bytes(&backup->chunk), backup->left);
}

void backup_next(struct backup *backup)
{
    if (backup->in_flight)
        return;
    int64_t now = common_now(backup->common);
    raft_index applied = store_applied(backup->common->store);
    if (applied != backup->applied)
        backup->busy_until_ns = now + BUSY_NS;
    backup->applied = applied;
    backup->size = now < backup->busy_until_ns ? CHUNK_BUSY_BYTES : CHUNK_BYTES;
    backup->in_flight = true;
    backup->job = (struct worker_job){.run = chunk_read, .done = on_chunk_read};
    worker_submit(backup->common->worker, WORKER_WORK, &backup->job);
}

/* ---- the part ---- */

static void backup_free(struct backup **place)
{
    archive_writer_free((*place)->writer);
    buf_release(&(*place)->chunk);
    free(*place);
    *place = NULL;
}

static bool deliver(void *part)
{
    struct backups *backups = part;
    bool has_freed = false;
    for (size_t i = 0; i < BACKUPS_MAX; i++) {
        struct backup *backup = backups->open[i];
        struct err err;
        if (backup && backup->receiver && check_store(backups->common, &err))
            backup_fail(backup, &err);
        if (backup && !backup->receiver && !backup->in_flight) {
            backup_free(&backups->open[i]);
            has_freed = true;
        }
    }
    return has_freed;
}

static bool uses_store(const void *part)
{
    const struct backups *backups = part;
    for (size_t i = 0; i < BACKUPS_MAX; i++)
        if (backups->open[i])
            return true;
    return false;
}

static bool is_idle(const void *part)
{
    return !uses_store(part);
}

static void release(void *part)
{
    struct backups *backups = part;
    for (size_t i = 0; i < BACKUPS_MAX; i++)
        if (backups->open[i])
            backup_free(&backups->open[i]);
}

const struct part_ops backups_part = {
    .deliver = deliver,
    .is_idle = is_idle,
    .uses_store = uses_store,
    .release = release,
};
