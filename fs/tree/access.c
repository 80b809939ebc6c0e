#include "fs/tree/access.h"

#include <errno.h>
#include <linux/capability.h>
#include <unistd.h>

#include "proto/acl.h"
#include "fs/tree/capability.h"

/* A right that is unknown is not granted. */
static bool has_capability(const struct caller *caller, int capability, const struct stat *file)
{
    return caller->uid == 0 || capability_covers_file(caller->thread, capability, file);
}

static bool is_in_group(const struct caller *caller, gid_t gid)
{
    return caller->gid == gid || proc_is_in_group(caller->thread, gid) == PROC_YES;
}

/* Applies an ACL to a caller who is not the owner, as acl(5) describes. The mode's group bits are
 * the ACL's mask. A caller in one of its groups is refused unless such a group grants all of
 * mask. */
static bool acl_permits(const struct caller *caller, const struct stat *attr, struct bytes acl,
                        mode_t mask)
{
    bool has_group = false;
    for (size_t i = 0; i < acl_count(acl); i++) {
        struct acl_entry entry = acl_entry_at(acl, i);
        bool grants = (entry.rights & attr->st_mode >> 3 & mask) == mask;
        bool is_member = (entry.tag == ACL_OWNING_GROUP && is_in_group(caller, attr->st_gid)) ||
                         (entry.tag == ACL_NAMED_GROUP && is_in_group(caller, entry.id));
        if ((entry.tag == ACL_NAMED_USER && entry.id == caller->uid) || (is_member && grants))
            return grants;
        has_group |= is_member;
    }
    return !has_group && (attr->st_mode & mask) == mask;
}

/* By the mode's bits for the owner, the group or others: exactly one of the three counts. */
static bool mode_permits(const struct caller *caller, const struct stat *attr, mode_t mask)
{
    mode_t mode = attr->st_mode;
    if (caller->uid == attr->st_uid)
        return (mode >> 6 & mask) == mask;
    bool by_group = (mode >> 3 & mask) == mask, by_others = (mode & mask) == mask;
    if (by_group == by_others)
        return by_group;
    return is_in_group(caller, attr->st_gid) ? by_group : by_others;
}

bool access_permits(const struct caller *caller, const struct stat *attr, struct bytes acl,
                    int mask)
{
    bool is_directory = S_ISDIR(attr->st_mode);
    /* Like the kernel, this ignores an ACL whose mask is empty. */
    bool by_acl = acl.size && caller->uid != attr->st_uid && attr->st_mode & S_IRWXG;
    if (by_acl ? acl_permits(caller, attr, acl, (mode_t)mask)
               : mode_permits(caller, attr, (mode_t)mask))
        return true;
    /* This capability allows reading any file, and listing and searching any folder. It does not
     * allow writing, or executing a file. */
    if (!(mask & W_OK) && (is_directory || !(mask & X_OK)) &&
        has_capability(caller, CAP_DAC_READ_SEARCH, attr))
        return true;
    /* Not even this capability can execute a file that has no execute bit. */
    bool may_override = is_directory || !(mask & X_OK) || attr->st_mode & 0111;
    return may_override && has_capability(caller, CAP_DAC_OVERRIDE, attr);
}

bool access_owns(const struct caller *caller, const struct stat *attr)
{
    return caller->uid == attr->st_uid || caller->uid == 0 ||
           capability_covers_owner(caller->thread, CAP_FOWNER, attr);
}

bool access_may_remove(const struct caller *caller, const struct stat *directory,
                       const struct stat *file)
{
    return !(directory->st_mode & S_ISVTX) || caller->uid == directory->st_uid ||
           caller->uid == file->st_uid || has_capability(caller, CAP_FOWNER, file);
}

/* ---- changes ---- */

static bool may_chown(const struct caller *caller, const struct stat *now,
                      const struct access_change *change)
{
    bool owns = caller->uid == now->st_uid;
    bool keeps_owner = !change->sets_uid || (owns && change->uid == now->st_uid);
    bool may_group = !change->sets_gid ||
                     (owns && (change->gid == now->st_gid || is_in_group(caller, change->gid)));
    return (keeps_owner && may_group) || has_capability(caller, CAP_CHOWN, now);
}

/* The kernel clears set-id bits for a writer who need not own the file. */
static bool only_clears_set_id(const struct stat *now, const struct access_change *change)
{
    mode_t differing = (now->st_mode ^ change->mode) & 07777;
    return !(differing & ~ACCESS_SET_IDS) && !(differing & change->mode);
}

bool access_may_set_gid_bit(const struct caller *caller, const struct stat *attr)
{
    return is_in_group(caller, attr->st_gid) || has_capability(caller, CAP_FSETID, attr);
}

mode_t access_lost_set_ids(const struct caller *caller, const struct stat *attr)
{
    mode_t kept = access_without_set_ids(attr->st_mode);
    if (kept & S_ISGID && !access_may_set_gid_bit(caller, attr))
        kept &= ~(mode_t)S_ISGID;
    return attr->st_mode & ~kept;
}

/* For a chown of a file, the kernel also sends its cached mode without the set-id bits. That mode
 * may be old, so they are cleared in the current one instead. */
static void clear_set_id(const struct caller *caller, const struct stat *now,
                         struct access_change *change)
{
    mode_t lost = access_lost_set_ids(caller, now);
    change->sets_mode = lost != 0;
    change->mode = now->st_mode & 07777 & ~lost;
}

int access_change(const struct caller *caller, const struct stat *now, struct access_change *change)
{
    bool chowns = change->sets_uid || change->sets_gid;
    if (chowns && !may_chown(caller, now, change))
        return EPERM;
    if (chowns && !S_ISDIR(now->st_mode)) {
        clear_set_id(caller, now, change);
    } else if (change->sets_mode && !only_clears_set_id(now, change)) {
        if (!access_owns(caller, now))
            return EPERM;
        if (change->mode & S_ISGID && !access_may_set_gid_bit(caller, now))
            change->mode &= ~(mode_t)S_ISGID;
    }
    if (change->sets_times && !access_owns(caller, now))
        return EPERM;
    if (change->touches && !access_owns(caller, now) &&
        !access_permits(caller, now, change->acl, W_OK))
        return EACCES;
    return 0;
}
