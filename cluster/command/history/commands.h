/* The commands about the history of files. They follow cluster/command/cmd.h. */
#ifndef CLUSTER_COMMAND_HISTORY_COMMANDS_H
#define CLUSTER_COMMAND_HISTORY_COMMANDS_H

#include "cluster/command/cmd.h"

extern const struct command cmd_log, cmd_diff, cmd_restore, cmd_revision, cmd_pin, cmd_publish;
extern const struct command cmd_rollout, cmd_undo, cmd_erase;

/* For the program's table, as CLUSTER_COMMANDS. */
#define HISTORY_COMMANDS                                                                           \
    &cmd_log, &cmd_diff, &cmd_undo, &cmd_restore, &cmd_revision, &cmd_pin, &cmd_erase,             \
        &cmd_publish, &cmd_rollout

#endif
