/* The Linux permission rules, applied to a caller and file attributes. Pure, except that the
 * caller's groups and capabilities (capability.h) are read from /proc when uid, gid and mode are
 * not sufficient to grant access.
 *
 * The kernel checks every call against the attributes it last received. These functions repeat its
 * checks when newer attributes are known (fs/open/permits.h).
 */
#ifndef FS_ACCESS_H
#define FS_ACCESS_H

#include <stdbool.h>
#include <sys/stat.h>
#include <sys/types.h>

#include "proto/base/bytes.h"

struct caller {
    uid_t uid;
    gid_t gid;
    pid_t thread; /* its other groups and its capabilities are asked for; 0: it has none */
};

/* Whether caller may access a file with these attributes and this access ACL, which may be empty;
 * mask: R_OK, W_OK and X_OK as for access(2). */
bool access_permits(const struct caller *caller, const struct stat *attr, struct bytes acl,
                    int mask);
/* Whether caller may do what only the owner may, such as chmod. */
bool access_owns(const struct caller *caller, const struct stat *attr);
/* Whether the sticky bit of directory lets caller remove or replace file. */
bool access_may_remove(const struct caller *caller, const struct stat *directory,
                       const struct stat *file);

/* A change of attributes, as chmod, chown and utimensat ask for it. */
struct access_change {
    bool sets_mode, sets_uid, sets_gid;
    bool sets_times, touches; /* to given times; to the present alone */
    mode_t mode;              /* 07777 */
    uid_t uid;
    gid_t gid;
    struct bytes acl; /* that the file has now */
};

/* 0, EPERM or EACCES: whether caller may change attributes from now. Gives change the mode that
 * results: a chown clears the set-id bits, and only a member of the group sets the set-gid bit. */
int access_change(const struct caller *caller, const struct stat *now,
                  struct access_change *change);

bool access_may_set_gid_bit(const struct caller *caller, const struct stat *attr);

#define ACCESS_SET_IDS ((mode_t)(S_ISUID | S_ISGID))

/* Returns what a write or a chown leaves of a file's mode. The set-gid bit stays if the group
 * cannot execute the file, because it then grants nothing. */
static inline mode_t access_without_set_ids(mode_t mode)
{
    return mode & ~(mode & S_IXGRP ? ACCESS_SET_IDS : (mode_t)S_ISUID);
}
/* Returns the bits that a write or a chown by caller clears in attr. Somebody outside the file's
 * group clears the set-gid bit in any case. */
mode_t access_lost_set_ids(const struct caller *caller, const struct stat *attr);

#endif
