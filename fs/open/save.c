/* See save.h. The steps stand in the order of its picture; those that follow a newer version are in save_rebase.c. */
#include <errno.h>
#include <stdlib.h>

#include "fs/open/handles.h"
#include "fs/open/inode.h"
#include "fs/open/mark.h"
#include "fs/open/order.h"
#include "fs/open/recreate.h"
#include "fs/open/save_rebase.h"
#include "fs/open/save_times.h"
#include "fs/open/states.h"
#include "fs/open/turns.h"
#include "fs/tree/cache.h"
#include "proto/base/check.h"

static void save_keep(struct image *image, enum err_code code, enum err_code outcome);

static struct image *image_of(struct fs_task *task)
{
    struct save *save = container_of(task, struct save, task);
    return container_of(save, struct image, save);
}

static bool needs_save(const struct image *image)
{
    return !image->removed && (image_is_dirty(image) || mark_needs_save(image));
}

/* ---- the moves ---- */

#define BIT(state) (1U << (state))

#define BUILDS (BIT(SAVE_READING) | BIT(SAVE_SENDING) | BIT(SAVE_COMMITTING))       /* where save_build leads */

/* From each state to these; any of them may end (IDLE, KEEPING). */
static const unsigned save_moves[] = {
    [SAVE_IDLE] = BIT(SAVE_QUEUED) | BIT(SAVE_LOOKING) | BUILDS,
    [SAVE_QUEUED] = BIT(SAVE_QUEUED) | BIT(SAVE_LOOKING) | BUILDS,
    [SAVE_LOOKING] = BIT(SAVE_LOOKING) | BIT(SAVE_SETTLING) | BIT(SAVE_FOLLOWING) | BUILDS | BIT(SAVE_PAUSED),
    [SAVE_SETTLING] = BIT(SAVE_FOLLOWING) | BUILDS,
    [SAVE_FOLLOWING] = BUILDS,
    [SAVE_READING] = BIT(SAVE_SENDING) | BIT(SAVE_COMMITTING) | BIT(SAVE_LOOKING) | BIT(SAVE_PAUSED),
    [SAVE_SENDING] = BIT(SAVE_SENDING) | BIT(SAVE_COMMITTING),
    [SAVE_COMMITTING] = BIT(SAVE_LOOKING) | BIT(SAVE_PAUSED) | BIT(SAVE_FOLLOWING) | BUILDS,
    [SAVE_PAUSED] = BIT(SAVE_LOOKING),
};

void save_enter(struct save *save, enum save_state state)
{
    CHECK(state == SAVE_IDLE || state == SAVE_KEEPING || save_moves[save->state] & BIT(state));
    save->state = state;
}

void save_pause(struct image *image, int64_t delay_ms)
{
    save_enter(&image->save, SAVE_PAUSED);
    fs_timer_set(image->handles->fs, &image->save.again, delay_ms);
}

static void save_on_again(struct fs_timer *timer)
{
    struct save *save = container_of(timer, struct save, again);
    save_look_now(container_of(save, struct image, save));
}

/* ---- life ---- */

void save_init(struct image *image)
{
    struct save *save = &image->save;
    task_init(&save->task, image->handles->fs);
    list_init(&save->turn);
    list_init(&save->waiting);
    list_init(&save->queued);
    list_init(&save->awaiting);
    fs_timer_init(&save->again, save_on_again);
}

void save_release(struct save *save)
{
    CHECK(list_is_empty(&save->waiting) && list_is_empty(&save->queued));
    CHECK(list_is_empty(&save->awaiting));
    fs_timer_cancel(&save->again);
    task_release(&save->task);
}

void save_set_newest(struct save *save, const struct fs_file *file)
{
    save->newest = *file;
    meta_copy(&save->newest.meta, &file->meta, &save->task.arena);
}

