#include "cluster/command/fleet/publish_modes.h"

#include "proto/acl.h"
#include "proto/xattr.h"

static bool has_bits(const struct meta *meta, mode_t bits)
{
    return meta->has_mode && meta->type != META_SYMLINK && (meta->mode & bits) == bits;
}

bool publish_modes_is_writable_by_all(const struct meta *meta)
{
    return has_bits(meta, S_IWOTH);
}

/* A folder of mode 777 has its group's bit from the same umask as that of the others. Only
 * set-group-ID then shows that somebody has thought of the group. */
static bool is_shared(const struct meta *folder)
{
    return xattr_get(folder, ACL_DEFAULT).size || has_bits(folder, S_IWGRP | S_ISGID) ||
           (has_bits(folder, S_IWGRP) && !publish_modes_is_writable_by_all(folder));
}

/* Nothing is writable by all users, and by a group or through an ACL only in a shared folder. */
static mode_t allowed_in(const struct meta *folder)
{
    return is_shared(folder) ? 0775 : 0755;
}

/* Returns true if acl keeps the owning group from writing, whatever the mode shows. The group's
 * bits of the mode are then the mask, and only serve the named users and groups. */
static bool denies_group_write(struct bytes acl)
{
    for (size_t i = 0; i < acl_count(acl); i++) {
        struct acl_entry entry = acl_entry_at(acl, i);
        if (entry.tag == ACL_OWNING_GROUP)
            return !(entry.rights & S_IWOTH);
    }
    return false;
}

mode_t publish_modes_of_copy(mode_t source_mode, const struct meta *file, const struct meta *folder)
{
    struct bytes inherited = xattr_get(folder, ACL_DEFAULT);
    mode_t mode = source_mode & allowed_in(folder) & acl_mode(inherited, 0777);
    bool is_denied = denies_group_write(inherited.size ? inherited : xattr_get(folder, ACL_ACCESS));
    bool is_only_mask = denies_group_write(xattr_get(file, ACL_ACCESS));
    return is_denied && !is_only_mask ? mode & ~(mode_t)S_IWGRP : mode;
}

mode_t publish_modes_of_new(mode_t source_mode, const struct meta *file, const struct meta *folder)
{
    mode_t mode = publish_modes_of_copy(source_mode, file, folder);
    bool has_other_group = file->has_owner && folder->has_owner && file->gid != folder->gid;
    return has_other_group && !xattr_get(folder, ACL_DEFAULT).size ? mode & ~(mode_t)S_IWGRP : mode;
}

mode_t publish_modes_of_top(const struct meta *top)
{
    return allowed_in(top);
}

mode_t publish_modes_default(const struct meta *meta)
{
    return meta->type == META_DIRECTORY ? 0755 : 0644;
}

bool publish_modes_is_more_readable(mode_t mode, mode_t other_mode, bool is_directory)
{
    mode_t others = is_directory ? S_IROTH | S_IXOTH : S_IROTH;
    mode_t granted = other_mode | (other_mode & others) << 3; /* others include the group */
    return mode & ~granted & (others | others << 3);
}

bool publish_modes_admits_only_owner(const struct meta *folder)
{
    return folder->has_mode && !(folder->mode & (S_IXGRP | S_IXOTH));
}

bool publish_modes_is_writable_without_team(const struct meta *meta)
{
    bool has_team = (meta->has_owner && meta->gid != 0) || xattr_get(meta, ACL_ACCESS).size;
    return meta->type == META_FILE && has_bits(meta, S_IWGRP) && !has_team;
}
