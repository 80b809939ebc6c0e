/* concordfs web. It follows cluster/command/cmd.h. */
#ifndef CLUSTER_COMMAND_WEB_CMD_WEB_H
#define CLUSTER_COMMAND_WEB_CMD_WEB_H

#include "cluster/command/cmd.h"

extern const struct command cmd_web;

#endif
