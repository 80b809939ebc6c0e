#include "fs/program/request_timeout.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/base/mem.h"

static unsigned long read_seconds(const char *path)
{
    char text[32];
    FILE *file = fopen(path, "re");
    if (!file)
        return 0;
    unsigned long seconds = fgets(text, sizeof(text), file) ? strtoul(text, NULL, 10) : 0;
    (void)fclose(file);
    return seconds;
}

struct request_timeout request_timeout_read(void)
{
    return (struct request_timeout){.default_s =
                                        read_seconds("/proc/sys/fs/fuse/default_request_timeout"),
                                    .max_s = read_seconds("/proc/sys/fs/fuse/max_request_timeout")};
}

/* Returns a message that begins with event, or NULL if there is no limit. The caller frees it. */
static char *describe(struct request_timeout timeout, const char *event)
{
    if (!timeout.default_s && !timeout.max_s)
        return NULL;
    return mem_xformat("%s, as for a lock or in .fs/watch (fs.fuse.default_request_timeout=%lu, "
                       "fs.fuse.max_request_timeout=%lu); set both sysctls to 0, and mount again",
                       event, timeout.default_s, timeout.max_s);
}

void request_timeout_warn(struct request_timeout timeout, const struct daemon *daemon)
{
    char *line =
        describe(timeout, "warning: the kernel will abort the mount if a program waits too long");
    if (line)
        daemon_announce(daemon, line);
    free(line);
}

bool request_timeout_report_abort(struct request_timeout timeout, const struct daemon *daemon)
{
    char *line = describe(
        timeout, "the kernel has aborted the mount, probably because a program waited too long");
    if (!line)
        return false;
    daemon_say(daemon, LOG_LEVEL_ERROR, line);
    free(line);
    return true;
}
