/* The data folder of a client mount:
 *
 *   DATA/client-mount   text: the format, and the kind of source. It marks the folder
 *   DATA/lock, mount, sock, log   as in a member's folder (datadir.h)
 *   DATA/copy-*, reserve          the copy (mvcc/mirror/slots.h)
 *   DATA/enrolment, etcd-rollback, on-change*   the files of the feeders and of --on-change
 *
 * A folder becomes a client's only while it is empty, and datadir_open refuses it from then on.
 *
 * Any thread.
 */
#ifndef CLUSTER_PLATFORM_CLIENT_FOLDER_H
#define CLUSTER_PLATFORM_CLIENT_FOLDER_H

#include "cluster/platform/datadir.h"

enum client_source { CLIENT_OF_CLUSTER, CLIENT_OF_ETCD };

/* Returns the default data folder for an absolute mount point: a folder with its escaped path as
 * name, in "concordfs-clients" beside datadir_default. The caller frees it. NULL without $HOME. */
char *client_folder_default(const char *mountpoint);
/* Does the same beside member_default. */
char *client_folder_beside(const char *member_default, const char *mountpoint);

/* Locks the folder of a client mount, and creates it if path is missing or empty. Close it with
 * datadir_close. Errors: those of datadir_lock; INVALID (it has other files, or another kind of
 * source); OUTDATED. */
enum err_code client_folder_open(struct datadir *dir, const char *path, enum client_source source,
                                 struct err *err) MUST_USE;

#endif
