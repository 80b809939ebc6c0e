#include "fs/open/mark.h"

#include <unistd.h>

#include "fs/open/handles.h"
#include "fs/open/permits.h"
#include "fs/tree/unfinished.h"
#include "proto/acl.h"
#include "proto/xattr.h"

bool mark_applies(struct fs *fs, int flags)
{
    return (flags & O_ACCMODE) != O_RDONLY && !(flags & O_APPEND) &&
           fs_has_level(fs, LEVEL_SAFEGUARDS);
}

bool mark_awaits_close(const struct image *image)
{
    return image_is_new(image) && !image->refused && unfinished_is_marked(&image->file);
}

static bool may_write(const struct image *image, const struct fs_op *op)
{
    struct caller caller = caller_of(op);
    return !image->handles->fs->options.read_only && image->node->kind == NODE_LIVE &&
           access_permits(&caller, &image->file.attr, xattr_get(&image->file.meta, ACL_ACCESS),
                          W_OK);
}

void mark_request_removal(struct image *image, const struct fs_op *op)
{
    if (!unfinished_is_marked(&image->file) || !(image->writers || may_write(image, op)))
        return;
    if (!image->author.has_uid)
        image_note_author(image, caller_of(op), IMAGE_ACT_NONE, false);
    image->should_finish = true;
}

void mark_on_closed(struct image *image)
{
    image->should_finish |= mark_awaits_close(image);
}

void mark_on_lost_writes(struct image *image)
{
    image->refused |= mark_awaits_close(image) && !image_is_dirty(image);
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
