#include "fs/sync/install_attributes.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "proto/base/mem.h"

#define ACL_NAME "system.posix_acl_access"
#define LABEL_NAME "security.selinux"
#define VALUE_SIZE_MAX ((size_t)65536)

struct privileges privileges_get(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {{0}};
    if (syscall(SYS_capget, &header, sets) != 0)
        return (struct privileges){geteuid() == 0, geteuid() == 0};
    return (struct privileges){.overrides_modes = sets[0].effective & (1U << CAP_DAC_OVERRIDE),
                               .changes_owners = sets[0].effective & (1U << CAP_CHOWN)};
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

bool privileges_allow_owner(struct privileges privileges, struct file_owner owner)
{
    return privileges.changes_owners || file_owner_matches(owner, geteuid(), getegid()) ||
           (file_owner_matches(owner, geteuid(), owner.gid) && is_in_group(owner.gid));
}

/* ENODATA: old_fd has none. An equal value is not set, because that can need a permission. */
static int copy_attribute(int fd, int old_fd, const char *name)
{
    char *value = mem_xalloc(2 * VALUE_SIZE_MAX), *present = value + VALUE_SIZE_MAX;
    ssize_t size = fgetxattr(old_fd, name, value, VALUE_SIZE_MAX);
    int error = size < 0 ? errno : 0;
    if (size >= 0) {
        bool is_equal = fgetxattr(fd, name, present, VALUE_SIZE_MAX) == size &&
                        memcmp(value, present, (size_t)size) == 0;
        if (!is_equal && fsetxattr(fd, name, value, (size_t)size, 0) != 0)
            error = errno;
    }
    free(value);
    return error == EOPNOTSUPP || error == ENOSYS ? 0 : error;
}

int attributes_inherit(int fd, int old_fd)
{
    int error = copy_attribute(fd, old_fd, ACL_NAME);
    if (error == ENODATA) {
        bool has_default_acl = fgetxattr(fd, ACL_NAME, NULL, 0) > 0;
        error = has_default_acl && fremovexattr(fd, ACL_NAME) != 0 ? errno : 0;
    }
    if (!error)
        error = copy_attribute(fd, old_fd, LABEL_NAME);
    return error == ENODATA ? 0 : error;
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
    /* A folder passes on the group of its parent. */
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

int attributes_set_link(int folder, const char *name, struct file_owner owner)
{
    struct stat about;
    int fd = openat(folder, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return errno;
    bool is_link = fstat(fd, &about) == 0 && S_ISLNK(about.st_mode);
    int error = is_link ? set_owner(fd, &about, owner) : ESTALE;
    close(fd);
    return error;
}
