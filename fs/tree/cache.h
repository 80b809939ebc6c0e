/* What the kernel may cache, and for how long; and what it was told of each node. Loop thread alone. */
#ifndef FS_CACHE_H
#define FS_CACHE_H

#include "fs/tree/op.h"

/* Of attributes that the walk's own permission checks and stat may use: one tick of the kernel. */
#define CACHE_GLANCE_NS 1

/* Timeouts of a name and of attributes answered for node, in ns, when what is answered was read at that
 * revision of the store. */
int64_t cache_entry_timeout(struct fs *fs, const struct node *node, kv_rev read);
int64_t cache_attr_timeout(struct fs *fs, struct node *node, kv_rev read);
/* Returns true if a listing of directory saves lookups by bringing the attributes of its names. */
bool cache_believes_listing(struct fs *fs, const struct node *directory, kv_rev read);
/* Returns true if every user may search directory, of the past, by the newest state too (past_access.h). */
static inline bool cache_is_public(const struct fs *fs, const struct node *directory)
{
    return directory->public_epoch == fs->epoch;
}
/* The store has changed, and with it perhaps who may read the past, or which revisions exist. Makes the kernel ask again
 * for the attributes of past names. Never blocks. */
void cache_on_change(struct fs *fs);

/* Whether the kernel may believe a name of the live tree at all. Strict mounts of several members answer none
 * that it may: there is nothing to forget, and no note that would wait for the directory's lock. */
bool cache_may_believe_names(const struct fs *fs);
/* Returns true if the kernel is to keep the name of node unless that is known to have gone: a note would detach working
 * directories and mounts. */
bool cache_spares_name(const struct fs *fs, const struct node *node);

/* Remembers that the kernel is being told this of node. */
void cache_told(struct node *node, const struct fs_file *file);
/* Returns true if file is the one that the kernel was told of for node. */
bool cache_is_same_file(const struct node *node, const struct fs_file *file);
/* Prepares attr for a response to op, and notes the size that the kernel's inode then has. */
void cache_report_size(struct fs_op *op, struct node *node, struct stat *attr);
/* Notes that the response that is being made may shrink the inode to size. */
void cache_lower_floor(struct node *node, uint64_t size);
/* Notes that the response to thread makes the inode that large at least, and that its earlier ones have taken effect. */
void cache_raise_floor(struct node *node, pid_t thread, uint64_t size);
/* Whether size, mode or owner of what is served now differ from what the kernel was told. */
bool cache_differs(const struct node *node, const struct fs_file *file);
/* Whether the kernel may have checked a request at node by another owner, group, mode or ACL than these: they differ
 * from what it was told, or did a short time ago, so that a request may have been on its way. */
bool cache_is_unchecked(const struct node *node, const struct stat *attr, struct bytes acl);

/* The node's own commit or attribute change moved it on: told follows, so that nothing differs. */
void cache_own_change(struct fs *fs, struct node *node, const struct fs_file *file);

/* node's file has been renamed: the key that it now has was created at revision. NULL is fine. */
void cache_told_moved(struct node *node, kv_rev revision);

/* Has the kernel forget the attributes of node. Never blocks. */
void cache_forget_attr(struct fs *fs, const struct node *node);

/* Assumes that the kernel has just cached names, because an earlier daemon may have allowed it. */
void cache_resume(struct fs *fs);
/* Notes that the kernel may cache the attributes of node, which is of the past. */
void cache_list_believed(struct fs *fs, struct node *node);

#endif