/* Whether the version the image stands on has been replaced already, so that a txn on it would be lost. */
static bool is_behind(const struct image *image)
{
    const struct node *node = image->node;
    enum staging_kind kind = image->staging.frozen.kind;
    return (kind == STAGING_APPEND || kind == STAGING_IN_PLACE) &&
           node->open->own_last > image->file.mod_revision;
}

void save_freeze(struct image *image)
{
    staging_freeze(&image->staging);
    image->save.task.author = image->author;
    image->save.finishes = image->should_finish;
    image->save.is_output_appended = false;
    image->act = IMAGE_ACT_NONE;
}

void save_go(struct image *image)
{
    struct save *save = &image->save;
    image->saving += image->unsent;
    image->appended = image->unsent = 0;
    if (save->scope == SAVE_ALL && !image->attempt.is_open)
        save_freeze(image);
    else if (save->scope == SAVE_NAME)
        save->task.author = image->author;
    arena_clear(&save->task.arena);
    save->recreation = NULL;
    save->task.tries = save->tries = 0;
    save->basis = image->node->pending ? SAVE_ON_NOTHING : SAVE_ON_VERSION;
    save->until_ms = fs_now_ms() + image->handles->fs->options.timeo_ms;
    save_set_newest(save, &image->file);
    if ((image->moves.count || image->attempt.is_open || is_behind(image)) &&
        save->basis != SAVE_ON_NOTHING)
        save_look_now(image);
    else
        save_build(image);
}

/* Lets later LOOKUPs and OPENs of the node wait for this save. */
static void save_announce(struct image *image)
{
    if (image->save.awaited)
        return;
    image->save.awaited = true;
    image->node->open->commits++;
}

static void save_start(struct image *image, enum save_scope scope)
{
    struct save *save = &image->save;
    CHECK(save->state == SAVE_IDLE);
    save->scope = scope;
    image->handles->saves++;
    image_ref(image);
    if (image->readers > 0 && !image_is_apart(image))
        save_announce(image);           /* a LOOKUP may find the new version before its readers are on it */
    fs_timer_cancel(&image->timer);
    turns_take(image);
}

/* ---- the txn ---- */

static void save_set_content(struct image *image, struct bytes key)
{
    struct handles *handles = image->handles;
    struct save *save = &image->save;
    buf_assign(&image->key, key);
    content_unref(handles, image->content);
    image->content = content_get(handles, buf_bytes(&image->key), image->file.mod_revision);
    if (save->is_list) {
        rope_on_published(&save->content);
        content_fill(handles, image->content, &save->content);
        return;
    }
    struct rope copy = {0};             /* what is saved counts in nobody's share */
    rope_assign_bytes(&copy, buf_bytes(&save->value));
    content_fill(handles, image->content, &copy);
    rope_release(&copy);
}

struct bytes save_key(struct image *image)
{
    return arena_copy(&image->save.task.arena, buf_bytes(&image->place));
}

static void save_on_committed(struct fs_task *task, enum err_code code);

void save_submit(struct image *image)
{
    struct save *save = &image->save;
    struct fs_task *task = &save->task;
    struct tree tree;
    const struct node *node = image->node;
    save_enter(save, SAVE_COMMITTING);
    tree_init(&tree, task);
    if (!task->fs->hooks.fence(task->fs, &tree, node, node->parent, node_name(node))) {
        image->merge = MERGE_NEVER;
        save_end(image, ERR_CONFLICT);
        return;
    }
    save_fill_txn(image, &tree);
    tree_submit(&tree, save_on_committed);
}

/* ---- it is saved ---- */

/* The version made was written here; right after base, which is 0 when it is not known. */
static void note_own(const struct image *image, kv_rev base, kv_rev made)
{
    struct node *node = image->node;
    if (order_is_unknown(image))
        base = 0;
    if (node->open->own_last > made) {            /* it is found out later that it was */
        if (node->open->own_first == made && base)
            node->open->own_first = base;
        return;
    }
    if (!base)
        node->open->own_first = made;
    else if (node->open->own_last != base)
        node->open->own_first = base;
    node->open->own_last = made;
}

