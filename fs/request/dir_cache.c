#include "fs/request/dir_cache.h"

#include <stdlib.h>

#include "fs/request/state_internal.h"
#include "proto/base/mem.h"

#define SLOTS 16 /* of about 80 KiB each; more if files have large records */

struct slot {
    struct buf directory, after;
    struct dir_listing listing; /* its epoch is 0: the slot is free */
};

struct dir_cache {
    struct slot slots[SLOTS];
    unsigned next;
};

/* Only listings of the live tree are kept. A slot is found by the name after which its chunk
 * begins. That is empty for the first chunk, so a later chunk that follows an empty name would be
 * mistaken for it. */
static bool can_be_kept(const struct fs_dir *dir, const struct dir_chunk *chunk)
{
    return dir->node->kind == NODE_LIVE && dir->beginning.size == 0 &&
           (chunk->after.size || dir_chunk_is_first(chunk));
}

void dir_cache_give(struct fs *fs, const struct fs_dir *dir, struct dir_chunk *chunk)
{
    if (!chunk->loaded || chunk->listing.epoch != fs->epoch || !can_be_kept(dir, chunk))
        return;
    if (!fs->request_state->listings)
        fs->request_state->listings = mem_xzalloc(sizeof(*fs->request_state->listings));
    struct slot *slot =
        &fs->request_state->listings->slots[fs->request_state->listings->next++ % SLOTS];
    arena_release(&slot->listing.arena);
    buf_assign(&slot->directory, dir->directory);
    buf_assign(&slot->after, buf_bytes(&chunk->after));
    slot->listing = chunk->listing;
    chunk->listing = (struct dir_listing){0};
    chunk->loaded = false;
}

bool dir_cache_take(struct fs *fs, const struct fs_dir *dir, const struct dir_chunk *chunk,
                    struct dir_listing *ret)
{
    for (size_t i = 0; fs->request_state->listings && i < SLOTS && can_be_kept(dir, chunk); i++) {
        struct slot *slot = &fs->request_state->listings->slots[i];
        if (slot->listing.epoch == fs->epoch &&
            bytes_equal(buf_bytes(&slot->directory), dir->directory) &&
            bytes_equal(buf_bytes(&slot->after), buf_bytes(&chunk->after))) {
            *ret = slot->listing;
            slot->listing = (struct dir_listing){0};
            return true;
        }
    }
    return false;
}

void dir_cache_release(struct fs *fs)
{
    for (size_t i = 0; fs->request_state->listings && i < SLOTS; i++) {
        arena_release(&fs->request_state->listings->slots[i].listing.arena);
        buf_release(&fs->request_state->listings->slots[i].directory);
        buf_release(&fs->request_state->listings->slots[i].after);
    }
    free(fs->request_state->listings);
    fs->request_state->listings = NULL;
}
