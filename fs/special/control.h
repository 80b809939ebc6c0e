/* The control directory: .fs in the mount's root. Resolved by name, never listed, read-only. Each OPEN
 * takes the text as it is then.
 *
 * .fs/conflicts/ holds what could not be saved (conflict.h): each for the owner of the file that it was meant
 * for, and root, who alone see its name. */
#ifndef FS_CONTROL_H
#define FS_CONTROL_H

#include "fs/tree/op.h"

/* LOOKUP of .fs in the root, and of a name in op->node (the .fs, or .fs/conflicts). */
void control_lookup_self(struct fs_op *op);
void control_lookup(struct fs_op *op);
/* False: a conflict that has made room for newer ones. */
bool control_attr(const struct fs *fs, const struct node *node, struct stat *ret) MUST_USE;

struct control_entry {
    const char *name;           /* borrowed until the loop goes on */
    ino_t ino;
    mode_t type;
};

/* For the listing of .fs and .fs/conflicts: the first entry at *place or behind it that this op's caller may
 * see; *place is then behind it. False: there is none. */
bool control_entry(const struct fs_op *op, const struct node *directory, size_t *place,
                   struct control_entry *ret);
/* OPENDIR of .fs and .fs/conflicts: step(op, OK) follows when the listing is up to date, maybe at once. */
void control_opendir(struct fs_op *op, op_step step);
/* OPEN, READ, POLL and RELEASE of .fs/NAME, and requests that change nothing there. */
void control_open(struct fs_op *op);
void control_read(struct fs_op *op);
void control_release(struct fs_op *op);
void control_poll(struct fs_op *op);
void control_nothing(struct fs_op *op);

/* Returns false if the handle of op, on a control file, is not open. */
bool control_has_handle(const struct fs_op *op);
/* For RECORD_TEXT. control_restore_text returns the new record, or NULL. */
void control_encode_text(const struct record *record, struct buf *ret);
struct record *control_restore_text(struct fs *fs, struct cursor *from);
void control_touch_texts(struct fs *fs);
/* Takes the texts anew, for an OPEN whose LOOKUP an earlier daemon has answered. */
void control_resume(struct fs *fs);

/* Returns the table of the open control files other than streams, for a restart. */
struct ids *control_text_ids(const struct fs *fs);
/* Creates the state of this whole folder. */
void control_init(struct fs *fs);
/* Frees that state, after streams_close. What is still open goes with the filesystem. */
void control_close(struct fs *fs);

#endif
