/* The spill file holds unsaved content that would use too much memory. It is an unnamed file in the
 * data folder, so nothing is left behind if the daemon is killed.
 *
 * The file is divided into slots of SPILL_SLOT_SIZE bytes, one per chunk. A slot uses disk space
 * only for the part that has been written, and none after it is released. Slots are written with
 * pwrite(2) and read through a mapping, so a full disk causes a write error, never a signal.
 *
 * Loop thread only.
 */
#ifndef FS_SPILL_H
#define FS_SPILL_H

#include "proto/base/bytes.h"
#include "proto/base/err.h"
#include "proto/base/limits.h"

#define SPILL_SLOT_SIZE ((size_t)PIECE_SIZE_MAX)
/* addresses for 64 GiB; shares end before it, except for very many small contents */
#define SPILL_SLOTS_MAX 65536
#define SPILL_BYTES_MAX (SPILL_SLOTS_MAX * PIECE_SIZE) /* in chunks of the usual size */

struct spill;

/* ---- life ---- */

/* Makes the file in folder. NULL: the folder's filesystem cannot do it, or there are too few
 * addresses. */
struct spill *spill_open(const char *folder);
void spill_close(struct spill *spill);

/* ---- use ---- */

/* Takes a free slot, whose bytes are undefined. False: there is none. */
bool spill_take(struct spill *spill, uint32_t *ret_slot);
void spill_give(struct spill *spill, uint32_t slot);
/* NO_SPACE: the disk is full, or the quota of the daemon's user. IO: the disk has failed. */
enum err_code spill_write(struct spill *spill, uint32_t slot, size_t offset,
                          struct bytes data) MUST_USE;
/* The slot's bytes; only those that were written may be read. */
const uint8_t *spill_data(const struct spill *spill, uint32_t slot);
/* How much can be written before less than keep is free on the disk. */
uint64_t spill_room(const struct spill *spill, uint64_t keep);

#endif
