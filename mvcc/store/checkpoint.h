/* Checkpoints for entries that write little.
 *
 * A member keeps its entries, in memory and on disk, until a checkpoint covers them. Checkpoints
 * come when enough rows or values were written. But a transaction whose comparison fails, or a put
 * above the quota, can have a megabyte and write a few bytes. So the store also counts the bytes
 * by which entries exceed their rows.
 */
#ifndef MVCC_CHECKPOINT_H
#define MVCC_CHECKPOINT_H

struct store;

/* Makes a checkpoint for each WRITE_BUFFER_SIZE of such bytes. Call it regularly, from one thread
 * at a time, beside the writer. May block. A failure is an error of the next write. */
void store_checkpoint_if_due(struct store *store);

#endif
