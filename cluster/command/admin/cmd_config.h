/* concordfs config: lists and changes the settings of the cluster. */
#ifndef CLUSTER_COMMAND_CMD_CONFIG_H
#define CLUSTER_COMMAND_CMD_CONFIG_H

#include "cluster/command/cmd.h"

extern const struct command cmd_config;

#endif