/* The frozen list is saved, as save->content. What was kept apart from it, because that was not known, is
 * to be saved now. So is a correction of its times. */
static void save_on_saved(struct image *image, bool has_correction)
{
    struct save *save = &image->save;
    bool was_open = image->attempt.is_open;
    attempt_close(&image->attempt);
    conflict_on_saved(image);
    save_displace_output(image);
    image_on_settled(image);
    staging_saved(&image->staging, &save->content);
    mark_on_saved(image);
    if (!(was_open || has_correction) || !(staging_is_live(&image->staging) || mark_needs_save(image))) {
        save_end(image, ERR_OK);
        return;
    }
    save_freeze(image);
    save->basis = SAVE_ON_VERSION;
    save_rebase(image);
}

static void save_succeed(struct image *image)
{
    struct save *save = &image->save;
    struct node *node = image->node;
    struct fs *fs = image->handles->fs;
    const struct kv_item *item = tree_item(&save->task, save->read_index);
    CHECK(item);
    if (save_recreates(save))
        recreate_on_committed(image);
    save_leave_readers(image);
    if (save->puts_content)
        note_own(image, save->basis == SAVE_ON_VERSION ? save->newest.mod_revision : 0,
                 item->mod_revision);
    if (save->puts_content && image->staging.frozen.kind != STAGING_REPLACE &&
        (save->newest.mod_revision != image->file.mod_revision || image->staging.is_adrift)) {
        inode_on_changed(image, NULL);  /* merged */
        image_confirm(image);
    } else if (save->edit.encoded.size) {
        inode_on_saved(image, &save->content);
    }
    save_update_file(image, item);
    image->store_revision = save->task.kv.revision;
    if (save->puts_content) {
        image_set_file(image, &save->newest);
        save_set_content(image, buf_bytes(&image->place));
        moves_forget(&image->moves, item->mod_revision);
    } else {
        handle_on_attr(node, &save->newest);
    }
    node_set_pending(&image->handles->fs->nodes, node, false);
    bool is_mapped = node->inode.source == image && inode_has_pages(node);
    bool stays_marked = image_is_marked_rewrite(image) && !save->finishes;
    if (image_is_rewrite(image) && ((is_mapped && !stays_marked) || image == node->open->coherent)) {
        if (image != node->open->coherent)
            users_continue_in_place(image);
        image_on_settled(image);
        image_enter(image, IMAGE_SHARED);       /* it is visible now, and its pages or its holders share it */
    }
    const struct image *shared = node->open->shared;
    if (!image_is_rewrite(image) && (!shared || shared->file.mod_revision < image->file.mod_revision))
        node->open->shared = image;
    cache_own_change(fs, node, &save->newest);
    LIST_FOR_EACH(link, &node->open->nodes) {           /* the kernel has seen the change at one node only */
        const struct node *other = container_of(link, struct node, of_open);
        if (other != node && other->current && list_is_empty(&other->handles))
            cache_forget_attr(fs, other);
    }
    if (save->scope == SAVE_ALL) {
        save_on_saved(image, save_times_correct(image, item->mod_time));
    } else {
        mark_on_named(image);
        save_end(image, ERR_OK);
    }
}

/* The open attempt made this version; what stands may be newer. */
static void save_set_attempted(struct image *image)
{
    struct save *save = &image->save;
    const struct attempt *attempt = &image->attempt;
    struct fs_file file = save->newest;
    if (file.mod_revision != attempt->high) {
        file.mod_revision = file.origin = file.generation = attempt->high;
        file.create_revision = attempt->creates ? attempt->high : attempt->create_revision;
        file.attr.st_size = (off_t)attempt->content.size;
    }
    image_set_file(image, &file);
    rope_assign(&save->content, &attempt->content);
    buf_assign(&save->value, buf_bytes(&attempt->value));
    save->is_list = attempt->is_list;
    save_set_content(image, buf_bytes(&attempt->key));
}

