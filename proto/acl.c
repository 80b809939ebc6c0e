#include "proto/acl.h"

#define HEAD_SIZE 4
#define ENTRY_SIZE 8
#define MODE_ENTRIES 3 /* owner, owning group and others */

size_t acl_count(struct bytes acl)
{
    return bytes_skip(acl, HEAD_SIZE).size / ENTRY_SIZE;
}

struct acl_entry acl_entry_at(struct bytes acl, size_t index)
{
    const uint8_t *entry = acl.data + HEAD_SIZE + index * ENTRY_SIZE;
    return (struct acl_entry){entry[0], entry[2] & 7U, get_le32(entry + 4)};
}

bool acl_is_extended(struct bytes acl)
{
    return acl_count(acl) > MODE_ENTRIES;
}

/* Returns the position of an entry's three permission bits in a mode, or -1 if it has none. The
 * group bits stand for the mask if the ACL has one, and otherwise for the owning group (acl(5)). */
static int mode_shift(struct bytes acl, size_t index)
{
    unsigned tag = acl_entry_at(acl, index).tag,
             group = acl_is_extended(acl) ? ACL_LIMIT : ACL_OWNING_GROUP;
    return tag == ACL_OWNER ? 6 : tag == group ? 3 : tag == ACL_OTHERS ? 0 : -1;
}

mode_t acl_mode(struct bytes acl, mode_t mode)
{
    for (size_t i = 0; i < acl_count(acl); i++) {
        int shift = mode_shift(acl, i);
        if (shift >= 0)
            mode = (mode & ~(7U << shift)) | acl_entry_at(acl, i).rights << shift;
    }
    return mode;
}

mode_t acl_plain_mode(struct bytes acl, mode_t mode)
{
    for (size_t i = 0; i < acl_count(acl); i++) {
        struct acl_entry entry = acl_entry_at(acl, i);
        if (entry.tag == ACL_OWNING_GROUP && acl_is_extended(acl))
            mode &= ~070U | entry.rights << 3;
    }
    return mode;
}

struct bytes acl_with_mode(struct bytes acl, mode_t mode, struct arena *arena)
{
    if (acl.size == 0)
        return acl;
    uint8_t *copy = memcpy(arena_alloc(arena, acl.size), acl.data, acl.size);
    for (size_t i = 0; i < acl_count(acl); i++) {
        int shift = mode_shift(acl, i);
        if (shift >= 0)
            copy[HEAD_SIZE + i * ENTRY_SIZE + 2] = mode >> shift & 7;
    }
    return bytes_of(copy, acl.size);
}

void acl_inherit(struct bytes acl, struct arena *arena, struct meta *meta)
{
    acl = arena_copy(arena, acl);
    meta->xattrs = ARENA_NEW_ARRAY(arena, struct meta_xattr, 2);
    if (acl_is_extended(acl))
        meta->xattrs[meta->xattr_count++] = (struct meta_xattr){ACL_ACCESS, acl};
    if (meta->type == META_DIRECTORY)
        meta->xattrs[meta->xattr_count++] = (struct meta_xattr){ACL_DEFAULT, acl};
}
