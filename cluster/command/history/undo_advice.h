/* What undo tells a user who may have meant something else, with the commands to run instead.
 * Errors are left to the requests of the undo itself. */
#ifndef CLUSTER_COMMAND_HISTORY_UNDO_ADVICE_H
#define CLUSTER_COMMAND_HISTORY_UNDO_ADVICE_H

#include "cluster/command/history/invocation.h"
#include "cluster/command/history/undo.h"

/* paths are those that the commands get; there are none for the whole mount. */
struct undo_advice {
    struct invocation *invocation;
    const struct undo *undo;
    const char *const *paths;
    int path_count;
};

/* Returns true, and says so, if the open path is a symbolic link whose target has changed after it.
 */
bool advise_of_link(struct invocation *invocation);
/* Returns true, and says so, if the command is the rollback of a rollout, which has usually undone
 * already what the caller means. */
bool advise_of_rollback(const struct undo_advice *advice);
/* Returns true, and says so, if the command is of another user or host than the caller. */
bool advise_of_colleague(const struct undo_advice *advice);
/* Returns true, and says so, if the ends of a range leave in doubt whose commands are meant, and
 * the undo would not take the caller's. */
bool advise_of_mixed_range(const struct undo_advice *advice);
/* Offers to undo the job of the command, if that has other commands. Names the first few that
 * are beyond a pause, as far as "concordfs log" would show them to the caller. */
void advise_of_job(const struct undo_advice *advice);
/* Names each file that the plan moves back as a new file. */
void advise_of_copies(const struct undo_advice *advice);

#endif
