/* The names of local users, for a daemon's loop.
 *
 * Never: getpwuid(3), which may wait for a directory server, or open a file on the mount that the
 * loop itself serves. So only the users of /etc/passwd have names here. Any thread.
 */
#ifndef CLUSTER_PLATFORM_ACCOUNT_H
#define CLUSTER_PLATFORM_ACCOUNT_H

#include <stdint.h>

struct account_name {
    char text[64];
};

/* Returns the name of a user, or else its id in decimal. */
struct account_name account_name(uint32_t uid);

#endif
