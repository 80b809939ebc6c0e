/* concordfs web. It follows cluster/command/cmd.h. */
#ifndef FS_WEB_CMD_WEB_H
#define FS_WEB_CMD_WEB_H

int cmd_web(int argc, char **argv);

#endif
