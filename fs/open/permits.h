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

/* Returns true if the caller may access the file at node. file is its newest state, and mask is as
 * for access(2). node is NULL if the kernel has not found the file, and so has checked nothing. */
bool permits_access(struct fs_op *op, const struct node *node, const struct fs_file *file,
                    int mask);
/* The same for the access that the open flags of the request need. */
bool permits_open(struct fs_op *op, const struct node *node, const struct fs_file *file);
/* Returns true if the caller may change the names in directory. If the request removes a file,
 * removed has the attributes of that file; otherwise it is NULL. The check uses the attributes that
 * the kernel was last given for directory, which may be outdated. So the request's transaction must
 * verify them, with tree_parent_permits. */
bool permits_names(struct fs_op *op, struct node *directory, const struct stat *removed);
/* Whether the setting client_folders allows op to create, remove, link or rename key. If not, the
 * error is EACCES at once, also for root. */
bool permits_key(struct fs_op *op, struct bytes key);

/* Checks the SETATTR op against the current attributes, now. Returns 0 or an errno, and the change
 * to make in ret. It never returns ESTALE, because the kernel does not repeat a call that was made
 * through a descriptor. */
int permits_change(const struct fs_op *op, const struct stat *now, struct access_change *ret);

/* Checks a SETXATTR or REMOVEXATTR of an ACL against the current attributes, now. Returns 0 or an
 * errno. ret gets the change of the mode that goes with the ACL. *ret_is_kept is true if the ACL
 * has to be stored, because the mode alone cannot express it. */
int permits_acl(const struct fs_op *op, const struct stat *now, struct access_change *ret,
                bool *ret_is_kept);
/* Returns true if image, a pending name, may continue as file, which another host has created at
 * that name meanwhile. The creator of image must be allowed to write file, and the opener of each
 * handle of image must be allowed to open file. In a sticky folder such as /tmp, file must also
 * belong to the creator of image. Otherwise a user could create the name first, and capture what
 * others write to it. */
bool image_permits_adopting(const struct image *image, const struct fs_file *file);

/* The mask that open(2) with these flags needs. */
int permits_mask(int flags);

#endif
