#include "fs/open/mark.h"

#include "fs/open/handles.h"
#include "fs/tree/unfinished.h"

bool mark_applies(struct fs *fs, int flags)
{
    return (flags & O_ACCMODE) != O_RDONLY && !(flags & O_APPEND) &&
           fs_has_level(fs, LEVEL_SAFEGUARDS);
}

bool mark_awaits_close(const struct image *image)
{
    return image_is_new(image) && !image->refused && unfinished_is_marked(&image->file);
}

void mark_request_removal(struct image *image)
{
    image->should_finish |= unfinished_is_marked(&image->file);
}

void mark_on_closed(struct image *image)
{
    image->should_finish |= mark_awaits_close(image);
}

bool mark_needs_save(const struct image *image)
{
    return image->should_finish && unfinished_is_marked(&image->file);
}

/* The image may have been closed since the save began, with more to save. */
bool mark_stays(const struct image *image)
{
    bool is_creators = image_is_new(image) || image->should_finish;
    bool finishes = image->save.scope == SAVE_ALL && image->save.finishes;
    return is_creators && !finishes && unfinished_is_marked(&image->save.newest);
}

void mark_on_saved(struct image *image)
{
    if (image->save.finishes)
        image->should_finish = image->file.meta.is_unfinished = false;
}
