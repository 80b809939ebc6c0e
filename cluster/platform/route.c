#include "cluster/platform/route.h"

#include <errno.h>
#include <unistd.h>

#include <linux/in6.h> /* after netinet/in.h, whose definitions it respects */

int route_find_source(const union net_sockaddr *target, int type, union net_sockaddr *ret)
{
    const int stable = IPV6_PREFER_SRC_PUBLIC; /* a temporary address would expire within days */
    socklen_t size = sizeof *ret;
    int fd = socket(target->any.sa_family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return errno;
    if (target->any.sa_family == AF_INET6)
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_ADDR_PREFERENCES, &stable, sizeof stable);
    bool is_found = connect(fd, &target->any, net_sockaddr_size(target)) == 0 &&
                    getsockname(fd, &ret->any, &size) == 0;
    int error = is_found ? 0 : errno;
    close(fd);
    return error;
}
