/* The steps for one version, in reverse order in this file:
 *
 *     is it current at the compaction? ── no ──▶ keep its value or list ──▶ for each chunk:
 *                                                              is it live then? ── no ──▶ keep it
 *
 * The chunks of a kept list are checked at every compaction, because a newer version or a renamed
 * file may own them for longer.
 */
#include "fs/open/rescue.h"

#include <stdlib.h>

#include "fs/open/handles.h"
#include "fs/staging/fetch.h"
#include "proto/base/mem.h"
#include "proto/pieces.h"

#define RESCUE_PROCESS (-1) /* stands for a process id, and selects the rescue's share */
#define READS_PER_TURN 16   /* then the loop serves other requests */

struct rescue {
    struct handles *handles;
    kv_rev revision; /* of the compaction */
    struct share *share;
    struct fs_task task;
    struct fs_timer pause;
    uint32_t reads;
    size_t extent; /* the next extent to check in contents[count - 1] */
    size_t count;
    struct content *contents[]; /* still to be checked, last entry first; referenced */
};

static void go_on(struct rescue *rescue);

static struct rescue *rescue_of(struct fs_task *task)
{
    return container_of(task, struct rescue, task);
}

static struct content *content_now(const struct rescue *rescue)
{
    return rescue->contents[rescue->count - 1];
}

static struct piece *piece_now(const struct rescue *rescue)
{
    return content_now(rescue)->rope.extents[rescue->extent].piece;
}

/* ---- the end of a step ---- */

static void leave_content(struct rescue *rescue)
{
    content_unref(rescue->handles, rescue->contents[--rescue->count]);
    rescue->extent = 0;
}

static void finish(struct rescue *rescue)
{
    if (!rescue->count)
        rescue->handles->rescued_revision = rescue->revision;
    while (rescue->count)
        leave_content(rescue);
    /* The compaction may be part of a scrub, which must leave no version of a closed file in
     * memory. */
    contents_free_unused(rescue->handles);
    rescue->handles->rescue = NULL;
    share_unref(rescue->share);
    task_release(&rescue->task);
    free(rescue);
}

/* Gives up the current version. If the store was only unavailable for a moment, the compaction goes
 * on waiting, and starts another rescue. */
static void fail(struct rescue *rescue, enum err_code code)
{
    if (code == ERR_TIMEOUT || code == ERR_FUTURE || code == ERR_CLOSING) {
        finish(rescue);
        return;
    }
    struct bytes key = content_now(rescue)->key;
    if (code != ERR_COMPACTED)
        fs_say(rescue->handles->fs, LOG_LEVEL_WARNING,
               "cannot keep the open version of \"%.*s\", which is compacted: %s; "
               "reading it fails until it is opened again",
               (int)key.size, (const char *)key.data, err_text(code));
    leave_content(rescue);
    go_on(rescue);
}

/* ---- a chunk ---- */

static void on_piece_read(struct fs_task *task, enum err_code code)
{
    struct rescue *rescue = rescue_of(task);
    const struct kv_range_result *range = &task->kv.result.range;
    if (code == ERR_OK && range->count)
        code = piece_keep(piece_now(rescue), rescue->share, range->items[0].value);
    if (code != ERR_OK) {
        fail(rescue, code);
        return;
    }
    rescue->extent++;
    go_on(rescue);
}

static void on_piece_checked(struct fs_task *task, enum err_code code)
{
    struct rescue *rescue = rescue_of(task);
    if (code != ERR_OK) {
        fail(rescue, code);
    } else if (task->kv.result.range.count) {
        rescue->extent++;
        go_on(rescue);
    } else {
        fetch_piece(task, piece_now(rescue), on_piece_read);
    }
}

static void check_piece(struct rescue *rescue)
{
    struct fs_task *task = &rescue->task;
    task_prepare(task, KV_RANGE)->range =
        (struct kv_range){.key = piece_key(piece_now(rescue)->id, &task->arena),
                          .revision = rescue->revision,
                          .serializable = true,
                          .keys_only = true,
                          .want_lists = true,
                          .even_compacted = true};
    task_submit(task, on_piece_checked);
}

