#include "fs/sync/recent_edits.h"

#include "fs/sync/install_state.h"

#define FORMAT 1

struct recent_edit {
    int64_t time_s;
    const char *path;
};

/* Returns false at the end, or with from->failed if the entry is incomplete. */
static bool next_entry(struct cursor *from, struct recent_edit *ret)
{
    if (!from->rest.size)
        return false;
    ret->time_s = (int64_t)cursor_le64(from);
    size_t size = from->rest.size ? strnlen((const char *)from->rest.data, from->rest.size) : 0;
    ret->path = (const char *)cursor_take(from, size + 1).data;
    return !from->failed;
}

static void append_entry(struct buf *to, struct recent_edit entry)
{
    buf_append_le64(to, (uint64_t)entry.time_s);
    installer_append_path(to, entry.path);
}

/* Takes entries. */
static void replace_entries(struct recent_edits *self, struct buf *entries)
{
    buf_release(&self->entries);
    self->entries = *entries;
    self->has_changed = true;
}

bool recent_edits_decode(struct recent_edits *self, struct bytes payload)
{
    struct cursor from = cursor_of(payload);
    for (struct recent_edit entry; next_entry(&from, &entry);)
        if (!file_path_is_valid(bytes_of_text(entry.path)))
            return false;
    if (from.failed)
        return false;
    buf_assign(&self->entries, payload);
    self->has_changed = true;
    return true;
}

static bool on_frame(void *context, struct bytes payload)
{
    return recent_edits_decode(context, payload);
}

enum err_code recent_edits_open(struct recent_edits *self, const char *folder, struct err *err)
{
    *self = (struct recent_edits){.log = {.folder = folder, .name = "edited", .format = FORMAT}};
    enum err_code code = frame_log_read(&self->log, on_frame, self, err);
    if (code)
        buf_release(&self->entries);
    return code;
}

void recent_edits_release(struct recent_edits *self)
{
    buf_release(&self->entries);
}

static int compare_paths(const void *left, const void *right)
{
    return strcmp(*(const char *const *)left, *(const char *const *)right);
}

enum err_code recent_edits_add(struct recent_edits *self, const struct buf *paths, int64_t now_s,
                               struct err *err)
{
    struct buf entries = {0}, sorted = {0};
    if (!paths->size)
        return ERR_OK;
    for (const char *path = NULL; (path = installer_next_path(paths, path));)
        buf_append(&sorted, bytes_of((const void *)&path, sizeof path));
    const char **added = (const char **)(void *)sorted.data;
    size_t count = sorted.size / sizeof *added;
    qsort((void *)added, count, sizeof *added, compare_paths);
    for (size_t i = 0; i < count; i++)
        if (!i || strcmp(added[i - 1], added[i]) != 0)
            append_entry(&entries, (struct recent_edit){now_s, added[i]});
    struct cursor from = cursor_of(buf_bytes(&self->entries));
    for (struct recent_edit old; next_entry(&from, &old);)
        if (!bsearch((const void *)&old.path, (void *)added, count, sizeof *added, compare_paths))
            append_entry(&entries, old);
    buf_release(&sorted);
    /* An edit is found twice in a row: when its repair is vetted, and when the repair is installed.
     * If that leaves the entries the same, the file is not written again. */
    bool is_stored = bytes_equal(buf_bytes(&entries), buf_bytes(&self->entries));
    replace_entries(self, &entries);
    return is_stored ? ERR_OK : frame_log_replace(&self->log, buf_bytes(&self->entries), err);
}

void recent_edits_expire(struct recent_edits *self, int64_t now_s)
{
    struct buf entries = {0};
    struct cursor from = cursor_of(buf_bytes(&self->entries));
    for (struct recent_edit entry; next_entry(&from, &entry);)
        if (entry.time_s > now_s - RECENT_EDITS_LIFETIME_S &&
            entry.time_s < now_s + RECENT_EDITS_LIFETIME_S)
            append_entry(&entries, entry);
    if (entries.size < self->entries.size)
        replace_entries(self, &entries);
    else
        buf_release(&entries);
}

void recent_edits_list(const struct recent_edits *self, struct buf *ret)
{
    struct cursor from = cursor_of(buf_bytes(&self->entries));
    for (struct recent_edit entry; next_entry(&from, &entry);)
        installer_append_path(ret, entry.path);
}
