/* Opens a folder by a path that a stranger cannot redirect.
 *
 * A *stranger* is any user other than root and the user of this process. A name is *exposed* if a
 * stranger could have put something else there, or at a name before it in the path. A link at an
 * exposed name is not followed.
 *
 * Blocking; any thread.
 */
#ifndef FS_SYNC_TRUSTED_PATH_H
#define FS_SYNC_TRUSTED_PATH_H

#include <sys/stat.h>

#include "proto/base/bytes.h"
#include "proto/base/err.h"

bool user_is_stranger(uid_t uid);

/* Returns true if users other than its owner may create names in a folder with mode. The bits of
 * the group are also the mask of an ACL. */
static inline bool folder_is_shared(mode_t mode)
{
    return mode & (S_IWGRP | S_IWOTH);
}

struct trusted_path {
    int fd;          /* O_PATH: of the folder, or of its parent if it is missing */
    char *resolved;  /* absolute, without links */
    bool is_missing; /* the last component does not exist, but its parent does */
    bool is_exposed;
};

/* Release ret also after an error. DENIED: a link is exposed. Otherwise the errors of open(2). */
enum err_code trusted_path_open(const char *path, struct trusted_path *ret,
                                struct err *err) MUST_USE;
void trusted_path_release(struct trusted_path *path);

#endif
