/* The user at the other end of a TCP connection within this host. Any thread. */
#ifndef CLUSTER_SOCKET_OWNER_H
#define CLUSTER_SOCKET_OWNER_H

#include <stdbool.h>
#include <sys/types.h>

/* Finds the user that made the socket to which fd is connected. Returns false if that socket is on
 * another host or already closed, or if /proc is not mounted. */
bool socket_owner_find(int fd, uid_t *ret);

#endif
