/* What restore, undo and publish say on standard error beside their results. */
#ifndef CLUSTER_COMMAND_HISTORY_UNDO_NOTICES_H
#define CLUSTER_COMMAND_HISTORY_UNDO_NOTICES_H

#include "cluster/command/history/invocation.h"
#include "cluster/command/history/undo.h"

/* Names the keys with a lease among obstacles. They are only counted if there are many. */
void notice_obstacles(const struct invocation *invocation, const struct change_list *obstacles);
/* Names each overlap, with the revision and author of the other change. */
void notice_overlaps(const struct invocation *invocation, const struct undo *undo);
/* Says so if revision is in the middle of a command's changes of the invocation's path. */
void notice_middle_of_command(struct invocation *invocation, kv_rev revision);
/* Appends the command line that undoes revisions in paths, or without paths in the whole mount. It
 * is valid in the working directory. */
void notice_undo_command(const struct invocation *invocation, struct revision_run revisions,
                         const char *const *paths, int path_count, struct buf *ret);

struct undo_selection {
    struct revision_run revisions;
    bool is_of_session;
    kv_rev also; /* a further revision; 0: none */
};

/* Does the same for selection. */
void notice_undo_selection(const struct invocation *invocation, struct undo_selection selection,
                           const char *const *paths, int path_count, struct buf *ret);

#endif
