/* What restore, undo and publish say on standard error beside their results. */
#ifndef CLUSTER_COMMAND_HISTORY_UNDO_NOTICES_H
#define CLUSTER_COMMAND_HISTORY_UNDO_NOTICES_H

#include "cluster/command/history/invocation.h"

/* Names each path of obstacles with its difference.obstacle. Keys with a lease are only counted if
 * there are many. */
void notice_obstacles(const struct invocation *invocation, const struct change_list *obstacles);
/* Appends a comma and the JSON member "obstacles", unless there are none. */
void notice_obstacles_json(const struct invocation *invocation, const struct change_list *obstacles,
                           struct buf *ret);
/* Says so if revision is in the middle of a command's changes of the invocation's path. */
void notice_middle_of_command(struct invocation *invocation, kv_rev revision);
/* Appends the command line that undoes revision. path may be NULL. */
void notice_undo_command(const struct invocation *invocation, kv_rev revision, const char *path,
                         struct buf *ret);

#endif
