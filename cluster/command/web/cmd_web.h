/* concordfs web. It follows cluster/command/cmd.h. */
#ifndef CLUSTER_COMMAND_WEB_CMD_WEB_H
#define CLUSTER_COMMAND_WEB_CMD_WEB_H

int cmd_web(int argc, char **argv);

#endif
