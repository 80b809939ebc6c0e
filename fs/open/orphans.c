#include "fs/open/orphans.h"

#include "fs/open/rewrite.h"
#include "proto/base/check.h"

static void start_timer(struct image *image)
{
    CHECK(image->orphans.state == ORPHANS_WAITING);
    fs_timer_set(image->handles->fs, &image->orphans.timer, ORPHANS_WAIT_MS);
}

static void enter(struct image *image, enum orphans_state state)
{
    struct orphans *orphans = &image->orphans;
    struct orphan_waits *waits = &image->handles->orphan_waits;
    if (state == orphans->state)
        return;
    CHECK(state != ORPHANS_SAVING || orphans->state == ORPHANS_WAITING);
    CHECK(state != ORPHANS_FAILED || orphans->state == ORPHANS_SAVING);
    if (orphans->state == ORPHANS_WAITING) {
        CHECK(waits->images > 0);
        waits->images--;
        fs_timer_cancel(&orphans->timer);
        if (!list_is_empty(&waits->ops))
            fs_timer_set(image->handles->fs, &waits->wake, 0);
    }
    orphans->state = state;
    if (state == ORPHANS_WAITING) {
        waits->images++;
        start_timer(image);
    }
}

static bool has_output_to_save(const struct image *image)
{
    return image_is_rewrite(image) && image_has_output(image) && !image->refused &&
           !image->is_interrupted;
}

static bool is_command_running(struct users_census census)
{
    return census.certain || census.jobs;
}

/* If the last orphan ends during the wait, the state stays WAITING. The close of that orphan saves
 * the file, and the parked requests have to wait for this save. */
static enum orphans_state wanted_state(const struct image *image)
{
    enum orphans_state state = image->orphans.state;
    if (state == ORPHANS_SAVING)
        return state;
    if (!has_output_to_save(image))
        return ORPHANS_NONE;
    struct users_census census = users_count(image);
    if (is_command_running(census))
        return ORPHANS_NONE;
    if (state == ORPHANS_FAILED)
        return state;
    return census.orphans || state == ORPHANS_WAITING ? ORPHANS_WAITING : ORPHANS_NONE;
}

/* Returns true if the rewrite is saved already, as by a rename or an fsync(2), and the command has
 * ended and left orphans. */
static bool is_saved_beside_orphans(const struct image *image)
{
    if (!image_is_rewrite(image) || image_is_dirty(image) || image->early != EARLY_NONE)
        return false;
    struct users_census census = users_count(image);
    return census.orphans && !is_command_running(census);
}

void orphans_update(struct image *image)
{
    bool is_saved = is_saved_beside_orphans(image);
    image->orphans.have_outlived |= is_saved;
    enter(image, wanted_state(image));
    if (is_saved || image->orphans.state == ORPHANS_WAITING)
        users_drop_doubtful(image);
}

static bool is_waiting(struct image *image)
{
    if (image->orphans.state == ORPHANS_WAITING)
        orphans_update(image);
    return image->orphans.state == ORPHANS_WAITING;
}

/* ---- the save ---- */

bool orphans_save(struct image *image)
{
    if (!is_waiting(image) || save_is_running(&image->save))
        return false;
    enter(image, ORPHANS_SAVING);
    image->orphans.have_outlived = true;
    image_save_released(image);
    return true;
}

void orphans_on_saved(struct image *image, enum err_code code)
{
    if (image->orphans.state == ORPHANS_SAVING) {
        enter(image, code == ERR_OK ? ORPHANS_NONE : ORPHANS_FAILED);
        if (code != ERR_OK) /* a retry must not replace a rewrite that is saved meanwhile */
            image->merge = MERGE_NEVER;
    }
    orphans_update(image);
}

static void on_timer(struct fs_timer *timer)
{
    struct image *image = container_of(timer, struct image, orphans.timer);
    start_timer(image); /* tries again later if a save is still running */
    (void)orphans_save(image);
}

void orphans_init(struct image *image)
{
    fs_timer_init(&image->orphans.timer, on_timer);
}

void orphans_release(struct image *image)
{
    enter(image, ORPHANS_NONE);
}

/* ---- requests that wait ---- */

bool orphans_await(struct fs_op *op, const struct node *node, op_step step)
{
    struct orphan_waits *waits = &op->task.fs->handles->orphan_waits;
    if (!waits->images || op->task.fs->stopping)
        return false;
    LIST_FOR_EACH(link, &node->open->images) {
        struct image *image = container_of(link, struct image, of_file);
        /* A GETATTR does not wait if the output is already saved. Its caller may be a doubtful
         * writer that has more to write. If that writer were blocked here, the wait would run out,
         * and half of the file would be published as finished. */
        bool has_response = op->request.kind == KERNEL_GETATTR && !image_is_dirty(image);
        /* A relative (rewrite.h) belongs to the job that writes the file, so it never waits. */
        if (has_response || !is_waiting(image) || rewrite_has_relative(image, callers_process(op)))
            continue;
        op->step = step;
        op_park(op, &waits->ops, op_cancel_with_eintr);
        return true;
    }
    return false;
}

static void on_wake(struct fs_timer *timer)
{
    ops_resume(&container_of(timer, struct orphan_waits, wake)->ops, ERR_OK);
}

void orphan_waits_init(struct orphan_waits *waits)
{
    list_init(&waits->ops);
    fs_timer_init(&waits->wake, on_wake);
}

void orphan_waits_release(struct orphan_waits *waits)
{
    CHECK(waits->images == 0);
    CHECK(list_is_empty(&waits->ops));
    fs_timer_cancel(&waits->wake);
}
