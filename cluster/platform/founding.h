/* Checks that keep a start from founding a cluster by accident. A start on an empty data folder
 * founds one, and programs would then save into an empty cluster instead of the real one. It is
 * refused:
 *
 *   - below a mount point of fstab whose filesystem is not mounted yet;
 *   - in a folder where a restore or a join has failed or was interrupted;
 *   - in what is left of the folder of a member that had peers;
 *   - without --cluster, in a folder that is configured with --cluster or --join;
 *   - for a mount point that is configured with another data folder (configured.h).
 *
 * The text of each refusal says what to do. Blocking; any thread.
 */
#ifndef CLUSTER_FOUNDING_H
#define CLUSTER_FOUNDING_H

#include "cluster/platform/datadir.h"

/* Refuses a new data folder at path, also for a join or a restore, if its disk is not mounted and
 * would hide it, or if it lies in a concordfs mount; and any folder with foreign files (foreign.h).
 * Call this before datadir_open, which creates the folder. Errors: INVALID; IO for the disk,
 * because a later start may succeed. */
enum err_code founding_check_place(const char *path, struct err *err) MUST_USE;
/* Checks only that a new data folder is on a mounted disk, and not in a concordfs mount. */
enum err_code founding_check_disk(const char *path, struct err *err) MUST_USE;

/* What a start asks for. WITH_PEERS: it has --join or --cluster. */
enum founding_role { FOUNDING_ALONE, FOUNDING_WITH_PEERS, FOUNDING_CLIENT };
/* Refuses a mount point that is configured with a data folder other than data. Errors: INVALID. */
enum err_code founding_check_mountpoint(const char *mountpoint, const char *data,
                                        enum founding_role role, struct err *err) MUST_USE;

/* What the start that would found a cluster was told. */
struct founding {
    const char *mountpoint; /* NULL: none */
    bool names_members;     /* --cluster */
    bool names_address;     /* --listen */
};

/* Checks that a cluster may be founded in folder. Errors: INVALID. */
enum err_code founding_check(const struct datadir *folder, const struct founding *founding,
                             struct err *err) MUST_USE;

/* Marks the folder durably, before a restore changes anything. Errors: IO, NO_SPACE. */
enum err_code founding_begin_restore(const struct datadir *folder, struct err *err) MUST_USE;
bool founding_has_unfinished_restore(const struct datadir *folder);
/* Marks the folder, if possible, after an invitation could not be read. */
void founding_note_failed_join(const struct datadir *folder);
/* Removes the marks, once the folder has its identity. Every start does so too, because a stale
 * mark would allow the store to be cleared if the identity were lost (remains.h). */
void founding_remove_marks(const struct datadir *folder);

#endif
