/* Owners, modes, ACLs and SELinux labels of installed files. */
#ifndef FS_SYNC_INSTALL_ATTRIBUTES_H
#define FS_SYNC_INSTALL_ATTRIBUTES_H

#include <stdbool.h>
#include <sys/types.h>

#include "proto/base/bytes.h"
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

/* Returns owner, with the parts that it lacks from fallback. */
static inline struct file_owner file_owner_or(struct file_owner owner, struct file_owner fallback)
{
    return (struct file_owner){owner.uid == UID_DEFAULT ? fallback.uid : owner.uid,
                               owner.gid == GID_DEFAULT ? fallback.gid : owner.gid};
}

/* An identity is a hash that tells a file from another one at the same path; 0 means unknown. Its
 * two lowest bits are flags. */
#define IDENTITY_NEW 1U       /* set in each; alone, it stands for a file that is yet to be made */
#define IDENTITY_IS_UNIQUE 2U /* no later file with the inode number has the same identity */

/* Who may use one particular file, apart from its mode. Zeroed memory means that the access is
 * unknown. */
struct file_access {
    uint64_t identity;
    struct file_owner owner;
    struct buf acl;   /* of a regular file; empty: it has none */
    uint32_t granted; /* the mode bits that the ACL's mask adds to the published mode */
    bool is_folder;
    bool is_planted; /* a stranger may have prepared it (install_access.h) */
};

/* Frees the ACL, and resets access to unknown. */
void file_access_release(struct file_access *access);
void file_access_assign(struct file_access *to, const struct file_access *from);
/* Compares owners and ACLs. */
bool file_access_equal(const struct file_access *left, const struct file_access *right);

/* The capabilities CAP_DAC_OVERRIDE and CAP_CHOWN of this process. Root in a container may lack
 * both. */
struct privileges {
    bool overrides_modes, changes_owners;
};

struct privileges privileges_get(void);
/* Returns true if this process can give a file of its own to owner. */
bool privileges_allow_owner(struct privileges privileges, struct file_owner owner);
bool file_owner_matches(struct file_owner owner, uid_t uid, gid_t gid);
/* Returns the group that a new file in folder gets. */
gid_t attributes_default_group(int folder);

/* These return 0 or an errno. What the filesystem does not support is left out. */

/* Reads the identity, owner and ACL. fd may be of O_PATH, unless it is of a regular file. */
int attributes_read(int fd, struct file_access *ret) MUST_USE;
/* Returns true if the ACL of a removed file has to be kept for a later file at its path: the file
 * had an ACL that it cannot have inherited from folder. folder may be an O_PATH descriptor. */
bool attributes_acl_outlasts(const struct file_access *access, int folder);
/* ESTALE: fd has another identity. */
int attributes_verify(int fd, uint64_t identity) MUST_USE;
/* An empty acl removes what a file or folder has inherited. Set the mode afterwards. */
int attributes_set_acl(int fd, struct bytes acl) MUST_USE;
/* Gives fd the SELinux label of old_fd, if that has one. */
int attributes_copy_label(int fd, int old_fd) MUST_USE;
/* Sets the owner and mode of a file or folder. If the filesystem does not store the mode, that is
 * no error, and *ret_ignores_mode becomes true. */
int attributes_set(int fd, struct file_owner owner, mode_t mode, bool *ret_ignores_mode) MUST_USE;
/* Sets the owner of a symbolic link, and reads its attributes. ESTALE: name is no link. */
int attributes_set_link(int folder, const char *name, struct file_owner owner,
                        struct file_access *ret) MUST_USE;

#endif
