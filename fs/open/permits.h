/* Permission checks against current attributes.
 *
 * The kernel checks a call against cached attributes, which another host may have changed since. A
 * request therefore compares the state it depends on in its transaction, or looks it up. If the
 * owner, group or mode may differ from the kernel's copy, the caller is checked again here.
 *
 * A rejected call first gets ESTALE, which makes the kernel resolve the path once more and check it
 * against the latest attributes. If the retry is also rejected, it gets the error that a local
 * filesystem would return.
 *
 * The permits_ functions that return bool return false if they have responded to op. Loop thread
 * only.
 */
#ifndef FS_PERMITS_H
#define FS_PERMITS_H

#include "fs/tree/access.h"
#include "fs/tree/op.h"

struct image;

struct caller caller_of(const struct fs_op *op);

/* Whether the caller may access the file at node, whose newest state is file; mask as for
 * access(2). node NULL: the kernel has not checked it, because it did not find it. */
bool permits_access(struct fs_op *op, const struct node *node, const struct fs_file *file,
                    int mask);
/* The same for what open(2) asks for with the request's flags. */
bool permits_open(struct fs_op *op, const struct node *node, const struct fs_file *file);
/* Whether the caller may change the names in directory, and remove from it the file whose
 * attributes are removed; NULL: no file is removed. This uses the attributes that the kernel was
 * last given for directory, which may be outdated. So the request's transaction must check that
 * they still hold, with tree_parent_permits. */
bool permits_names(struct fs_op *op, struct node *directory, const struct stat *removed);
/* Whether the setting client_folders allows op to create, remove, link or rename key. If not, the
 * error is EACCES at once, also for root. */
bool permits_key(struct fs_op *op, struct bytes key);

/* Checks the SETATTR op against the current attributes, now. Returns 0 or an errno, and the change
 * to make in ret. It never returns ESTALE, because the kernel does not repeat a call that was made
 * through a descriptor. */
int permits_change(const struct fs_op *op, const struct stat *now, struct access_change *ret);

/* Checks a SETXATTR or REMOVEXATTR of an ACL of a file that has the attributes now: 0 or an errno.
 * ret is the change of the mode that goes with it. *ret_is_kept: the ACL says more than that
 * mode. */
int permits_acl(const struct fs_op *op, const struct stat *now, struct access_change *ret,
                bool *ret_is_kept);
/* Returns true if image, a pending name, may continue as file, which another host has created at
 * that name meanwhile. Its creator must be allowed to write file, and each of its handles to open
 * it. In a sticky folder, file must also be the creator's own, so that nobody can capture what
 * others write to a name, as in /tmp. */
bool image_permits_adopting(const struct image *image, const struct fs_file *file);

/* The mask that open(2) with these flags needs. */
int permits_mask(int flags);

#endif
