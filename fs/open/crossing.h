/* Decides what becomes of staged permissions when another change of the same file's permissions
 * crosses them, that is, happens between their staging and their save.
 *
 * A mode, owner or ACL that a writer sets is staged, and saved with the writer's content.
 * Committing the permissions at once would expose the old content. So their save can come after
 * changes that were made later:
 *
 *     writer   write   fchmod 664                close
 *     root                          chmod 600             the file must stay 600
 *
 * Three rules keep such a save from giving rights back:
 *   - A change that this host commits replaces the staged change of the same kind (mode, owner,
 *     group or ACL), if its caller owns the file as the writer sees it. But it does not restore a
 *     bit whose staged removal its caller could not see, because chmod(1) copies the bits that it
 *     is not told to change. For example, a file has mode 644, and a rewrite stages 600.
 *     `chmod u+x` still sees 644, and sets 744. The rewrite is then saved with 700.
 *   - After any other change, or once the file has a new owner, staged permissions can only take
 *     rights away. The stored metadata shows neither who has made that change, nor how long it had
 *     been staged, so it may be the later one.
 *   - A write or a chown clears the set-ID bits of whichever mode the file has at the save.
 *
 * Loop thread only.
 */
#ifndef FS_CROSSING_H
#define FS_CROSSING_H

#include "fs/tree/access.h"
#include "fs/tree/op.h"

struct image;

/* The newest stored permissions that an image has seen. During a save, image->file can have older
 * ones. */
struct crossing {
    kv_rev revision;
    uint32_t mode, uid, gid;
    struct buf acl;
};

/* Caches the fact that writes by this caller keep the set-gid bit of a file with this owner and
 * group. Finding that out can take a read of /proc, which costs as much as a small write. */
struct set_gid_right {
    struct caller caller;
    uid_t file_uid;
    gid_t file_gid;
};

/* Calls step for op, a SETATTR, SETXATTR or REMOVEXATTR. If op will be staged, first reads the
 * stored permissions, so that an earlier change of them does not count as crossing it. */
void crossing_prepare(struct fs_op *op, op_step step);

/* Stages mode in image. */
void crossing_stage_mode(struct image *image, uint32_t mode);
/* Stages the removal of the set-ID bits in image, for the write or chown op. Returns true if that
 * changes the mode that image shows. known, unless it is NULL, caches the last right that was
 * found. */
bool crossing_clear_set_ids(const struct fs_op *op, struct image *image,
                            struct set_gid_right *known);
/* Returns true if the caller of op, a truncation or FALLOCATE, may keep the set-ID bits that the
 * kernel has left in place. The kernel clears only the bits that it knows of. */
bool crossing_resize_keeps_set_ids(const struct fs_op *op, const struct image *image);

/* op changes attributes without staging them. Call crossing_before_commit when op has read
 * op->task.file. Call crossing_on_committed when op has committed the change, before the images get
 * the changed file. */
void crossing_before_commit(const struct fs_op *op);
void crossing_on_committed(const struct fs_op *op);
/* Notes that file is a stored state of the file of image. Does nothing unless that state is newer
 * than the last one that image has seen. */
void crossing_on_stored(struct image *image, const struct fs_file *file);

#endif
