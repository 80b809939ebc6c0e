/* What a save puts: the frozen list replayed on the newest version, as one value, or as a list of
 * pieces that are sent first. */
#include "fs/open/handles.h"
#include "fs/staging/fetch.h"
#include "fs/staging/prefix.h"

static struct image *image_of(struct save *save)
{
    return container_of(save, struct image, save);
}

/* ---- pieces ---- */

static void send_pieces(struct upload_wait *wait, enum err_code code)
{
    struct save *save = container_of(wait, struct save, sending);
    struct image *image = image_of(save);
    struct uploads *uploads = &image->handles->uploads;
    if (code != ERR_OK) {
        /* the file is as it was */
        save_end(image, err_kind(code) == ERR_KIND_UNKNOWN ? ERR_NO_LEADER : code);
    } else if (upload_range(uploads, &save->content, 0, save->content.size)) {
        upload_await(uploads, wait);
    } else {
        if (save->tries == 0)
            save->until_ms = fs_now_ms() + image->handles->fs->options.timeo_ms;
        rope_encode(&save->content, &save->value);
        save_submit(image);
    }
}

static void on_crowd_read(struct fs_task *task, enum err_code code, struct bytes bytes)
{
    struct save *save = container_of(task, struct save, task);
    send_pieces(&save->sending,
                code ? code : rope_merge(&save->content, NULL, save->crowd.start, bytes));
}

/* Sends the pieces. Writes keep their own view from getting crowded; a replay on another version
 * has to do that here. */
static void make_list(struct save *save, bool is_replayed)
{
    save_enter(save, SAVE_SENDING);
    save->sending.done = send_pieces;
    if (is_replayed && rope_find_crowd(&save->content, 0, UINT64_MAX, &save->crowd))
        fetch_range(&save->task, &save->content, save->crowd.start, save->crowd.size,
                    on_crowd_read);
    else
        send_pieces(&save->sending, ERR_OK);
}

/* ---- the value ---- */

static void make_value(struct image *image, bool is_replayed)
{
    struct save *save = &image->save;
    save->is_list =
        rope_is_stored(&save->content) ||
        (save->content.size > FILE_SIZE_WHOLE && fs_has_level(image->handles->fs, LEVEL_FILES));
    buf_clear(&save->value);
    if (save->is_list) {
        make_list(save, is_replayed);
        return;
    }
    rope_flatten(&save->content, &save->value);
    save_submit(image);
}

/* Replays the frozen list; newest NULL: on the version that it was begun on. */
static void replay(struct image *image, const struct rope *newest)
{
    enum err_code code = staging_replay(&image->staging, newest, &image->save.content);
    if (code == ERR_OK)
        make_value(image, newest != NULL);
    else
        save_end(image, code);
}

/* Decodes the version in save->newest from the response, and returns true; or ends the step. */
static bool take_newest(struct image *image, enum err_code code, struct rope *ret)
{
    const struct kv_range_result *range = &image->save.task.kv.result.range;
    if (code != ERR_OK) {
        save_end(image, code);
        return false;
    }
    if (range->count != 1 || range->items[0].mod_revision != image->save.newest.mod_revision) {
        save_look_again(image);
        return false;
    }
    content_decode(image->handles, &range->items[0], ret);
    return true;
}

static void on_newest_read(struct fs_task *task, enum err_code code)
{
    struct image *image = image_of(container_of(task, struct save, task));
    struct rope newest = {0};
    if (take_newest(image, code, &newest))
        replay(image, &newest);
    rope_release(&newest);
}

static void read_version(struct image *image, kv_rev revision, task_step step)
{
    struct fs_task *task = &image->save.task;
    task_prepare(task, KV_RANGE)->range =
        (struct kv_range){.key = save_key(image), .revision = revision, .want_lists = true};
    task_submit(task, step);
}

/* ---- a bare truncation that another save has overtaken ---- */

static void on_compared(struct fs_task *task, enum err_code code)
{
    struct save *save = container_of(task, struct save, task);
    struct rope appended = {0};
    if (code != ERR_OK) {
        save_yield(image_of(save));
        return;
    }
    rope_copy(&appended, 0, &save->content, save->truncated_size, UINT64_MAX);
    rope_release(&save->content);
    save->content = appended;
    make_value(image_of(save), true);
}

static void on_truncated_read(struct fs_task *task, enum err_code code)
{
    struct save *save = container_of(task, struct save, task);
    const struct kv_range_result *range = &task->kv.result.range;
    struct rope truncated = {0};
    if (code == ERR_OK && range->count == 1)
        content_decode(image_of(save)->handles, &range->items[0], &truncated);
    save->truncated_size = truncated.size;
    if (code != ERR_OK && code != ERR_COMPACTED)
        save_end(image_of(save), code);
    else if (truncated.size == 0)
        save_yield(image_of(save));
    else
        prefix_check(task, &save->content, &truncated, on_compared);
    rope_release(&truncated);
}

static void on_overtaking_read(struct fs_task *task, enum err_code code)
{
    struct image *image = image_of(container_of(task, struct save, task));
    if (take_newest(image, code, &image->save.content))
        read_version(image, image->changed_after, on_truncated_read);
}

void save_build_truncation(struct image *image)
{
    image->save.basis = SAVE_ON_VERSION;
    image->save.puts_content = true;
    rope_release(&image->save.content);
    save_enter(&image->save, SAVE_READING);
    read_version(image, 0, on_overtaking_read);
}

void save_build(struct image *image)
{
    struct save *save = &image->save;
    enum staging_kind kind = save->scope == SAVE_NAME ? STAGING_NONE : image->staging.frozen.kind;
    bool is_base =
        save->newest.mod_revision == image->file.mod_revision && !image->staging.is_adrift;
    save->puts_content = kind != STAGING_NONE || save->basis == SAVE_ON_NOTHING;
    rope_release(&save->content);
    if (kind == STAGING_NONE) {
        make_value(image, false);
    } else if (image->attempt.is_open && image->attempt.is_list) {
        /* the same list: either txn is known by it */
        rope_assign(&save->content, &image->attempt.content);
        make_value(image, false);
    } else if (is_base || kind == STAGING_REPLACE) {
        replay(image, NULL);
    } else if (save->newest.attr.st_size == 0) {
        replay(image, &(struct rope){0});
    } else {
        save_enter(save, SAVE_READING);
        read_version(image, 0, on_newest_read);
    }
}
