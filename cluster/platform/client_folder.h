/* The data folder of a client mount or sync client:
 *
 *   DATA/client-mount   the "mark": the format, the kind of source, and a sync client's directory
 *   DATA/lock, mount, sock, log   as in a member's folder (datadir.h)
 *   DATA/copy-*, reserve          the copy (mvcc/mirror/slots.h)
 *   DATA/enrolment, etcd-rollback, on-change*   the files of the feeders and of --on-change
 *   DATA/adopt          empty: "host adopt" was run while the client was stopped
 *   DATA/never-mounted  a client mount has begun to fetch its first copy, and has not mounted it
 *
 * A folder becomes a client's only while it is empty, and datadir_open refuses it from then on.
 *
 * Any thread.
 */
#ifndef CLUSTER_PLATFORM_CLIENT_FOLDER_H
#define CLUSTER_PLATFORM_CLIENT_FOLDER_H

#include "cluster/platform/datadir.h"

#define CLIENT_FOLDER_SYNC_REFUSAL "this is a sync client: run the command on a member"

/* If the data folder of a sync client belongs to another user, as a volume may, the client uses a
 * subfolder with this name. */
#define CLIENT_FOLDER_INNER "sync-client"

enum client_source { CLIENT_OF_CLUSTER, CLIENT_OF_ETCD };

/* Returns the default data folder for an absolute mount point: a folder with its escaped path as
 * name, in "concordfs-clients" beside datadir_default. The caller frees it. NULL without $HOME. */
char *client_folder_default(const char *mountpoint);
/* Does the same beside member_default. */
char *client_folder_beside(const char *member_default, const char *mountpoint);

/* Locks the folder of a client, and creates it if path is missing or empty. synced is the directory
 * of a sync client, or NULL. Close it with datadir_close. Errors: those of datadir_lock; INVALID
 * (it has other files, or another kind of client or source); OUTDATED. */
enum err_code client_folder_open(struct datadir *dir, const char *path, enum client_source source,
                                 const char *synced, struct err *err) MUST_USE;
/* Fails as client_folder_open would for a sync client because of what is in the folder. It creates,
 * locks and changes nothing. */
enum err_code client_folder_check(const char *path, enum client_source source, const char *synced,
                                  struct err *err) MUST_USE;
/* Returns the directory of the sync client that has this folder, or NULL. The caller frees it. */
char *client_folder_synced(const char *path);
bool client_folder_is_of_sync(const char *path);

/* Requests an adoption: the next starts of the client accept any state of its source, until one
 * of them has done so and calls client_folder_end_adoption. Needs no lock. Errors: IO, NO_SPACE. */
enum err_code client_folder_request_adoption(const char *path, struct err *err) MUST_USE;
bool client_folder_wants_adoption(const struct datadir *dir);
enum err_code client_folder_end_adoption(const struct datadir *dir, struct err *err) MUST_USE;

/* Returns true until the folder of a client mount has been mounted once. Call it before a copy is
 * fetched, because it stores that fact for a start after a crash. */
bool client_folder_begin_mount(const struct datadir *dir, bool has_copy);
/* Notes that the folder has been mounted. */
void client_folder_end_first_mount(const struct datadir *dir);

#endif
