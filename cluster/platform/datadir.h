/* The data folder of a member: who may use it, and whose it is.
 *
 *   DATA/lock         held while a member runs (folder_lock.h)
 *   DATA/identity     text: format, cluster, member, generation, name, each a line, a checksum last
 *   DATA/key          the secret half of the member's key pair (cluster/start/own_key.h)
 *   DATA/generations  which folder each other member has (cluster/membership/generations.h)
 *   DATA/options      text: where it listens and is reached, whether it stays a learner
 *                     (cluster/start/start.h)
 *   DATA/joining      text: what a member that is yet to join asks for, until its identity stands
 *   DATA/restoring    a restore has begun and not finished (cluster/platform/founding.h)
 *   DATA/join-failed  an invitation could not be read (likewise)
 *   DATA/former       text: the cluster that a recovery has replaced
 *                     (cluster/member/rollback/former.h)
 *   DATA/aside-ID/    the data folder of the member that this host was before it joined again
 *   DATA/wal/         the log
 *   DATA/store/       the store: LevelDB's folder, until a store arrives from another member; that
 *                     one has a folder store-N, which the file DATA/current names then
 *                     (mvcc/home/home.h, which also has DATA/arrival, DATA/verdict and
 *                     DATA/copies/)
 *   DATA/discarded/   the store of an unfinished first start, while it is being removed
 *   DATA/conflicts/   content that could not be saved (fs/open/conflict_store.h)
 *   DATA/mount        who serves which mount (noted_mount.h); see also datadir_is_kept
 *   DATA/restarted    its daemon was restarted after a crash (fs/program/mount_note.h)
 *   DATA/sock         the local socket
 *   DATA/log          what the daemon says when in the background
 *
 * A folder counts as a member's once its identity stands; before that nothing in it was promised to
 * anyone, so a first start that died halfway is cleared and begun again. A folder that has lost its
 * identity is not (remains.h). Any thread, no state kept.
 *
 * The path is resolved once. All files are opened through that open folder (proto/base/anchor.h),
 * so a member never touches a folder that is later mounted, moved or linked there.
 *
 * The small files and the log are reached by the door to the disk alone, so that the simulator can
 * lose what was not synced of them; folder, lock and stores are the system's.
 */
#ifndef CLUSTER_DATADIR_H
#define CLUSTER_DATADIR_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/anchor.h"
#include "proto/base/err.h"
#include "wal/disk.h"

#define DATADIR_FORMAT 1
#define DATADIR_WAL "wal"
#define DATADIR_CLIENT_MARK "client-mount"      /* this file makes it a client mount's folder (client_folder.h) */
#define DATADIR_CLIENT_REFUSAL "this is a client mount, which has a read-only copy: run the command on a member"
#define DATADIR_BACKUP_MARK "backup-mount"      /* this file makes it the temporary folder of a mounted backup */
#define DATADIR_BACKUP_REFUSAL "this is a mounted backup, which is read-only: copy files out of it, or run the command on a member"
#define DATADIR_OF_ROOT "/var/lib/concordfs"    /* the default data folder of root */

struct identity {
    uint64_t cluster_id, member_id;
    uint64_t generation;            /* drawn by chance once per folder */
    char name[64];                  /* of the member; shown to people */
};

struct datadir {
    char *path;                     /* absolute; for messages only: it may lead elsewhere by now */
    struct anchor *anchor;          /* the folder that was locked; its route opens the files */
    int lock_fd;                    /* -1: not open */
    struct disk *disk;              /* its files: datadir_open's, or (tests) somebody's own */
    bool has_identity;
    struct identity identity;
};

/* Creates the folder (0700) and its parents as needed, takes the lock, reads the identity. path may be the route of an
 * anchor. Errors:
 *   BUSY      another process holds the lock (text names its process id)
 *   INVALID   the path is no folder, or that of a client mount
 *   CORRUPT   the identity is damaged or of a format we do not know (text says what to do)
 *   IO, NO_SPACE, DENIED   a system call */
enum err_code datadir_open(struct datadir *dir, const char *path, struct err *err) MUST_USE;
/* Does the same for a client mount's folder, which has no identity. A full disk is no error. */
enum err_code datadir_lock(struct datadir *dir, const char *path, struct err *err) MUST_USE;
/* Reads the identity of an open folder, without the lock. Close dir in any case. Errors: CORRUPT,
 * IO. */
enum err_code datadir_inspect(struct datadir *dir, int fd, const char *name,
                              struct err *err) MUST_USE;
/* Returns true if path is the data folder of a client mount. */
bool datadir_is_of_client(const char *path);
bool datadir_is_of_backup(const char *path);
/* Fails with INVALID if it is. */
enum err_code datadir_refuse_client(const char *path, struct err *err) MUST_USE;
/* Returns true if a daemon serves the folder, or is about to: the keeper of its mount runs, or the
 * mount is being upgraded. They hold a flock on this file. */
#define DATADIR_MOUNT_NOTE "mount"
bool datadir_is_kept(const char *path);
/* Returns true if a process holds DATA/lock. */
bool datadir_is_locked(const char *path);
/* Gives up the lock. Harmless on a zeroed or closed one. */
void datadir_close(struct datadir *dir);
/* Does the same, but gives the caller the anchor, so that the same folder can be opened again. NULL: it was not open. */
struct anchor *datadir_unlock(struct datadir *dir);

/* Returns true unless the folder at path certainly has no identity. Creates and locks nothing. */
bool datadir_may_have_identity(const char *path);
/* What datadir_open does last: whose the folder is. Errors: CORRUPT, IO. */
enum err_code datadir_read_identity(struct datadir *dir, struct err *err) MUST_USE;
/* Removes what an unfinished first start left of the log and of what it knew of others. Only without an
 * identity. */
enum err_code datadir_clear(struct datadir *dir, struct err *err) MUST_USE;
/* Likewise of the stores and what names them; before they are opened. */
enum err_code datadir_clear_stores(struct datadir *dir, struct err *err) MUST_USE;
/* Writes the identity durably: from here on the folder is this member's. */
enum err_code datadir_set_identity(struct datadir *dir, const struct identity *identity,
                                   struct err *err) MUST_USE;
/* The folder is nobody's again, durably. Only where nothing was promised under the identity: a cluster that
 * never formed, with a log and store that are not open. */
enum err_code datadir_drop_identity(struct datadir *dir, struct err *err) MUST_USE;
/* Moves all that belongs to the member into a new folder inside, durably, the identity last. Options and conflicts stay. After
 * a crash the same call goes on. *ret_path: that folder, to be freed, also on failure. Errors: IO, NO_SPACE. */
enum err_code datadir_set_aside(struct datadir *dir, char **ret_path, struct err *err) MUST_USE;
/* Removes a file, or a folder with all in it; none there is fine. */
enum err_code datadir_remove_tree(const char *path, struct err *err) MUST_USE;
/* DATA/name, for messages; the caller frees it. */
char *datadir_path(const struct datadir *dir, const char *name);
/* Returns the path that opens name in the locked folder, until datadir_close; the caller frees it. */
char *datadir_route(const struct datadir *dir, const char *name);

/* Where a member keeps its data when nobody says: /var/lib/concordfs for root, else
 * $XDG_STATE_HOME/concordfs or ~/.local/state/concordfs. The caller frees it; NULL without $HOME. */
char *datadir_default(void);

#endif