/* ---- a version ---- */

static void on_version_read(struct fs_task *task, enum err_code code)
{
    struct rescue *rescue = rescue_of(task);
    struct content *content = content_now(rescue);
    if (code == ERR_OK) {
        const struct kv_item *item = content_item(content, task);
        code = item ? content_keep(rescue->handles, content, item, rescue->share) : ERR_COMPACTED;
    }
    if (code != ERR_OK)
        fail(rescue, code);
    else
        go_on(rescue);
}

static void on_version_checked(struct fs_task *task, enum err_code code)
{
    struct rescue *rescue = rescue_of(task);
    const struct content *content = content_now(rescue);
    if (code != ERR_OK) {
        fail(rescue, code);
    } else if (content_item(content, task)) {
        leave_content(rescue);
        go_on(rescue);
    } else {
        content_prepare_read(content, task, content->mod_revision);
        task_submit(task, on_version_read);
    }
}

static void check_version(struct rescue *rescue)
{
    content_prepare_read(content_now(rescue), &rescue->task, rescue->revision);
    rescue->task.kv.range.keys_only = true;
    task_submit(&rescue->task, on_version_checked);
}

/* ---- all versions ---- */

/* Returns true if the content that is being examined (content_now) needs another check. If its list
 * has been kept, advances rescue->extent to the next chunk to check. */
static bool find_work(struct rescue *rescue)
{
    const struct content *content = content_now(rescue);
    if (content->references == 1) /* the file was closed */
        return false;
    for (; content->is_kept && rescue->extent < content->rope.count; rescue->extent++) {
        const struct piece *piece = piece_now(rescue);
        if (piece && piece->state == PIECE_PUBLISHED && !piece->is_kept)
            return true;
    }
    return !content->is_kept;
}

static void go_on(struct rescue *rescue)
{
    struct fs *fs = rescue->handles->fs;
    task_clear(&rescue->task);
    while (rescue->count && !find_work(rescue))
        leave_content(rescue);
    if (!rescue->count || fs->stopping)
        finish(rescue);
    else if (++rescue->reads % READS_PER_TURN == 0)
        fs_timer_set(fs, &rescue->pause, 0);
    else if (content_now(rescue)->is_kept)
        check_piece(rescue);
    else
        check_version(rescue);
}

static void on_pause_over(struct fs_timer *timer)
{
    go_on(container_of(timer, struct rescue, pause));
}

/* Returns true if image needs a stored version that is older than revision. */
static bool is_at_risk(const struct image *image, kv_rev revision)
{
    bool is_rewritten = image->staging.begun && !image->content;
    return !is_rewritten && image->file.attr.st_size > 0 && image->file.mod_revision < revision;
}

static void start(struct handles *handles, kv_rev revision)
{
    size_t count = 0;
    LIST_FOR_EACH(link, &handles->images)
        count++;
    struct rescue *rescue = mem_xzalloc(sizeof(*rescue) + count * sizeof(struct content *));
    rescue->handles = handles;
    rescue->revision = revision;
    rescue->share = share_of(&handles->shares, RESCUE_PROCESS);
    /* Suppresses the share's warning; fail() logs a better one. */
    rescue->share->was_refused = true;
    task_init(&rescue->task, handles->fs);
    fs_timer_init(&rescue->pause, on_pause_over);
    LIST_FOR_EACH(link, &handles->images) {
        struct image *image = container_of(link, struct image, all);
        if (!is_at_risk(image, revision))
            continue;
        rescue->contents[rescue->count++] = content_of(image);
        image->content->references++;
    }
    handles->rescue = rescue;
    go_on(rescue);
}

bool rescue_may_compact(struct kv_observer *observer, kv_rev revision)
{
    struct handles *handles = container_of(observer, struct fs, observer)->handles;
    if (revision > handles->rescued_revision && !handles->rescue)
        start(handles, revision);
    return revision <= handles->rescued_revision;
}
