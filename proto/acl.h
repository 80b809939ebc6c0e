/* POSIX ACLs (acl(5)) as extended attributes in the kernel's format: the version, 2 (4 bytes),
 * followed by each entry's tag (2 bytes), permissions (2 bytes) and id (4 bytes), all little
 * endian.
 *
 * In an access ACL, the owner, mask and other entries are derived from the file mode. Their stored
 * values are ignored, so chmod changes only the mode. Pure.
 */
#ifndef PROTO_ACL_H
#define PROTO_ACL_H

#include <sys/types.h>

#include "proto/meta.h"

#define ACL_ACCESS BYTES_LITERAL("system.posix_acl_access")
#define ACL_DEFAULT BYTES_LITERAL("system.posix_acl_default")

enum acl_tag {
    ACL_OWNER = 1,
    ACL_NAMED_USER = 2,
    ACL_OWNING_GROUP = 4,
    ACL_NAMED_GROUP = 8,
    ACL_LIMIT = 16, /* the mask entry of acl(5) */
    ACL_OTHERS = 32
};

struct acl_entry {
    unsigned tag;
    mode_t rights;
    uint32_t id;
};

static inline bool acl_is_name(struct bytes name)
{
    return bytes_equal(name, ACL_ACCESS) || bytes_equal(name, ACL_DEFAULT);
}
size_t acl_count(struct bytes acl);
struct acl_entry acl_entry_at(struct bytes acl, size_t index);
/* Returns true if acl says more than a mode can. */
bool acl_is_extended(struct bytes acl);
/* Returns mode with the permissions that acl stands for. */
mode_t acl_mode(struct bytes acl, mode_t mode);
/* Returns what a file with this access ACL and mode allows without the named users and groups. The
 * group bits of mode are the mask, so the owning group has only those that its entry has too. */
mode_t acl_plain_mode(struct bytes acl, mode_t mode);
/* Returns the access ACL of a file with this mode, as programs see it; in arena. */
struct bytes acl_with_mode(struct bytes acl, mode_t mode, struct arena *arena);
/* Sets the extended attributes of a new file or folder from acl, the default ACL of its parent: the
 * access ACL if the mode cannot express it, and for a folder also the default ACL. They live in
 * arena. */
void acl_inherit(struct bytes acl, struct arena *arena, struct meta *meta);

#endif
