/* The cluster settings in decoded form. Their keys, bounds and defaults are defined in config.c and
 * limits.h. */
#ifndef MVCC_SETTINGS_H
#define MVCC_SETTINGS_H

#include <stdint.h>

#include "proto/client_folders.h"

struct store_settings {
    uint64_t file_size_max, quota_limit, rename_keys_max, rename_bytes_max;
    uint64_t heartbeat_ms, election_ms, history_s;
    uint64_t has_private_keys, deletes_compacted; /* client_keys, client_compaction: 0 or 1 */
    uint64_t verify_s;                            /* between checks of the store; 0: none */
    /* the default of quota_limit that a leader has proposed; 0: none has */
    uint64_t quota_of_disks;
    unsigned level; /* of the cluster (proto/level.h); no setting, but readers need it too */
    char client_folders[CLIENT_FOLDERS_SIZE];
};

#endif
