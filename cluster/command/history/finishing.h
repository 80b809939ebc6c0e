/* A file that is saved while its writer may still have it open is marked as unfinished
 * (fs/open/mark.h). If no more writes follow, a second revision only removes that mark. Logs show
 * only the first revision, which has the content. This module relates the two.
 *
 * Neither function needs a quorum. After an error, they report no such pair. */
#ifndef CLUSTER_COMMAND_HISTORY_FINISHING_H
#define CLUSTER_COMMAND_HISTORY_FINISHING_H

#include "cluster/client/client.h"

/* Returns the first revision if revision is the second, and otherwise revision. */
kv_rev finishing_find_save(struct client *client, kv_rev revision);
/* Returns true if the next change of the file at key after revision only removes its mark. */
bool finishing_follows(struct client *client, struct bytes key, kv_rev revision);

#endif
