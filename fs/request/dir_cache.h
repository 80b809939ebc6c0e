/* Chunks of live directories that handles have used, for the next listing. They are valid until the
 * store changes (fs->epoch). The oldest gives way, so the memory is bounded. Loop thread only. */
#ifndef FS_DIR_CACHE_H
#define FS_DIR_CACHE_H

#include "fs/request/dir.h"

/* Takes the listing of chunk, of dir, if it can be used again. */
void dir_cache_give(struct fs *fs, const struct fs_dir *dir, struct dir_chunk *chunk);
/* Moves the listing that chunk, of dir, is waiting for to ret. Returns false if there is none. */
bool dir_cache_take(struct fs *fs, const struct fs_dir *dir, const struct dir_chunk *chunk,
                    struct dir_listing *ret);
void dir_cache_release(struct fs *fs);

#endif
