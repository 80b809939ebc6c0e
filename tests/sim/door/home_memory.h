/* A store directory in memory (mvcc/home/home.h), for tests and the simulator. */
#ifndef TESTS_SIM_DOOR_HOME_MEMORY_H
#define TESTS_SIM_DOOR_HOME_MEMORY_H

#include "mvcc/home/home.h"

struct rand;

/* What survives a simulated crash. A copy is one file, "rows". */
struct home_memory;
struct home_memory *home_memory_new(size_t log_size_max); /* as backend_memory_new */
void home_memory_free(struct home_memory *memory);        /* nothing of it is open; NULL is fine */
struct home *home_memory_door(struct home_memory *memory);
/* The current store's rows; NULL before the first home_open. The memory's own; until the next flip.
 */
struct backend_memory *home_memory_current(struct home_memory *memory);
/* No copy is made of it any more: NO_SPACE. Until the next flip. */
void home_memory_refuse_copies(struct home_memory *memory);
/* The disk is full, or has room again: stores are not opened, nothing begins to arrive, and the
 * current one's backend does as backend_memory_fill says. */
void home_memory_fill(struct home_memory *memory, bool is_full);
/* What is free from now on, of which home_reserve takes; without limit until then. */
#define HOME_MEMORY_UNLIMITED ((uint64_t)1 << 50)
void home_memory_set_free(struct home_memory *memory, uint64_t free_bytes);
void home_memory_set_inodes(struct home_memory *memory, uint64_t count);
/* The power goes; no backend and no copy is open. An unfinished arrival vanishes. Of the current
 * store and of a finished arrival each loses the batches after one that is drawn, at or above its
 * durable one. */
void home_memory_crash(struct home_memory *memory, struct rand *rand);
/* Leaves no trace of what the crash has dropped, as after a loss of power. */
void home_memory_forget_lost(struct home_memory *memory);

#endif
