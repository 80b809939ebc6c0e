/* Remembers that etcd has lost revisions of a copy, in the file "etcd-rollback" of the data folder.
 * The file names the copy by its cluster and its time of adoption, so it does not apply to the copy
 * that an adoption makes. Blocking. */
#ifndef CLUSTER_MIRROR_ETCD_ROLLBACK_H
#define CLUSTER_MIRROR_ETCD_ROLLBACK_H

#include "proto/feed.h"

struct etcd_rollback {
    uint64_t cluster_id; /* 0: there was none */
    kv_time adopted;
};

struct etcd_rollback etcd_rollback_read(const char *data_path);
/* Errors: IO, NO_SPACE. */
enum err_code etcd_rollback_write(const char *data_path, struct etcd_rollback rollback,
                                  struct err *err) MUST_USE;

#endif
