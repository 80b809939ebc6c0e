/* Helpers shared by the commands that operate on a stopped member. */
#ifndef CLUSTER_REPAIR_H
#define CLUSTER_REPAIR_H

#include "cluster/start/opening.h"

/* Opens and locks the data folder at place, which may be NULL (client_find_stopped). The caller
 * closes *ret in any case. Errors: NOT_FOUND if the folder belongs to no member, in which case it
 * is still open; those of client_find and datadir_open. */
enum err_code repair_open(const char *place, struct datadir *ret, struct err *err) MUST_USE;
/* If root runs the command, changes to the user who owns the data folder, so that the member can
 * later open the files that the command creates. Errors: DENIED. */
enum err_code repair_become_owner(const struct datadir *folder, struct err *err) MUST_USE;
/* Says hello to the members of opening->former, for a few seconds at most, and appends ", NAME
 * (ADDRESS)" for each that answers. Errors: of the member's key and certificates. */
enum err_code repair_probe(const struct opening *opening, struct buf *ret,
                           struct err *err) MUST_USE;
/* Sends the join request that start_keep has stored in folder, and waits for the response. Creates
 * only the folder's key. Errors: those of join.h and own_key_open; IO (cannot listen). */
enum err_code repair_request_admission(struct datadir *folder,
                                       void (*say)(void *, enum log_level, const char *),
                                       struct err *err) MUST_USE;

#endif
