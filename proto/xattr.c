#include "proto/xattr.h"

#include <errno.h>
#include <sys/xattr.h>

#include "proto/acl.h"
#include "proto/base/limits.h"

size_t xattr_place(const struct meta *meta, struct bytes name, bool *ret_found)
{
    size_t at = 0;
    int order = 1;
    while (at < meta->xattr_count && (order = bytes_compare(meta->xattrs[at].name, name)) < 0)
        at++;
    *ret_found = at < meta->xattr_count && order == 0;
    return at;
}

bool xattr_is_user(struct bytes name)
{
    return bytes_starts_with(name, BYTES_LITERAL("user.")) && name.size > 5;
}

bool xattr_is_guarded(struct bytes name)
{
    return bytes_starts_with(name, BYTES_LITERAL("security.")) ||
           bytes_starts_with(name, BYTES_LITERAL("trusted.")) || acl_is_name(name);
}

struct bytes xattr_get(const struct meta *meta, struct bytes name)
{
    bool found;
    size_t at = xattr_place(meta, name, &found);
    return found ? meta->xattrs[at].value : BYTES_EMPTY;
}

int xattr_may_set(const struct meta *meta, struct bytes name, size_t size, int flags)
{
    bool found;
    size_t at = xattr_place(meta, name, &found), total = name.size + size, list = name.size + 1;
    if (found && (flags & XATTR_CREATE))
        return EEXIST;
    if (!found && (flags & XATTR_REPLACE))
        return ENODATA;
    for (size_t i = 0; i < meta->xattr_count; i++) {
        if (found && i == at)
            continue;
        total += meta->xattrs[i].name.size + meta->xattrs[i].value.size;
        list += meta->xattrs[i].name.size + 1;
    }
    if (bytes_equal(name, ACL_DEFAULT) && 2 * (name.size + size) > XATTR_SIZE_MAX)
        return ENOSPC; /* a new subfolder inherits it as both its access and its default ACL */
    return total > XATTR_SIZE_MAX || (!found && list > XATTR_LIST_SIZE_MAX) ? ENOSPC : 0;
}
