/* Online backups of a member. A worker reads one chunk at a time, and only when the receiver
 * requests it.
 *
 * Invariants
 *   - A backup contains the store as of backup_open, regardless of later writes and compactions.
 *   - A backup never prevents a member from stopping or from replacing its store; the backup fails
 *     instead.
 *   - A backup that meets damage waits while a repair is in sight, and delivers empty chunks.
 *   - An open backup keeps all deleted data on the disk. So it fails if its receiver requests
 *     nothing for BACKUP_STALL_MAX_NS, or for BACKUP_STALL_NS while the disk is short of space. A
 *     slow one goes on. The log and the status report both stalled and slow backups.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_BACKUPS_H
#define CLUSTER_BACKUPS_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"

#define BACKUPS_MAX 4 /* at a time; each keeps old tables on the disk */
#define BACKUP_STALL_NS (15 * NS_PER_S)
#define BACKUP_STALL_MAX_NS (300 * NS_PER_S) /* a pipe may wait for a password */

/* The gRPC method that records a good backup. Its request is empty. */
#define BACKUP_SAVED_PATH "/concordfs.Backups/Saved"

struct backup;
struct space;

struct backups {
    struct common *common;
    struct space *space;
    struct backup *open[BACKUPS_MAX];
};

extern const struct part_ops backups_part;

/* Embedded by the receiver. Callbacks never run inside a call of this header, or after
 * backup_close. */
struct backup_receiver {
    /* Receives the chunk that backup_next has requested; bytes is borrowed. left estimates how many
     * bytes follow, and is 0 only with the last chunk. */
    void (*chunk)(struct backup_receiver *receiver, struct bytes bytes, uint64_t left);
    /* Reports that the backup failed and is closed. */
    void (*failed)(struct backup_receiver *receiver, const struct err *err);
};

/* Begins a backup. client: its name in messages; copied. Errors: BUSY (too many, or the store is
 * being replaced), CLOSING. */
enum err_code backup_open(struct backups *backups, struct backup_receiver *receiver,
                          const char *client, struct backup **ret, struct err *err) MUST_USE;
/* Requests the next chunk, unless one is being read. Do not call it after the last chunk. */
void backup_next(struct backup *backup);
/* Ends backup at any time. NULL is fine. */
void backup_close(struct backup *backup);

#endif
