/* Lookup and validation of a file's extended attributes. Pure. */
#ifndef PROTO_XATTR_H
#define PROTO_XATTR_H

#include "proto/meta.h"

/* The first returns true for user.NAME. The second returns true for the names to which the kernel
 * restricts access: ACLs, security.* and trusted.*. */
bool xattr_is_user(struct bytes name);
bool xattr_is_guarded(struct bytes name);
/* Returns the value of name; empty: there is none. */
struct bytes xattr_get(const struct meta *meta, struct bytes name);
/* Returns the index of name in the sorted meta->xattrs, or the index at which it would be
 * inserted. */
size_t xattr_place(const struct meta *meta, struct bytes name, bool *ret_found);
/* Returns the errno of a setxattr(2) with this name, size of the value and flags, or 0 if it is
 * allowed. ENOSPC: all attributes together would be too large, or the list of their names would be
 * too long for listxattr(2). */
int xattr_may_set(const struct meta *meta, struct bytes name, size_t size, int flags);

#endif
