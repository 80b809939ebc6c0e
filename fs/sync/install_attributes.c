#include "fs/sync/install_attributes.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "fs/tree/capability.h"
#include "proto/base/hash.h"
#include "proto/base/libc.h"
#include "proto/base/mem.h"

#define ACL_NAME "system.posix_acl_access"
#define DEFAULT_ACL_NAME "system.posix_acl_default"
#define LABEL_NAME "security.selinux"
#define VALUE_SIZE_MAX ((size_t)65536)
#define IDENTITY_INODE_BITS                                                                        \
    0xffffffff00000000U /* on overlayfs, only the inode number sets them                           \
                         */

static bool has_capability(int capability)
{
    enum proc_answer answer = capability_is_own(capability);
    return answer == PROC_UNKNOWN ? geteuid() == 0 : answer == PROC_YES;
}

struct privileges privileges_get(void)
{
    return (struct privileges){.overrides_modes = has_capability(CAP_DAC_OVERRIDE),
                               .changes_owners = has_capability(CAP_CHOWN)};
}

static bool is_in_group(gid_t gid)
{
    int count = getgroups(0, NULL);
    if (count <= 0)
        return false;
    gid_t *groups = mem_xzalloc((size_t)count * sizeof *groups);
    bool is_member = false;
    for (int i = getgroups(count, groups); i > 0; i--)
        is_member |= groups[i - 1] == gid;
    free(groups);
    return is_member;
}

bool file_owner_matches(struct file_owner owner, uid_t uid, gid_t gid)
{
    return (owner.uid == UID_DEFAULT || owner.uid == uid) &&
           (owner.gid == GID_DEFAULT || owner.gid == gid);
}

/* Without CAP_CHOWN, the user must stay the same, and the group must be one of this process. */
bool privileges_allow_owner(struct privileges privileges, struct file_owner owner)
{
    return privileges.changes_owners || file_owner_matches(owner, geteuid(), getegid()) ||
           (file_owner_matches(owner, geteuid(), owner.gid) && is_in_group(owner.gid));
}

gid_t attributes_default_group(int folder)
{
    struct stat about;
    return fstat(folder, &about) == 0 && (about.st_mode & S_ISGID) ? about.st_gid : getegid();
}

void file_access_release(struct file_access *access)
{
    buf_release(&access->acl);
    *access = (struct file_access){0};
}

void file_access_assign(struct file_access *to, const struct file_access *from)
{
    *to = (struct file_access){from->identity, from->owner,     to->acl,
                               from->granted,  from->is_folder, from->is_planted};
    buf_assign(&to->acl, buf_bytes(&from->acl));
}

bool file_access_equal(const struct file_access *left, const struct file_access *right)
{
    return file_owner_equal(left->owner, right->owner) &&
           bytes_equal(buf_bytes(&left->acl), buf_bytes(&right->acl));
}

static int unless_unsupported(int error)
{
    return error == ENODATA || error == EOPNOTSUPP || error == ENOSYS ? 0 : error;
}

/* ret becomes empty if the file has no such attribute. */
static int get_attribute(int fd, const char *name, struct buf *ret)
{
    buf_clear(ret);
    if (fgetxattr(fd, name, NULL, 0) < 0)
        return unless_unsupported(errno);
    char *value = mem_xalloc(VALUE_SIZE_MAX);
    ssize_t size = fgetxattr(fd, name, value, VALUE_SIZE_MAX);
    int error = size < 0 ? unless_unsupported(errno) : 0;
    buf_append(ret, bytes_of(value, size < 0 ? 0 : (size_t)size));
    free(value);
    return error;
}

/* Does nothing if the attribute has the value already, because setting it can need a permission. */
static int set_attribute(int fd, const char *name, struct bytes value)
{
    struct buf present = {0};
    int error = get_attribute(fd, name, &present);
    if (!error && !bytes_equal(buf_bytes(&present), value) &&
        (value.size ? fsetxattr(fd, name, value.data, value.size, 0) : fremovexattr(fd, name)) != 0)
        error = unless_unsupported(errno);
    buf_release(&present);
    return error;
}

static bool is_on_overlay(int fd)
{
    struct statfs filesystem;
    return fstatfs(fd, &filesystem) == 0 && filesystem.f_type == OVERLAYFS_SUPER_MAGIC;
}

/* Hashes the inode number with something that differs when that number is reused. The first choice
 * is the file handle, which contains the generation of the inode. If a container forbids that call,
 * the time of birth is used, although two files can be born in one tick of the clock. Without
 * either, the identity is not unique. */
