/* The actions of "concordfs host". Each returns the exit status. */
#ifndef CLUSTER_COMMAND_FLEET_CMD_HOST_H
#define CLUSTER_COMMAND_FLEET_CMD_HOST_H

#include "cluster/command/hosts/host_admin.h"

int cmd_host_invite(struct host_admin *admin);
int cmd_host_invitations(struct host_admin *admin);
int cmd_host_revoke(struct host_admin *admin);
int cmd_host_forget(struct host_admin *admin);
int cmd_host_retry(struct host_admin *admin);
int cmd_host_adopt(struct host_admin *admin);
int cmd_host_rekey(struct host_admin *admin);

#endif
