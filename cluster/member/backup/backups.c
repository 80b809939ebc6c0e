#include "cluster/member/backup/backups.h"

#include <stdlib.h>

#include "cluster/member/backup/archive.h"
#include "cluster/member/storage/space.h"
#include "mvcc/backend/findings.h"
#include "proto/base/mem.h"

/* Large chunks save hand-offs. Small ones leave cores and disk to the writes of a member that has
 * some. */
#define CHUNK_BYTES (1 * MIB)
#define CHUNK_BUSY_BYTES (16 * KIB)
#define BUSY_NS (20 * NS_PER_MS) /* after a write */
/* A receiver shows its progress only by requesting chunks, so a slow one gets small ones: a chunk
 * is at most this part of what it has taken since it last needed SLOW_NS for one. */
#define CHUNK_PARTS 8
#define SLOW_NS (250 * NS_PER_MS)
#define REPAIR_POLL_NS (250 * NS_PER_MS)

/* What status says about a backup. */
enum concern { CONCERN_NONE, CONCERN_STALLED, CONCERN_SPACE };

struct backup {
    struct common *common;
    struct backup_receiver *receiver; /* NULL: closed; the next turn frees it */
    bool in_flight;
    raft_index applied;
    int64_t busy_until_ns;
    char *client;
    int64_t waits_ns; /* since then the receiver has requested nothing */
    /* What the receiver has taken since it last needed SLOW_NS for a chunk. */
    uint64_t quick_bytes;
    enum concern concern;
    int64_t retry_ns; /* when the requested chunk is read, after damage; 0: none waits */
    bool is_futile;   /* the job repeats a failed read, and no repair is pending */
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
        return err_set(err, ERR_CLOSING,
                       "the member is stopping; save the backup from another member");
    if (common_store_is_held(common))
        return err_set_cause(
            err, ERR_BUSY, ERR_CAUSE_STORE_REPLACED,
            "the member replaces its store; save the backup later, or from another member");
    return ERR_OK;
}

enum err_code backup_open(struct backups *backups, struct backup_receiver *receiver,
                          const char *client, struct backup **ret, struct err *err)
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
                                .client = mem_xstrdup(client),
                                .waits_ns = common_now(common),
                                .writer = archive_writer_new(store_backend(common->store))};
        backups->space->backup_count++;
        return ERR_OK;
    }
    return err_set(err, ERR_BUSY,
                   "this member is already sending %d backups; wait until one has finished",
                   BACKUPS_MAX);
}

