/* The actions of "concordfs host". Each is like a command (cmd.h) whose argv[0] is the action. */
#ifndef CLUSTER_COMMAND_CMD_HOST_H
#define CLUSTER_COMMAND_CMD_HOST_H

int cmd_host_invite(int argc, char **argv);
int cmd_host_invitations(int argc, char **argv);
int cmd_host_revoke(int argc, char **argv);
int cmd_host_adopt(int argc, char **argv);
int cmd_host_rekey(int argc, char **argv);

/* Prints the help of all actions, and returns the exit status. */
int cmd_host_help(void);

#endif