void save_on_happened(struct image *image)
{
    struct save *save = &image->save;
    struct node *node = image->node;
    struct attempt *attempt = &image->attempt;
    save_set_attempted(image);
    moves_forget(&image->moves, attempt->high);
    note_own(image, attempt->last_wins ? 0 : attempt->base, attempt->high);
    cache_own_change(image->handles->fs, node, &save->newest);
    if (!staging_is_live(&image->staging))
        image->store_revision = attempt->high;     /* the file is that version's */
    save_on_saved(image, false);
}

static void save_on_committed(struct fs_task *task, enum err_code code)
{
    struct image *image = image_of(task);
    struct save *save = &image->save;
    if (code == ERR_BUSY && fs_now_ms() < save->until_ms && !task->fs->stopping) {
        save_pause(image, SAVE_BUSY_MS);
        return;
    }
    if (code != ERR_OK) {
        if (err_kind(code) == ERR_KIND_UNKNOWN && save->puts_content && save->scope == SAVE_ALL)
            attempt_note(&image->attempt, save, task->kv.txn.success[save->read_index].range.key);
        save_end(image, code);
        return;
    }
    if (task->kv.result.txn.succeeded)
        save_succeed(image);
    else
        save_look_again(image);
}

/* ---- its file was removed ---- */

/* Returns the result of a save that has nothing to publish. */
static enum err_code idle_outcome(const struct image *image)
{
    return image->removed && image->merge == MERGE_NEVER ? ERR_CONFLICT : ERR_OK;
}

static void save_end_removed(struct image *image, bool is_lock_lost)
{
    if (is_lock_lost)
        image->merge = MERGE_NEVER;
    handle_on_found_removed(image);
    attempt_close(&image->attempt);
    staging_thaw(&image->staging);
    save_keep(image, ERR_NOT_FOUND, idle_outcome(image));
}

static void save_on_fence_checked(struct fs_task *task, enum err_code code)
{
    if (code == ERR_OK)
        save_end_removed(image_of(task), !task->kv.result.txn.succeeded);
    else
        save_end(image_of(task), code);
}

/* Writing to a removed file is no error. But the next holder of a lost lock may have removed it, as SQLite does with its
 * log, and then the writer must not take its changes for durable. */
void save_on_removed(struct image *image)
{
    struct fs_task *task = &image->save.task;
    const struct node *node = image->node;
    struct tree tree;
    tree_init(&tree, task);
    bool is_held = task->fs->hooks.fence(task->fs, &tree, node, node->parent, node_name(node));
    if (is_held && tree.compare_count)
        tree_submit(&tree, save_on_fence_checked);
    else
        save_end_removed(image, !is_held);
}

/* ---- the end ---- */

/* The pending name goes with the only image that could have saved it. */
static void image_give_up_name(struct image *image)
{
    node_set_pending(&image->handles->fs->nodes, image->node, false);
    image->removed = true;
    record_touch(&image->record);
    node_remove(&image->handles->fs->nodes, image->node);
}

/* Nobody tries again. What is staged is in a conflict, so the other handles show the saved version. */
void image_abandon(struct image *image)
{
    conflict_on_given_up(image);
    attempt_close(&image->attempt);
    if (image->node->pending)
        image_give_up_name(image);
    else if (!image->removed)
        image_discard(image);
}

/* The list is whole again, unless it may have been saved. */
static void save_fail(struct image *image, enum err_code code)
{
    if (!image->attempt.is_open)
        staging_thaw(&image->staging);
    if (!list_is_empty(&image->save.waiting))
        image->refused = true;
    if (!image->closed && image->appends)
        fs_timer_set(image->handles->fs, &image->timer, RETRY_MS);
    TRACE(image->handles->fs->trace, "save failed=%s conflict=%d", err_name(code),
          image->conflict_kept);
}