void backup_close(struct backup *backup)
{
    if (!backup)
        return;
    if (backup->concern)
        common_end_notice(backup->common, KV_NOTICE_BACKUP);
    backup->concern = CONCERN_NONE;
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

/* Returns true if the failed read is to be repeated: it has met damage that peers may repair. A
 * repetition that has read nothing, although no repair was pending, ends the backup. */
static bool awaits_repair(const struct backup *backup)
{
    const struct common *common = backup->common;
    return !common->is_alone && !common->repair.is_stuck &&
           (!backup->is_futile || backup->chunk.size) &&
           findings_explain(store_backend(common->store)->findings, backup->code);
}

static void on_chunk_read(struct worker_job *job)
{
    struct backup *backup = container_of(job, struct backup, job);
    backup->in_flight = false;
    backup->waits_ns = common_now(backup->common);
    backup->quick_bytes += backup->chunk.size;
    if (!backup->receiver)
        common_wake(backup->common);
    else if (backup->code && !awaits_repair(backup))
        backup_fail(backup, &backup->err);
    else
        backup->receiver->chunk(backup->receiver, buf_bytes(&backup->chunk), backup->left);
}

static size_t chunk_size(const struct backup *backup, int64_t now)
{
    uint64_t size = backup->quick_bytes / CHUNK_PARTS;
    if (now < backup->busy_until_ns || size < CHUNK_BUSY_BYTES)
        return CHUNK_BUSY_BYTES;
    return size < CHUNK_BYTES ? (size_t)size : CHUNK_BYTES;
}

static void submit_read(struct backup *backup)
{
    int64_t now = common_now(backup->common);
    raft_index applied = store_applied(backup->common->store);
    if (applied != backup->applied)
        backup->busy_until_ns = now + BUSY_NS;
    backup->applied = applied;
    if (now >= backup->waits_ns + SLOW_NS)
        backup->quick_bytes = 0;
    backup->size = chunk_size(backup, now);
    backup->retry_ns = 0;
    backup->is_futile = backup->code && !backup->common->repair.is_needed;
    backup->in_flight = true;
    backup->job = (struct worker_job){.run = chunk_read, .done = on_chunk_read};
    worker_submit(backup->common->worker, WORKER_WORK, &backup->job);
}

void backup_next(struct backup *backup)
{
    if (backup->in_flight || backup->retry_ns)
        return;
    if (backup->code) {
        backup->retry_ns = common_now(backup->common) + REPAIR_POLL_NS;
        common_wake(backup->common);
    } else {
        submit_read(backup);
    }
}

/* ---- receivers that stall ---- */

static void end_stalled(struct backup *backup, bool is_disk_short, int64_t stalled_ns)
{
    struct err err;
    (void)err_set(&err, ERR_TIMEOUT,
                  "the backup for %s was ended: nothing of it was read for %d s, and it kept "
                  "deleted data on %s. Check its destination, and save it again",
                  backup->client, (int)(stalled_ns / NS_PER_S),
                  is_disk_short ? "a disk that is nearly full" : "the disk");
    backup_fail(backup, &err);
    common_notice(backup->common, KV_NOTICE_BACKUP, "%s", err.text);
}

static void set_concern(struct backup *backup, enum concern concern)
{
    struct common *common = backup->common;
    bool is_shown = common_now(common) < common->notices[KV_NOTICE_BACKUP].until_ns;
    if (concern == backup->concern && (is_shown || !concern))
        return;
    if (concern == CONCERN_SPACE)
        common_notice(common, KV_NOTICE_BACKUP,
                      "the disk is nearly full, and the backup for %s keeps deleted data on it "
                      "until it ends",
                      backup->client);
    else if (concern == CONCERN_STALLED)
        common_notice(common, KV_NOTICE_BACKUP,
                      "the backup for %s is not being read; it keeps deleted data on the disk, and "
                      "is ended after %d s",
                      backup->client, (int)(BACKUP_STALL_MAX_NS / NS_PER_S));
    else
        common_end_notice(common, KV_NOTICE_BACKUP);
    backup->concern = concern;
}

static void watch_receiver(const struct backups *backups, struct backup *backup)
{
    if (backup->retry_ns && common_now(backup->common) >= backup->retry_ns)
        submit_read(backup);
    bool is_disk_short = space_is_short(backups->space) && !MUTANT(SPACE_BACKUP_STAYS);
    int64_t stalled_ns = backup->in_flight ? 0 : common_now(backup->common) - backup->waits_ns;
    if (stalled_ns >= (is_disk_short ? BACKUP_STALL_NS : BACKUP_STALL_MAX_NS))
        end_stalled(backup, is_disk_short, stalled_ns);
    else
        set_concern(backup, is_disk_short                   ? CONCERN_SPACE
                            : stalled_ns >= BACKUP_STALL_NS ? CONCERN_STALLED
                                                            : CONCERN_NONE);
}

static int64_t next_wake_ns(const void *part)
{
    const struct backups *backups = part;
    int64_t next = INT64_MAX;
    for (size_t i = 0; i < BACKUPS_MAX; i++) {
        const struct backup *backup = backups->open[i];
        if (!backup || !backup->receiver || backup->in_flight)
            continue;
        int64_t at = backup->waits_ns +
                     (backup->concern == CONCERN_STALLED ? BACKUP_STALL_MAX_NS : BACKUP_STALL_NS);
        at = backup->retry_ns ? backup->retry_ns : at;
        next = at < next ? at : next;
    }
    return next;
}

/* ---- the part ---- */

static void backup_free(struct backups *backups, struct backup **place)
{
    backups->space->backup_count--;
    archive_writer_free((*place)->writer);
    buf_release(&(*place)->chunk);
    free((*place)->client);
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
        if (backup && backup->receiver)
            watch_receiver(backups, backup);
        if (backup && !backup->receiver && !backup->in_flight) {
            backup_free(backups, &backups->open[i]);
            has_freed = true;
        }
    }
    return has_freed;
}

static bool uses_store(const void *part)
{
    const struct backups *backups = part;
    return backups->space->backup_count > 0;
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
            backup_free(backups, &backups->open[i]);
}

const struct part_ops backups_part = {
    .deliver = deliver,
    .next_wake_ns = next_wake_ns,
    .is_idle = is_idle,
    .uses_store = uses_store,
    .release = release,
};
