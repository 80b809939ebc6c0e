/* Access to the directory that receives the files, while other users may change it.
 *
 * Each name below it is resolved from a descriptor, and no link is followed. Once the access of a
 * folder has been read, the target accepts no other folder at that path until it is closed. A
 * target holds at most three descriptors. Functions of type int return 0 or an errno.
 */
#ifndef FS_SYNC_INSTALL_TARGET_H
#define FS_SYNC_INSTALL_TARGET_H

#include <sys/types.h>

#include "fs/sync/file_set.h"
#include "fs/sync/install_attributes.h"
#include "proto/base/hash_table.h"

#define TARGET_ROOT_MODE 0755 /* of a directory that had to be created */

/* The numbers are stored. */
enum target_kind {
    TARGET_ABSENT,
    TARGET_REGULAR = FILE_REGULAR,
    TARGET_LINK = FILE_LINK,
    TARGET_FOLDER = FILE_FOLDER,
    TARGET_SPECIAL,
};

/* What is at a path, or should be. */
struct file_version {
    enum target_kind kind;
    uint32_t mode;
    struct file_digest digest; /* if it has content */
};

#define FILE_VERSION_ABSENT ((struct file_version){.kind = TARGET_ABSENT})

bool file_version_has_content(const struct file_version *version);
/* Compares all but the modes. */
bool file_version_same_content(const struct file_version *left, const struct file_version *right);

struct target_file {
    struct file_version version;
    uid_t uid;
    gid_t gid;
    dev_t device;
    ino_t inode;
    uint64_t size;
    uint64_t stamp; /* a hash of the inode number, size, mtime and ctime */
    bool is_recent; /* a further edit might get the same ctime */
    bool is_mount_point, is_immutable;
};

struct target {
    const char *directory;
    int root;
    uint64_t id; /* changes if the directory is replaced, or a filesystem is mounted on it */
    /* A stranger, which is any user but root and that of this process, could replace the directory
     * or a folder above it (trusted_path.h). */
    bool is_exposed;
    bool is_missing;                 /* root is only a stand-in (target_open_dry) */
    struct file_owner owner;         /* that the missing directory would get */
    struct hash_table known_folders; /* the identity that the folder at a path must keep */
    /* The name of the private subfolders in which new files are staged. */
    char hidden_name[sizeof FILE_RESERVED_PREFIX + 17];
    struct open_folder {
        struct buf path;
        int fd;
    } folder, hidden; /* the last ones used */
};

/* Opens directory, and creates it if it is missing. token is the random number of the manifest,
 * which makes hidden_name differ from that of other clients. has_existed says that an earlier call
 * has found or created the directory; if it has to be created again, it then inherits no ACL from a
 * stranger. Call target_close also after an error. */
enum err_code target_open(struct target *target, const char *directory, uint64_t token,
                          bool has_existed, struct err *err) MUST_USE;
/* Opens directory without creating it. If it is missing but could be created, an empty folder in
 * scratch stands in for it. Nothing may be staged then. */
enum err_code target_open_dry(struct target *target, const char *directory, const char *scratch,
                              struct err *err) MUST_USE;
/* Renews id after a write, at which overlayfs may have copied the directory from a lower layer. */
void target_renew_id(struct target *target);
bool target_is_empty(const struct target *target);
void target_close(struct target *target);

/* The root's path is empty. */
struct bytes target_path_parent(struct bytes path);
const char *target_path_name(const char *path);

/* These lend an O_PATH descriptor until the next call on the target. ENOENT: also if a file or a
 * link is in the place of a folder. ESTALE: the folder at the path is not the expected one
 * (target_expect_folder). */
int target_folder(struct target *target, struct bytes path, int *ret_fd) MUST_USE;
int target_parent(struct target *target, const char *path, int *ret_fd) MUST_USE;
/* Lends a descriptor of the hidden subfolder of folder, until the next call of target_hidden.
 * Creates the subfolder if necessary. */
int target_hidden(struct target *target, struct bytes folder, int *ret_fd) MUST_USE;
/* Removes the hidden subfolder of folder, if it exists, with its entries that begin with the
 * reserved prefix. */
int target_remove_hidden(struct target *target, struct bytes folder) MUST_USE;

/* Describes path, which may be absent, without its digest. */
int target_stat(struct target *target, const char *path, struct target_file *ret) MUST_USE;
/* The same without is_mount_point and is_immutable, which cost a second system call. */
int target_stat_basic(struct target *target, const char *path, struct target_file *ret) MUST_USE;
/* Adds the digest to a result of target_stat. */
int target_digest(struct target *target, const char *path, struct target_file *file) MUST_USE;
/* Returns true if path certainly has the content of version. */
bool target_has_content(struct target *target, const char *path,
                        const struct file_version *version);
/* Reads the access of a result of target_stat. ESTALE: it has changed since. */
int target_read_access(struct target *target, const char *path, const struct target_file *file,
                       struct file_access *ret) MUST_USE;
/* Makes the target accept only the folder with this identity at path. */
void target_expect_folder(struct target *target, const char *path, uint64_t identity);
/* Opens a regular file, or with O_DIRECTORY a folder. ESTALE: it is something else. */
int target_open_file(struct target *target, const char *path, int flags, int *ret_fd) MUST_USE;
int target_read_link(struct target *target, const char *path, struct buf *ret) MUST_USE;

/* Turns an errno into "cannot VERB PATH", and 0 into OK. ESTALE stands for a concurrent change. */
enum err_code target_error(const struct target *target, int error, const char *verb,
                           const char *path, struct err *err) MUST_USE;

/* Returns directory as messages print it before "/PATH": the root is empty. */
static inline const char *target_name_prefix(const char *directory)
{
    return strcmp(directory, "/") == 0 ? "" : directory;
}

#endif
