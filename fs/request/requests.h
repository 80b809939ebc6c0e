/* Request handlers, one for each request type, called by dispatch.c. Each handler completes the op
 * with exactly one op_answer_* call. */
#ifndef FS_REQUESTS_H
#define FS_REQUESTS_H

#include "fs/tree/op.h"

/* Hands op to the function of its kind. The notifier's own requests may be answered here. */
void op_dispatch(struct fs_op *op);

void op_lookup(struct fs_op *op);  /* op_lookup.c */
void op_getattr(struct fs_op *op); /* op_attr.c */
void op_setattr(struct fs_op *op);
void op_statfs(struct fs_op *op);
void op_setxattr(struct fs_op *op);
void op_getxattr(struct fs_op *op);
void op_listxattr(struct fs_op *op);
void op_removexattr(struct fs_op *op);
void op_opendir(struct fs_op *op); /* op_dir.c */
void op_readdir(struct fs_op *op); /* and READDIRPLUS */
void op_releasedir(struct fs_op *op);
void op_fsyncdir(struct fs_op *op);
void op_mkdir(struct fs_op *op);
void op_rmdir(struct fs_op *op);
void op_unlink(struct fs_op *op); /* op_link.c */
void op_symlink(struct fs_op *op);
void op_readlink(struct fs_op *op);
void op_mknod(struct fs_op *op);
void op_link(struct fs_op *op);
void op_rename(struct fs_op *op); /* op_rename.c */
void op_open(struct fs_op *op);   /* op_open.c */
void op_create(struct fs_op *op);
/* Opens the file that CREATE with O_EXCL has made (make.c): task.file at node, with key. */
void op_created(struct fs_op *op, struct node *node, struct bytes key);
void op_read(struct fs_op *op); /* op_file.c */
void op_write(struct fs_op *op);
void op_flush(struct fs_op *op);
void op_release(struct fs_op *op);
void op_fsync(struct fs_op *op);
void op_fallocate(struct fs_op *op);
void op_lseek(struct fs_op *op);

#endif
