#include "fs/tree/tenure.h"

#define RENEWALS 3                      /* in the time of one lease */
#define AGAIN_MS 100                    /* after a renewal that failed, and while the mount stops */

static void on_answer(struct fs_task *task, enum err_code code);

static void ask(struct tenure *tenure, enum kv_kind kind)
{
    struct kv_request *request = task_prepare(&tenure->task, kind);
    request->lease = (struct kv_lease){.id = tenure->id, .ttl_s = tenure->ttl_s};
    request->privileged = true;
    tenure->asked_ms = fs_now_ms();
    tenure->task.wait_ms = kind == KV_LEASE_GRANT ? 0 : FS_ELECTION_WAIT_MS;
    if (kind == KV_LEASE_REVOKE)
        tenure->id = 0;                 /* if that fails, it expires */
    task_submit(&tenure->task, on_answer);
}

static void on_answer(struct fs_task *task, enum err_code code)
{
    struct tenure *tenure = container_of(task, struct tenure, task);
    enum kv_kind kind = task->kv.kind;
    if (kind == KV_LEASE_REVOKE) {
        if (tenure->is_wanted)
            ask(tenure, KV_LEASE_GRANT);
        return;
    }
    tenure->is_wanted = false;
    if (code == ERR_OK) {
        tenure->id = task->kv.leased.id;
        tenure->certain_ms = tenure->asked_ms + tenure->ttl_s * 1000;
    } else if (code == ERR_NOT_FOUND) {
        tenure->id = 0;
    }
    if (tenure->id)
        fs_timer_set(task->fs, &tenure->timer, code || task->fs->stopping ? AGAIN_MS : tenure->ttl_s * 1000 / RENEWALS);
    if (kind == KV_LEASE_GRANT || !tenure->id)
        tenure->changed(tenure, kind == KV_LEASE_GRANT ? code : ERR_OK);
}

static void on_timer(struct fs_timer *timer)
{
    struct tenure *tenure = container_of(timer, struct tenure, timer);
    ask(tenure, tenure->is_needed(tenure) ? KV_LEASE_KEEP_ALIVE : KV_LEASE_REVOKE);
}

void tenure_init(struct tenure *tenure, struct fs *fs)
{
    task_init(&tenure->task, fs);
    fs_timer_init(&tenure->timer, on_timer);
}

void tenure_release(struct tenure *tenure)
{
    fs_timer_cancel(&tenure->timer);
    task_release(&tenure->task);
}

bool tenure_want(struct tenure *tenure)
{
    if (tenure->id)
        return true;
    tenure->is_wanted = true;
    if (!tenure->task.kv.owner)
        ask(tenure, KV_LEASE_GRANT);
    return false;
}

void tenure_check(struct tenure *tenure)
{
    if (tenure->id && !tenure->task.kv.owner)
        fs_timer_set(tenure->task.fs, &tenure->timer, 0);
}

bool tenure_is_idle(const struct tenure *tenure)
{
    return !tenure->task.kv.owner && !(tenure->id && tenure->task.fs->stopping);
}
