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
static bool is_shared_with_group(const struct meta *folder)
{
    return xattr_get(folder, ACL_DEFAULT).size || has_bits(folder, S_IWGRP | S_ISGID) ||
           (has_bits(folder, S_IWGRP) && !publish_modes_is_writable_by_all(folder));
}

/* Nothing is writable by all users, and by the group only in a folder that it shares. */
static mode_t allowed_in(const struct meta *folder)
{
    return is_shared_with_group(folder) ? 0775 : 0755;
}

mode_t publish_modes_of_copy(mode_t source_mode, const struct meta *folder)
{
    return source_mode & allowed_in(folder) & acl_mode(xattr_get(folder, ACL_DEFAULT), 0777);
}

mode_t publish_modes_of_top(const struct meta *top)
{
    return allowed_in(top);
}

bool publish_modes_is_more_readable(mode_t mode, mode_t source_mode, bool is_directory)
{
    mode_t others = is_directory ? S_IROTH | S_IXOTH : S_IROTH;
    mode_t granted = source_mode | (source_mode & others) << 3; /* others include the group */
    return mode & ~granted & (others | others << 3);
}

bool publish_modes_is_writable_without_team(const struct meta *meta)
{
    bool has_team = (meta->has_owner && meta->gid != 0) || xattr_get(meta, ACL_ACCESS).size;
    return meta->type == META_FILE && has_bits(meta, S_IWGRP) && !has_team;
}
