/* Txns that change the tree. A builder: compares and ops are added in any order and become one kv_txn in
 * the task's arena. It knows the rules of the tree under races:
 *
 *   - a txn that adds a name compares that the parent is the directory that was looked up, and that the
 *     name is absent in every form: its key, its two records, the range below it;
 *   - a txn that removes a name writes the parent's directory record if it has none, so that the parent
 *     does not vanish with its last name;
 *   - a txn for a caller compares the record of the directory, so that what the caller may do there is decided by
 *     its newest owner, group and mode (fs/open/permits.h);
 *   - the mount's root always exists: only its record is compared.
 *
 * Bytes given are borrowed until the txn has been answered (use the task's arena).
 */
#ifndef FS_TREE_H
#define FS_TREE_H

#include "fs/tree/op.h"

#define TREE_COMPARES_MAX 32
#define TREE_OPS_MAX 16

struct tree {
    struct fs_task *task;
    struct kv_compare *compares;
    struct kv_op *ops;
    size_t compare_count, op_count;
};

void tree_init(struct tree *tree, struct fs_task *task);

/* ---- compares ---- */

void tree_compare(struct tree *tree, struct bytes key, struct bytes range_end,
                  enum kv_compare_target target, enum kv_compare_result result, int64_t number);
/* The directory at key is still the one whose record was created at that revision; 0: it has no record. */
void tree_directory_stands(struct tree *tree, struct bytes key, kv_rev create_revision);
/* parent is still the directory that its node's told names. */
void tree_parent_stands(struct tree *tree, struct node *parent);
/* The same, with the owner, group and mode that told has: what the caller may do there was decided by them. */
void tree_parent_permits(struct tree *tree, struct node *parent);
/* Nothing stands at key in any form. */
void tree_absent(struct tree *tree, struct bytes key);
/* There is no value at key, and no record of one; a directory may be there. */
void tree_absent_value(struct tree *tree, struct bytes key);
/* There is no directory at key; a value may be there. */
void tree_absent_directory(struct tree *tree, struct bytes key);
/* Nothing stands below the directory key + '/': no key, no record. */
void tree_empty_below(struct tree *tree, struct bytes key);
/* What task_look found at key is still that: the value or record of these revisions. */
void tree_stands(struct tree *tree, struct bytes key, const struct fs_file *file);
/* So is its record, which has owner, group and mode. */
void tree_record_stands(struct tree *tree, struct bytes key, const struct fs_file *file);
/* What is to be removed from parent is still that; with its owner, if that decides who may remove it. */
void tree_stands_in(struct tree *tree, struct node *parent, struct bytes key, const struct fs_file *file);

/* ---- ops ---- */

void tree_put(struct tree *tree, struct bytes key, struct bytes value);
void tree_put_leased(struct tree *tree, struct bytes key, struct bytes value, int64_t lease);
/* Saves the content of a file, for all its names. is_list: as kv_put. exists: a compare ensures that the key does; it
 * then keeps its lease. */
void tree_put_content(struct tree *tree, struct bytes key, struct bytes value, bool is_list, bool exists);
void tree_delete(struct tree *tree, struct bytes key);
void tree_put_meta(struct tree *tree, struct bytes key, const struct meta *meta);
void tree_delete_meta(struct tree *tree, struct bytes key);
void tree_put_directory(struct tree *tree, struct bytes key, const struct meta *meta);
void tree_delete_directory(struct tree *tree, struct bytes key);
void tree_rename(struct tree *tree, const struct kv_rename *rename);
/* The parent keeps standing without this name. Compares as tree_parent_permits. */
void tree_keep_parent(struct tree *tree, struct node *parent);
/* That txn has been committed: remembers the record it may have made (op->task.kv is its answer). */
void tree_parent_kept(struct fs_task *task, struct node *parent);
/* Reads times and revisions of a key (or record) written in this txn; its result's index. */
size_t tree_read(struct tree *tree, struct bytes key);
size_t tree_read_meta(struct tree *tree, struct bytes key);
size_t tree_read_directory(struct tree *tree, struct bytes key);

/* Makes op->task.kv the txn and submits it. After OK: op->task.kv.result.txn.succeeded tells of the compares. */
void tree_submit(struct tree *tree, task_step step);
/* The item that tree_read's index gave; NULL when the key is not there. */
const struct kv_item *tree_item(const struct fs_task *task, size_t index);

/* ---- what a new file or directory is ---- */

/* Returns true if an unprivileged user makes a file on that user's own mount. It gets no owner, so
 * that it belongs to the user of each mount: such users may have other ids on other hosts, and
 * cannot change an owner. */
bool tree_is_mount_user(const struct layout *layout, enum meta_type type, uid_t uid, gid_t gid);
/* The record of a file made by this request: owner (the parent's group in a set-gid directory), mode
 * (within the umask, or the parent's default ACL), ACLs.
 * They are recorded even if they equal the mount's defaults, because other mounts may have other ones. */
void tree_new_meta(struct fs_op *op, const struct node *parent, enum meta_type type, mode_t mode,
                   struct meta *ret);
/* The file that stands at key after tree_submit made it: value (or, for a node or a directory, its
 * record) as item says. meta was written in the same txn. */
void tree_made(struct fs_task *task, struct bytes key, const struct kv_item *item, const struct meta *meta,
               struct fs_file *ret);

/* The directory that node's names stand in: node, unless that is a "x%+". */
struct node *tree_directory(struct node *node);

/* A txn's compares failed: looks up the parent again. step gets OK when it is still the directory that
 * the kernel knows (its told is refreshed: try again), NOT_FOUND when it is gone or another one,
 * CONFLICT after TASK_TRIES_MAX. */
void tree_parent_again(struct fs_task *task, struct node *parent, task_step step);

#endif
