/* Carries the contents of exported files from the loop thread, which must not block, to the object
 * store (objects.h). Adding only copies them; content_batch_store writes them later.
 *
 * One thread at a time.
 */
#ifndef FS_SYNC_CONTENT_BATCH_H
#define FS_SYNC_CONTENT_BATCH_H

#include "fs/sync/objects.h"

/* Zeroed memory is an empty batch. */
struct content_batch {
    struct buf items;
    struct arena arena;
    struct object_writer *writer; /* of a file whose end is still to come */
};

/* These add a part of the next file, which may span several calls of content_batch_store. */
void content_batch_add_piece(struct content_batch *batch, struct bytes piece);
void content_batch_add_hole(struct content_batch *batch, uint64_t size);
/* Adds a file with the rest of its content. The size and digest of entry are ignored. */
void content_batch_add_file(struct content_batch *batch, const struct file_entry *entry,
                            struct bytes rest);
/* Drops all items. If a part of a file has been stored already, the batch gets one item instead,
 * with which the next content_batch_store removes the incomplete object. */
void content_batch_abandon(struct content_batch *batch);

bool content_batch_is_empty(const struct content_batch *batch);
bool content_batch_is_full(const struct content_batch *batch);
/* Empties the batch into objects, and puts the entries of complete files into edits. Blocking. */
enum err_code content_batch_store(struct content_batch *batch, struct objects *objects,
                                  struct file_edits *edits, struct err *err) MUST_USE;

#endif
