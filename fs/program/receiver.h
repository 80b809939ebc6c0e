/* The files of the received mirror, which holds each new state until the gate has accepted it. Only
 * a client with a gate has them (fs/host/host.h).
 *
 *     DATA/candidate/         the slots of that mirror, which are the stores for its copy
 *     DATA/candidate/applied  gate_state.unapplied (le64)
 *
 * "Unapplied" is a checksum of the differences between the files that were last applied
 * successfully and those that are shown. With it, the gate recognizes a change back to the applied
 * files even after a restart, and accepts it without a check.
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

/* These ignore errors. If the disk is too full for the folder, the first download of the copy fails
 * and reports that. A value that cannot be loaded is 0. */
void receiver_make_folder(const struct receiver *receiver);
uint64_t receiver_load_unapplied(const struct receiver *receiver);
void receiver_store_unapplied(const struct receiver *receiver, uint64_t unapplied);

#endif
