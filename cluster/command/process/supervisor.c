#include "cluster/command/process/supervisor.h"

#include <errno.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "proto/base/log.h"

static bool has_served; /* supervisor_ready was called */

bool supervisor_is_present(void)
{
    const char *value = getenv("CONCORDFS_SUPERVISED");
    return value && strcmp(value, "1") == 0;
}

/* Sends message to the datagram socket at path; a leading "@" means the abstract namespace. */
static bool notify(const char *path, const char *message)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t size = strlen(path);
    if (size >= sizeof(address.sun_path))
        return false;
    memcpy(address.sun_path, path, size + 1);
    if (path[0] == '@')
        address.sun_path[0] = 0;
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    ssize_t sent;
    do
        sent = sendto(fd, message, strlen(message), MSG_NOSIGNAL, (struct sockaddr *)&address,
                      (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size));
    while (sent < 0 && errno == EINTR);
    close(fd);
    return sent >= 0;
}

void supervisor_ready(pid_t main_process)
{
    const char *path = getenv("NOTIFY_SOCKET");
    char message[64];
    has_served = true;
    /* Without --foreground, this is a child of the process that the service manager started. */
    snprintf(message, sizeof(message), "MAINPID=%ld\nREADY=1\n", (long)main_process);
    if (supervisor_is_present() && path && !notify(path, message))
        log_write(LOG_LEVEL_WARNING, false, "cannot notify the service manager at NOTIFY_SOCKET");
}

/* Returns true if another start would fail in the same way. The second group counts only for a
 * daemon that has never served: afterwards, its options and its join have proved to work. */
static bool is_permanent(enum err_code code)
{
    switch (code) {
    case ERR_RETIRED:  /* rolled back, cloned, or replaced by a recovery */
    case ERR_EXISTS:   /* the cluster knows another data folder of this member */
    case ERR_CORRUPT:  /* damaged */
    case ERR_DIVERGED: /* the store differs from that of the other members */
    case ERR_OUTDATED: /* the program is too old for the data */
        return true;
    case ERR_INVALID:   /* wrong options */
    case ERR_NOT_FOUND: /* they name something that does not exist */
    case ERR_DENIED:    /* the cluster rejects the join */
        return !has_served;
    default:
        return false;
    }
}

int supervisor_status(enum err_code code, int status)
{
    return supervisor_is_present() && is_permanent(code) ? SUPERVISOR_PERMANENT : status;
}
