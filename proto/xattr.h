/* Lookup and validation of a file's extended attributes. Pure. */
#ifndef PROTO_XATTR_H
#define PROTO_XATTR_H

#include "proto/meta.h"

/* Returns true for a name that is anybody's; for one that the kernel guards: ACLs, security.* and
 * trusted.*. */
bool xattr_is_user(struct bytes name);
bool xattr_is_guarded(struct bytes name);
/* Returns the value of name; empty: there is none. */
struct bytes xattr_get(const struct meta *meta, struct bytes name);
/* Where name stands in the sorted list, or would. */
size_t xattr_place(const struct meta *meta, struct bytes name, bool *ret_found);
/* What setxattr(2) answers when an attribute with this name and size of value is set, with its
 * flags; 0: it may be. ENOSPC: all of them together are too large, or the list of names is, so that
 * nobody could read it. */
int xattr_may_set(const struct meta *meta, struct bytes name, size_t size, int flags);

#endif
