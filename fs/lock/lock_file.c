#include "fs/lock/lock_file.h"

#include <inttypes.h>

#include "fs/open/handles.h"
#include "proto/base/check.h"

static bool has_write_lock_while_empty(const struct locked *file)
{
    for (size_t i = 0; i < file->held.count; i++) {
        const struct lock *lock = &file->held.items[i];
        const struct handle *locker =
            lock->is_write ? handle_by_id(file->table->fs->handles, lock->handle) : NULL;
        if (locker && image_size(locker->image) == 0)
            return true;
    }
    return false;
}

void lock_file_classify(struct locked *file)
{
    bool was_lock_file = file->is_lock_file;
    file->is_lock_file = file->table->fs->options.fence != FS_FENCE_FILE && !file->shared &&
                         ((was_lock_file && file->is_lost) || has_write_lock_while_empty(file));
    if (file->is_lock_file != was_lock_file)
        record_touch(&file->record);
    list_remove(&file->of_lock_files);
    if (file->is_lock_file)
        list_push_back(&file->table->lock_files, &file->of_lock_files);
    else
        file->lapsed_lease = 0;
}

/* A late response can make this mount's other transactions look foreign too, but the deletion of
 * the key comes after them. */
void lock_file_on_changed(struct locked *file, int64_t lease)
{
    int64_t own = file->lapsed_lease ? file->lapsed_lease : file->lease;
    if (lease && lease == own)
        file->is_untouched = true;
    else if (!lease || lease != file->lease)
        file->is_untouched = false;
}

void lock_file_on_expired(struct locked *file)
{
    if (file->is_lost)
        return;
    lock_file_classify(file); /* it may have got a content since the grant */
    if (!file->is_lock_file)
        return;
    file->lapsed_lease = file->lease;
    file->lapsed_ms = fs_now_ms();
}

void lock_file_end_lapse(struct locked *file)
{
    struct fs *fs = file->table->fs;
    CHECK(file->lapsed_lease && file->is_lost);
    file->lapsed_lease = 0;
    file->is_lost = !file->is_untouched;
    record_touch(&file->record);
    if (file->is_lost)
        fs_say(fs, LOG_LEVEL_WARNING,
               "the locks on inode %" PRIu64 " have expired, and another host may have taken them; "
               "all changes fail until they are released; \"concordfs status\" names the holder",
               file->ino);
    else
        fs_say(fs, LOG_LEVEL_NOTICE,
               "the locks on inode %" PRIu64 " had expired, and were taken again", file->ino);
}

bool lock_file_is_awaited(const struct locked *file)
{
    return file->lapsed_lease && fs_now_ms() - file->lapsed_ms < file->table->fs->options.timeo_ms;
}
