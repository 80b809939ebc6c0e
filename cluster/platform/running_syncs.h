/* Finds the sync clients that run on this host. They leave no trace in their directories, and have
 * no entry in the mount table. So each keeps its data folder as its working directory, which /proc
 * shows.
 *
 * A client counts only if both of its folders are at the same paths here, and its user is root, the
 * caller or the owner of its directory. Without /proc there are none.
 */
#ifndef CLUSTER_PLATFORM_RUNNING_SYNCS_H
#define CLUSTER_PLATFORM_RUNNING_SYNCS_H

#include <stddef.h>

#include "proto/base/anchor.h"

struct running_syncs {
    struct running_sync {
        char *data_path, *directory;
    } * clients;
    size_t count;
};

/* Lets others find this process, until it changes its working directory. */
void running_syncs_enter(const struct anchor *data);
void running_syncs_read(struct running_syncs *ret);
void running_syncs_release(struct running_syncs *running);

#endif
