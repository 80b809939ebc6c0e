/* Disk space for the return to the confirmed files. The space is held while the directory has
 * unconfirmed files, because a bad change may make the service fill the disk.
 *
 * The space is in the file "reserve" of a private folder. If the directory is on another
 * filesystem, the space needed there is in a file without a name, which vanishes when the process
 * ends.
 *
 * Blocking; one thread at a time.
 */
#ifndef FS_SYNC_RESERVE_H
#define FS_SYNC_RESERVE_H

#include "fs/sync/file_set.h"

struct reserve {
    const char *folder, *directory; /* borrowed */
    int unnamed_fd;                 /* -1: none */
    bool may_exist; /* also true at a start, since an earlier run may have left the file */
};

void reserve_init(struct reserve *self, const char *folder, const char *directory);
/* Leaves the named file for the next start. */
void reserve_release(struct reserve *self);

/* Holds the space for replacing installed with confirmed. After an error it may hold a part. */
enum err_code reserve_take(struct reserve *self, const struct file_set *installed,
                           const struct file_set *confirmed, struct err *err) MUST_USE;
/* Makes the space available. */
void reserve_remove(struct reserve *self);

#endif
