#include "cluster/platform/socket_owner.h"

#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/platform/net_address.h"

#define ENDPOINT_SIZE sizeof("00000000000000000000000000000000:0000")

/* The columns of /proc/net/tcp. */
enum { LOCAL = 1, REMOTE = 2, STATE = 3, UID = 7, COLUMN_COUNT };

/* Writes address as the table of IPv4 or IPv6 sockets does. Returns false if it cannot be there. */
static bool format_endpoint(const union net_sockaddr *address, bool is_v6, char ret[ENDPOINT_SIZE])
{
    /* An IPv4 address appears in the IPv6 table as ::ffff:ADDRESS. */
    uint32_t words[4] = {0, 0, htonl(0xffff), address->v4.sin_addr.s_addr};
    bool has_v6 = address->any.sa_family == AF_INET6;
    unsigned port = ntohs(has_v6 ? address->v6.sin6_port : address->v4.sin_port);
    if (has_v6)
        memcpy(words, &address->v6.sin6_addr, sizeof words);
    if (is_v6)
        snprintf(ret, ENDPOINT_SIZE, "%08X%08X%08X%08X:%04X", words[0], words[1], words[2],
                 words[3], port);
    else
        snprintf(ret, ENDPOINT_SIZE, "%08X:%04X", words[3], port);
    return is_v6 || !has_v6 || IN6_IS_ADDR_V4MAPPED(&address->v6.sin6_addr);
}

/* A closed socket stays in the table for a while, as root's. So only an established one counts. */
static bool match_line(char *line, const char *local, const char *remote, uid_t *ret)
{
    char *columns[COLUMN_COUNT], *rest = NULL;
    for (size_t i = 0; i < COLUMN_COUNT; i++)
        if (!(columns[i] = strtok_r(i ? NULL : line, " ", &rest)))
            return false;
    *ret = (uid_t)strtoul(columns[UID], NULL, 10);
    return strcmp(columns[LOCAL], local) == 0 && strcmp(columns[REMOTE], remote) == 0 &&
           strtoul(columns[STATE], NULL, 16) == TCP_ESTABLISHED;
}

static bool search(bool is_v6, const union net_sockaddr *theirs, const union net_sockaddr *ours,
                   uid_t *ret)
{
    char local[ENDPOINT_SIZE], remote[ENDPOINT_SIZE], line[256];
    if (!format_endpoint(theirs, is_v6, local) || !format_endpoint(ours, is_v6, remote))
        return false;
    FILE *table = fopen(is_v6 ? "/proc/self/net/tcp6" : "/proc/self/net/tcp", "re");
    bool is_found = false;
    while (table && !is_found && fgets(line, sizeof line, table))
        is_found = match_line(line, local, remote, ret);
    if (table)
        fclose(table);
    return is_found;
}

bool socket_owner_find(int fd, uid_t *ret)
{
    union net_sockaddr ours = {0}, theirs = {0};
    socklen_t our_size = sizeof ours, their_size = sizeof theirs;
    if (getsockname(fd, &ours.any, &our_size) != 0 ||
        getpeername(fd, &theirs.any, &their_size) != 0)
        return false;
    return search(false, &theirs, &ours, ret) || search(true, &theirs, &ours, ret);
}
