#include "fs/sync/reload.h"

#include "fs/hook/ledger.h"

/* All files have this same fingerprint in the ledger, which therefore notices only additions and
 * removals. The installer knows which files have changed, and the function record forces their
 * paths to be pending. */
#define EXISTS 1

static void enter_files(struct reload *self, struct ledger *ledger)
{
    struct file_set_diff diff = {.from = self->entered, .to = self->files};
    if (!self->entered)
        ledger_begin_scan(ledger);
    while (file_set_diff_next(&diff)) {
        const struct file_entry *entry = diff.after ? diff.after : diff.before;
        bool is_file = diff.after && diff.after->kind != FILE_FOLDER;
        ledger_set(ledger, bytes_of_text(entry->path), is_file ? EXISTS : 0);
    }
    if (!self->entered)
        ledger_end_scan(ledger);
    file_set_unref(self->entered);
    self->entered = file_set_ref(self->files);
}

/* A seed can enter or leave the set while its file stays as it is. The ledger learns of this in a
 * way that causes no reload. */
static void enter_kept_seeds(struct reload *self, struct ledger *ledger)
{
    for (size_t offset = 0; offset < self->kept_seeds.size;) {
        const char *path = (const char *)self->kept_seeds.data + offset;
        uint64_t fingerprint = file_set_find(self->files, path) ? EXISTS : 0;
        ledger_translate(ledger, bytes_of_text(path), EXISTS - fingerprint, fingerprint);
        offset += strlen(path) + 1;
    }
    buf_release(&self->kept_seeds);
}

static void record(void *context, struct ledger *ledger)
{
    struct reload *self = context;
    enter_kept_seeds(self, ledger);
    enter_files(self, ledger);
    for (size_t offset = 0; offset < self->paths.size;) {
        struct bytes path = bytes_of_text((const char *)self->paths.data + offset);
        ledger_force(ledger, path);
        offset += path.size + 1;
    }
    buf_release(&self->paths);
    if (self->stage == PENDING_NEW)
        self->stage = PENDING_ENTERED;
}

static void on_recorded(void *context)
{
    struct reload *self = context;
    if (self->stage == PENDING_ENTERED)
        self->stage = PENDING_RECORDED;
    self->options->wake(self->options->context);
}

static void on_changed(void *context)
{
    struct reload *self = context;
    struct hook_status status;
    hook_status_get(self->hook, &status);
    self->has_succeeded |= status.outcome == HOOK_SUCCEEDED && status.last >= self->files_revision;
    self->options->wake(self->options->context);
}

static void say(void *context, enum log_level level, const char *line)
{
    const struct engine_options *options = ((struct reload *)context)->options;
    options->say(options->context, level, line);
}

void reload_init(struct reload *self, const struct engine_options *options)
{
    *self = (struct reload){.options = options, .files_revision = 1, .news = HOOK_FILES_CHANGED};
    if (options->on_change || options->probe)
        self->hook = hook_open(&(struct hook_options){.command = options->on_change,
                                                      .probe = options->probe,
                                                      .timeout_ms = options->timeout_ms,
                                                      .grace_ms = options->grace_ms,
                                                      .prefix = "",
                                                      .mountpoint = options->directory,
                                                      .data_path = options->data_route,
                                                      .runs_once = options->is_once,
                                                      .loop = options->loop,
                                                      .record = record,
                                                      .recorded = on_recorded,
                                                      .changed = on_changed,
                                                      .say = say,
                                                      .context = self});
    self->has_succeeded = !self->hook;
}

void reload_release(struct reload *self)
{
    file_set_unref(self->files);
    file_set_unref(self->entered);
    buf_release(&self->paths);
    buf_release(&self->kept_seeds);
}

void reload_pause(struct reload *self)
{
    CHECK(!hook_needs_standstill(self->hook));
    hook_set_files(self->hook, 0, HOOK_FILES_SAME);
    if (self->stage == PENDING_ENTERED) /* the installer is about to add pending paths */
        self->stage = PENDING_NEW;
}

void reload_take_kept_seeds(struct reload *self, struct buf *paths)
{
    if (self->hook)
        buf_append(&self->kept_seeds, buf_bytes(paths));
    buf_release(paths);
}

void reload_set_files(struct reload *self, struct file_set *files, struct buf *pending)
{
    if (!self->hook) {
        self->stage = pending->size ? PENDING_RECORDED : PENDING_NONE;
        buf_release(pending);
        return;
    }
    if (pending->size || !file_set_equal(files, self->files))
        self->news = HOOK_FILES_CHANGED;
    self->stage = pending->size ? PENDING_NEW : PENDING_NONE;
    file_set_unref(self->files);
    self->files = file_set_ref(files);
    buf_release(&self->paths);
    self->paths = *pending;
    *pending = (struct buf){0};
}

void reload_set_position(struct reload *self, const struct engine_position *position)
{
    enum hook_news news = self->news;
    if (position->cluster_id != self->position.cluster_id ||
        position->through < self->position.through)
        news = HOOK_FILES_REPLACED;
    if (news != HOOK_FILES_SAME) {
        self->files_revision = position->revision;
        self->has_succeeded = !self->hook;
    }
    self->position = *position;
    self->news = HOOK_FILES_SAME;
    hook_set_files(self->hook, position->through, news);
}
