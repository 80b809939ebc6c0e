#include "fs/tree/mount_lease.h"

#define RENEWALS 3   /* in the time of one lease */
#define AGAIN_MS 100 /* after a renewal that failed, and while the mount stops */

static void on_answer(struct fs_task *task, enum err_code code);

static void ask(struct mount_lease *lease, enum kv_kind kind)
{
    struct kv_request *request = task_prepare(&lease->task, kind);
    request->lease = (struct kv_lease){.id = lease->id, .ttl_s = lease->ttl_s};
    request->privileged = true;
    lease->asked_ms = fs_now_ms();
    lease->task.wait_ms = kind == KV_LEASE_GRANT ? 0 : FS_ELECTION_WAIT_MS;
    if (kind == KV_LEASE_REVOKE)
        lease->id = 0; /* if that fails, it expires */
    task_submit(&lease->task, on_answer);
}

static void on_answer(struct fs_task *task, enum err_code code)
{
    struct mount_lease *lease = container_of(task, struct mount_lease, task);
    enum kv_kind kind = task->kv.kind;
    if (kind == KV_LEASE_REVOKE) {
        if (lease->is_wanted)
            ask(lease, KV_LEASE_GRANT);
        return;
    }
    lease->is_wanted = false;
    if (code == ERR_OK) {
        lease->id = task->kv.leased.id;
        lease->certain_ms = lease->asked_ms + lease->ttl_s * 1000;
    } else if (code == ERR_NOT_FOUND) {
        lease->id = 0;
    }
    if (lease->id)
        fs_timer_set(task->fs, &lease->timer,
                     code || task->fs->stopping ? AGAIN_MS : lease->ttl_s * 1000 / RENEWALS);
    if (kind == KV_LEASE_GRANT || !lease->id)
        lease->changed(lease, kind == KV_LEASE_GRANT ? code : ERR_OK);
}

static void on_timer(struct fs_timer *timer)
{
    struct mount_lease *lease = container_of(timer, struct mount_lease, timer);
    ask(lease, lease->is_needed(lease) ? KV_LEASE_KEEP_ALIVE : KV_LEASE_REVOKE);
}

void mount_lease_init(struct mount_lease *lease, struct fs *fs)
{
    task_init(&lease->task, fs);
    fs_timer_init(&lease->timer, on_timer);
}

void mount_lease_release(struct mount_lease *lease)
{
    fs_timer_cancel(&lease->timer);
    task_release(&lease->task);
}

bool mount_lease_want(struct mount_lease *lease)
{
    if (lease->id)
        return true;
    lease->is_wanted = true;
    if (!lease->task.kv.owner)
        ask(lease, KV_LEASE_GRANT);
    return false;
}

void mount_lease_check(struct mount_lease *lease)
{
    if (lease->id && !lease->task.kv.owner)
        fs_timer_set(lease->task.fs, &lease->timer, 0);
}

bool mount_lease_is_idle(const struct mount_lease *lease)
{
    return !lease->task.kv.owner && !(lease->id && lease->task.fs->stopping);
}