static uint64_t identity_of(int fd, const struct stat *about)
{
    _Alignas(struct file_handle) char space[sizeof(struct file_handle) + MAX_HANDLE_SZ];
    struct file_handle *handle = (struct file_handle *)space;
    struct statx birth;
    int mount_id;
    uint64_t hash = hash_u64(about->st_ino);
    uint64_t of_inode = hash & IDENTITY_INODE_BITS;
    handle->handle_bytes = MAX_HANDLE_SZ;
    if (name_to_handle_at(fd, "", handle, &mount_id, AT_EMPTY_PATH) == 0)
        hash = hash_bytes(hash, bytes_of(handle->f_handle, handle->handle_bytes));
    else if (statx(fd, "", AT_EMPTY_PATH, STATX_BTIME, &birth) == 0 && birth.stx_mask & STATX_BTIME)
        hash =
            hash_u64(hash_u64(hash + (uint64_t)birth.stx_btime.tv_sec) + birth.stx_btime.tv_nsec);
    else
        return (hash & ~(uint64_t)IDENTITY_IS_UNIQUE) | IDENTITY_NEW;
    if (is_on_overlay(fd))
        hash = of_inode | (hash & ~IDENTITY_INODE_BITS);
    return hash | IDENTITY_IS_UNIQUE | IDENTITY_NEW;
}

int attributes_read(int fd, struct file_access *ret)
{
    struct stat about;
    if (fstat(fd, &about) != 0)
        return errno;
    ret->identity = identity_of(fd, &about);
    ret->owner = (struct file_owner){about.st_uid, about.st_gid};
    ret->is_folder = S_ISDIR(about.st_mode);
    buf_clear(&ret->acl);
    return S_ISREG(about.st_mode) ? get_attribute(fd, ACL_NAME, &ret->acl) : 0;
}

/* Returns true unless folder certainly has no default ACL. */
static bool may_inherit_acl(int folder)
{
    int fd = openat(folder, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return true;
    bool has_none = fgetxattr(fd, DEFAULT_ACL_NAME, NULL, 0) < 0 && !unless_unsupported(errno);
    close(fd);
    return !has_none;
}

bool attributes_acl_outlasts(const struct file_access *access, int folder)
{
    return access->acl.size && (access->granted || !may_inherit_acl(folder));
}

/* A folder on overlayfs needs a weaker comparison. At the first write in a folder of a lower layer,
 * overlayfs copies the folder to the upper layer, where it gets a new time of birth, and so
 * possibly a new identity. The two folders are then merged, which shows as a link count of 1. A
 * merged folder has the inode number of the lower folder, which is never reused. So only the bits
 * that come from the inode number are compared. */
int attributes_verify(int fd, uint64_t identity)
{
    struct stat about;
    if (fstat(fd, &about) != 0)
        return errno;
    uint64_t difference = identity_of(fd, &about) ^ identity;
    if (difference && S_ISDIR(about.st_mode) && about.st_nlink == 1 && is_on_overlay(fd))
        difference &= IDENTITY_INODE_BITS;
    return difference ? ESTALE : 0;
}

int attributes_set_acl(int fd, struct bytes acl)
{
    int error = set_attribute(fd, ACL_NAME, acl);
    return error ? error : set_attribute(fd, DEFAULT_ACL_NAME, BYTES_EMPTY);
}

int attributes_copy_label(int fd, int old_fd)
{
    struct buf label = {0};
    int error = get_attribute(old_fd, LABEL_NAME, &label);
    if (!error && label.size)
        error = set_attribute(fd, LABEL_NAME, buf_bytes(&label));
    buf_release(&label);
    return error;
}

static int set_owner(int fd, const struct stat *about, struct file_owner owner)
{
    if (file_owner_matches(owner, about->st_uid, about->st_gid))
        return 0;
    return fchownat(fd, "", owner.uid, owner.gid, AT_EMPTY_PATH) == 0 ? 0 : errno;
}

int attributes_set(int fd, struct file_owner owner, mode_t mode, bool *ret_ignores_mode)
{
    struct stat about;
    if (fstat(fd, &about) != 0)
        return errno;
    /* A new folder inherits the setgid bit, by which it passes on the group of its parent. That bit
     * is kept, and does not count as a difference in *ret_ignores_mode. */
    mode_t inherited = S_ISDIR(about.st_mode) ? about.st_mode & S_ISGID : 0;
    if ((about.st_mode & 07777) != (mode | inherited)) {
        /* FAT and SMB refuse or ignore the call. */
        if (fchmod(fd, mode | inherited) != 0 && errno != EPERM && errno != EOPNOTSUPP)
            return errno;
        if (fstat(fd, &about) != 0)
            return errno;
    }
    *ret_ignores_mode = (about.st_mode & 0777) != mode;
    return set_owner(fd, &about, owner);
}

int attributes_set_link(int folder, const char *name, struct file_owner owner,
                        struct file_access *ret)
{
    struct stat about;
    int fd = openat(folder, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return errno;
    bool is_link = fstat(fd, &about) == 0 && S_ISLNK(about.st_mode);
    int error = is_link ? set_owner(fd, &about, owner) : ESTALE;
    if (!error)
        error = attributes_read(fd, ret);
    close(fd);
    return error;
}
