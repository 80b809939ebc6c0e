/* Makes the data folder of a new single-member cluster from a running etcd. README.md explains the
 * method. The source is only read. Blocking; any thread. */
#ifndef CLUSTER_IMPORT_IMPORT_H
#define CLUSTER_IMPORT_IMPORT_H

#include "cluster/import/accounts.h"

struct import_options {
    struct remote_options source;
    const char *data;
    const char *name;       /* of the member; NULL: the host's */
    bool skips_unsupported; /* keys that the store cannot hold are left out instead of refused */
    /* Receives a line of progress or a warning, which is safe for a terminal. */
    void (*say)(const char *line);
};

struct import_summary {
    kv_rev first_revision;  /* of the source, when the import began */
    kv_rev revision;        /* the copy equals the source at this one */
    kv_rev source_revision; /* when the import had ended; 0: the source did not say */
    struct load_totals totals;
    struct accounts_summary accounts;
    uint64_t skipped_keys;
    uint64_t ended_leases; /* they had keys at revision, and ended before their TTL was read */
};

/* After a failure the folder does not start, and the call can be repeated. Errors: INVALID (an
 * unsupported key), CORRUPT (the copy differs from the source), COMPACTED (the watch was lost again
 * and again); those of source.h, load.h and restoring_run_from. */
enum err_code import_run(const struct import_options *options, struct import_summary *ret,
                         struct err *err) MUST_USE;

#endif
