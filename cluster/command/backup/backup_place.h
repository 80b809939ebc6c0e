/* Finds out whether the destination of a backup is in a concordfs mount, and who receives it there.
 * Blocking; needs no quorum. */
#ifndef CLUSTER_COMMAND_BACKUP_PLACE_H
#define CLUSTER_COMMAND_BACKUP_PLACE_H

#include "cluster/command/backup/backup_file.h"
#include "cluster/fleet/records.h"

struct backup_place {
    uint64_t cluster_id;         /* of the mount; 0: it is in none */
    char group[FLEET_NAME_SIZE]; /* of a host or an invitation whose prefix has it; "": none */
    bool is_in_data_folder;
};

/* Errors: DENIED (it is one of a data folder's own files); those of client_open and client_call for
 * the member of that mount. */
enum err_code backup_place_find(const struct backup_file *file, struct backup_place *ret,
                                struct err *err) MUST_USE;

#endif