/* Returns true if the image was closed while only its name was being saved. Whatever has become of that, the content
 * needs its own attempt, or a conflict. */
static bool has_untried_content(const struct image *image)
{
    return image->save.scope == SAVE_NAME && image->closed && needs_save(image);
}

/* What was written or asked for while the save ran. False: nothing, it is over. */
static bool save_goes_on(struct image *image, enum err_code code)
{
    bool wanted = !list_is_empty(&image->save.queued) || has_untried_content(image) ||
                  ((image->closed || mark_needs_save(image) || (image_is_apart(image) && !users_of_image(image))) &&
                   code == ERR_OK);
    if (!wanted || !needs_save(image))
        return false;
    list_splice_back(&image->save.waiting, &image->save.queued);
    save_start(image, SAVE_ALL);
    return true;
}

static void save_finish(struct image *image, enum err_code code)
{
    struct handles *handles = image->handles;
    struct save *save = &image->save;
    struct node *node = image->node;
    CHECK(save_is_running(save));
    save_enter(save, SAVE_IDLE);
    save->is_after_pause = false;
    handles->saves--;
    image->saved_ms = fs_now_ms();
    if (code != ERR_OK || save->scope != SAVE_ALL)
        image->unsent = image->staging.begun ? rope_unsent_size(&image->staging.view) : 0;
    image->saving = 0;
    turns_give(image);
    rope_release(&save->content);
    buf_release(&save->value);
    edit_release(&save->edit);
    if (image->staging.is_frozen && save->scope == SAVE_ALL)
        save_fail(image, code);
    if (code != ERR_OK && image->closed && list_is_empty(&save->queued) && !has_untried_content(image))
        image_abandon(image);
    orphans_on_saved(image, code);
    image_update_all_pins(node);
    image->clean_saves += !image_is_dirty(image);
    record_touch(&image->record);
    record_touch(&node->record);
    if (list_is_empty(&save->waiting)) /* else a response follows */
        records_commit(node->record.records, NULL);
    ops_resume(&image->save.waiting, code);
    if (!save_is_running(save) && !save_goes_on(image, code)) {
        ops_resume(&image->save.queued, idle_outcome(image));
        if (save->awaited) {
            save->awaited = false;
            node->open->commits--;
        }
        ops_resume(&image->save.awaiting, ERR_OK);
        if (!image->closed && staging_is_live(&image->staging) && code == ERR_OK)
            image_schedule(image);
    }
    turns_next(handles, node);
    image_unref(image);
}

/* What was written meanwhile is kept, too, if nobody else will save it. A save that was to succeed fails when its bytes
 * are nowhere. */
static void save_on_kept(struct image *image, enum err_code code)
{
    enum err_code outcome = image->save.outcome;
    bool is_last = code == ERR_OK && image->closed;
    if (!is_last || !conflict_keep(image, outcome == ERR_OK ? ERR_NOT_FOUND : outcome, save_on_kept))
        save_finish(image, outcome == ERR_OK ? code : outcome);
}

/* Ends the save with outcome, once what is staged is durable as a conflict; code says why it is one. */
static void save_keep(struct image *image, enum err_code code, enum err_code outcome)
{
    image->save.outcome = outcome;
    save_enter(&image->save, SAVE_KEEPING);
    if (!conflict_keep(image, code, save_on_kept))
        save_finish(image, outcome);
}

/* Callers who are told of a failure may never try again; after the last close, and when the mount ends, nobody does. */
void save_end(struct image *image, enum err_code code)
{
    bool failed = code != ERR_OK && image->staging.is_frozen && image->save.scope == SAVE_ALL;
    bool is_last = code == ERR_CONFLICT || image->closed || image->handles->fs->stopping ||
                   !list_is_empty(&image->save.waiting) || image->orphans.state == ORPHANS_SAVING;
    if (failed && is_last)
        save_keep(image, code, code);
    else
        save_finish(image, code);
}

