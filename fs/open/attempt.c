/* See attempt.h. Which version followed the base is found by halving the revisions between: at low the
 * base was the newest version, at high it was not. */
#include "fs/open/attempt.h"

#include "fs/open/handles.h"

static void look_at(struct attempt *attempt, struct fs_task *task, kv_rev revision);

/* A record that differs from that of the try before means that the one it was based on has changed: the
 * try before compares that, too, and never happens. */
void attempt_note(struct attempt *attempt, const struct save *save, struct bytes key)
{
    attempt->last_wins = save->basis == SAVE_ON_LIFE || (attempt->is_open && attempt->last_wins);
    attempt->is_open = true;
    attempt->creates = save->basis == SAVE_ON_NOTHING;
    attempt->base = save->basis == SAVE_ON_NOTHING ? 0 : save->newest.mod_revision;
    attempt->create_revision = save->newest.create_revision;
    buf_assign(&attempt->key, key);
    buf_assign(&attempt->value, buf_bytes(&save->value));
    rope_assign(&attempt->content, &save->content);
    buf_assign(&attempt->edit, buf_bytes(&save->edit.encoded));
    attempt->is_list = save->is_list;
    attempt->has_record = save->puts_meta;
    buf_clear(&attempt->record);
    if (save->puts_meta)
        meta_encode(&save->meta, &attempt->record);
}

void attempt_close(struct attempt *attempt)
{
    buf_release(&attempt->key);
    buf_release(&attempt->value);
    rope_release(&attempt->content);
    buf_release(&attempt->edit);
    buf_release(&attempt->record);
    attempt->is_open = false;
}

/* ---- finding out ---- */

static struct attempt *attempt_of(struct fs_task *task) { return task->settling; }

static const struct kv_item *only_item(const struct fs_task *task)
{
    const struct kv_range_result *range = &task->kv.result.range;
    return range->count ? &range->items[0] : NULL;
}

static void finish(struct attempt *attempt, struct fs_task *task, enum attempt_outcome outcome)
{
    attempt->outcome = outcome;
    attempt->step(task, ERR_OK);
}

/* The same content may be someone else's; with the same record, made in the same revision, it is ours. */
static void on_record(struct fs_task *task, enum err_code code)
{
    struct attempt *attempt = attempt_of(task);
    if (code != ERR_OK && code != ERR_COMPACTED) {
        attempt->step(task, code);
        return;
    }
    const struct kv_item *item = code == ERR_OK ? only_item(task) : NULL;
    bool is_ours = item && item->mod_revision == attempt->high &&
                   bytes_equal(item->value, buf_bytes(&attempt->record));
    finish(attempt, task, is_ours ? ATTEMPT_HAPPENED : ATTEMPT_NEVER);
}

static void found(struct attempt *attempt, struct fs_task *task)
{
    if (!attempt->is_ours || !attempt->has_record) {
        finish(attempt, task, attempt->is_ours ? ATTEMPT_HAPPENED : ATTEMPT_NEVER);
        return;
    }
    struct buf key = {0};
    meta_key(&key, buf_bytes(&attempt->key));
    struct kv_request *request = task_prepare(task, KV_RANGE);
    request->range = (struct kv_range){.key = arena_copy(&task->arena, buf_bytes(&key)),
                                       .revision = attempt->high};
    buf_release(&key);
    task_submit(task, on_record);
}

static bool is_what_it_leaves(const struct attempt *attempt, const struct kv_item *item)
{
    return (attempt->creates || item->create_revision == attempt->create_revision) &&
           item->is_in_pieces == attempt->is_list && bytes_equal(item->value, buf_bytes(&attempt->value));
}

static void go_on(struct attempt *attempt, struct fs_task *task, bool is_there)
{
    if (attempt->creates || attempt->high - attempt->low <= 1 || (attempt->last_wins &&
        (attempt->is_ours || !is_there || ++attempt->steps == ATTEMPT_STEPS_MAX)))
        found(attempt, task);
    else if (attempt->last_wins)
        look_at(attempt, task, attempt->high - 1);
    else
        look_at(attempt, task, attempt->low + (attempt->high - attempt->low) / 2);
}

static void on_read(struct fs_task *task, enum err_code code)
{
    struct attempt *attempt = attempt_of(task);
    if (code == ERR_COMPACTED) {
        found(attempt, task);             /* by the oldest version that can be read */
        return;
    }
    if (code != ERR_OK) {
        attempt->step(task, code);
        return;
    }
    const struct kv_item *item = only_item(task);
    if (item && !attempt->creates && item->mod_revision <= attempt->base) {
        attempt->low = attempt->read;
        if (attempt->high == 0) {
            finish(attempt, task, ATTEMPT_OPEN);
            return;
        }
        go_on(attempt, task, false);
        return;
    }
    attempt->high = item ? item->mod_revision : attempt->read;
    attempt->is_ours = item && is_what_it_leaves(attempt, item);
    go_on(attempt, task, item != NULL);
}

static void look_at(struct attempt *attempt, struct fs_task *task, kv_rev revision)
{
    struct kv_request *request = task_prepare(task, KV_RANGE);
    attempt->read = revision;
    request->range = (struct kv_range){.key = buf_bytes(&attempt->key), .revision = revision, .want_lists = true};
    task_submit(task, on_read);
}

void attempt_settle(struct attempt *attempt, struct fs_task *task, kv_rev revision, task_step step)
{
    task->settling = attempt;
    attempt->step = step;
    attempt->low = attempt->base;
    attempt->high = 0;
    attempt->is_ours = false;
    attempt->steps = 0;
    look_at(attempt, task, revision);
}
