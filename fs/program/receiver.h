/* The files of a client that has a gate (fs/host/host.h).
 *
 *     DATA/candidate/         the slots of the receiving mirror
 *     DATA/candidate/applied  gate_state.unapplied (le64)
 *
 * Loop thread only.
 */
#ifndef FS_PROGRAM_RECEIVER_H
#define FS_PROGRAM_RECEIVER_H

#include "cluster/mirror/mirror.h"
#include "cluster/platform/datadir.h"

#define RECEIVER_FOLDER "candidate"

struct receiver {
    const struct datadir *folder; /* borrowed */
    struct mirror_slots *slots;
    char *path;
};

void receiver_open(struct receiver *receiver, const struct datadir *folder, bool is_of_sync_client);
/* Call it after its mirror is closed. It need not be open. */
void receiver_close(struct receiver *receiver);
/* Removes the files of a receiver that is not open. */
void receiver_remove(const struct datadir *folder);

/* These ignore errors. The seed reports a full disk, and a missing value is 0. */
void receiver_make_folder(const struct receiver *receiver);
uint64_t receiver_load_unapplied(const struct receiver *receiver);
void receiver_store_unapplied(const struct receiver *receiver, uint64_t unapplied);

#endif