static void save_cancel(struct fs_op *op)
{
    op_unpark(op);
    op->step(op, ERR_CANCELED);
}

/* An interrupted op goes on before op_park returns, and may save, abandon or close the image. */
static void save_for(struct image *image, struct fs_op *op, struct list *where)
{
    image_ref(image);
    if (op)
        op_park(op, where, save_cancel);
    if (save_is_running(&image->save))
        turns_hurry(image);
    else if (needs_save(image))
        save_start(image, SAVE_ALL);
    image_unref(image);
}

static void request_save(struct image *image, struct fs_op *op, op_step step)
{
    struct save *save = &image->save;
    save->is_after_pause = false;
    if (op) {
        op->step = step;
        image_confirm(image);
    }
    if (save_is_running(save)) {
        bool started = save->state != SAVE_QUEUED;
        bool joins = save->scope == SAVE_NAME ? !staging_is_dirty(&image->staging)
                                        : !started || !staging_is_live(&image->staging);
        bool leaves_mark = mark_needs_save(image) && (save->scope == SAVE_NAME || (started && !save->finishes));
        save_for(image, op, joins && !leaves_mark ? &save->waiting : &save->queued);
    } else if (needs_save(image)) {
        save_for(image, op, &save->waiting);
    } else if (op) {
        step(op, idle_outcome(image));
    }
}

void image_save(struct image *image, struct fs_op *op, op_step step)
{
    if (op)
        mark_request_removal(image, op);
    request_save(image, op, step);
}

void image_save_marked(struct image *image, struct fs_op *op, op_step step)
{
    mark_request(image);
    request_save(image, op, step);
}

void image_save_paused(struct image *image)
{
    /* The output of `COMMAND >f` may be a log, which a later refusal must not remove. */
    if (image->staging.live.kind == STAGING_REPLACE && image_is_written(image))
        image_confirm(image);
    image->save.is_after_pause = true;
    save_start(image, SAVE_ALL);
}

void image_save_name(struct image *image, struct fs_op *op, op_step step)
{
    if (op) {
        op->step = step;
        op_park(op, &image->save.waiting, save_cancel);
    }
    if (save_is_running(&image->save))
        turns_hurry(image);
    else
        save_start(image, SAVE_NAME);
}

void image_save_released(struct image *image)
{
    mark_on_closed(image);
    bool wanted = needs_save(image) && !image->refused;
    if (wanted || save_is_running(&image->save))
        save_announce(image);
    if (wanted && !save_is_running(&image->save))
        save_start(image, SAVE_ALL);
}

void image_close(struct image *image)
{
    bool is_lost = !save_is_running(&image->save) && image_is_dirty(image) && (image->removed || image->refused);
    image->closed = true;
    mark_on_closed(image);
    if (image_is_new(image))
        image_enter(image, IMAGE_SHARED);
    fs_timer_cancel(&image->timer);
    if (is_lost)
        image_abandon(image);
    else
        image_save_released(image);
}

bool save_is_closing(const struct image *image)
{
    return save_is_running(&image->save) && (image->closed || image->orphans.state == ORPHANS_SAVING ||
                                             (image_is_rewrite(image) && !users_of_image(image)));
}

void image_wake(struct image *image)
{
    if (!save_is_running(&image->save))
        ops_resume(&image->save.awaiting, ERR_OK);
}

static void await(struct image *image, struct fs_op *op, op_step step, void (*cancel)(struct fs_op *op))
{
    op->step = step;
    turns_hurry(image);
    op_park(op, &image->save.awaiting, cancel);
}

void image_await(struct image *image, struct fs_op *op, op_step step) { await(image, op, step, save_cancel); }

void image_await_or_fail(struct image *image, struct fs_op *op, op_step step) { await(image, op, step, op_cancel_with_eintr); }
