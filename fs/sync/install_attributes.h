/* Owners, modes, ACLs and SELinux labels of installed files. */
#ifndef FS_SYNC_INSTALL_ATTRIBUTES_H
#define FS_SYNC_INSTALL_ATTRIBUTES_H

#include <stdbool.h>
#include <sys/types.h>

#include "proto/base/err.h"

/* As for chown, these stand for what a new file gets by itself. */
#define UID_DEFAULT ((uid_t)-1)
#define GID_DEFAULT ((gid_t)-1)

struct file_owner {
    uid_t uid;
    gid_t gid;
};

#define FILE_OWNER_DEFAULT ((struct file_owner){UID_DEFAULT, GID_DEFAULT})

static inline bool file_owner_equal(struct file_owner left, struct file_owner right)
{
    return left.uid == right.uid && left.gid == right.gid;
}

/* Of this process. Root in a container may lack both. */
struct privileges {
    bool overrides_modes, changes_owners;
};

struct privileges privileges_get(void);
/* Returns true if this process can give a file of its own to owner. */
bool privileges_allow_owner(struct privileges privileges, struct file_owner owner);
bool file_owner_matches(struct file_owner owner, uid_t uid, gid_t gid);

/* These return 0 or an errno. What the filesystem does not support is left out. */

/* Copies the ACL and the label. Set the mode afterwards. */
int attributes_inherit(int fd, int old_fd) MUST_USE;
/* Sets the owner and mode of a file or folder. */
int attributes_set(int fd, struct file_owner owner, mode_t mode, bool *ret_ignores_mode) MUST_USE;
int attributes_set_link(int folder, const char *name, struct file_owner owner) MUST_USE;

#endif
