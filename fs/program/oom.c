#include "fs/program/oom.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "fs/tree/proc_mount.h"

#define OOM_NEVER (-1000)
#define OOM_FIRST 1000

/* In the /proc of another PID namespace, the number is that of another process. */
static int open_value(pid_t process, int flags)
{
    char path[48];
    snprintf(path, sizeof(path), "/proc/%d/oom_score_adj", (int)process);
    return process_table_is_ours() ? open(path, flags | O_CLOEXEC) : -1;
}

static int value_of(pid_t process)
{
    char text[16] = "";
    int fd = open_value(process, O_RDONLY);
    if (fd >= 0) {
        (void)!read(fd, text, sizeof(text) - 1);
        close(fd);
    }
    return (int)strtol(text, NULL, 10);
}

void oom_adjust(pid_t process, int value)
{
    int fd = open_value(process, O_WRONLY);
    if (fd < 0)
        return;
    dprintf(fd, "%d", value);
    close(fd);
}

int oom_protect_keeper(pid_t daemon)
{
    oom_adjust(getpid(), OOM_NEVER);
    int own = value_of(getpid());
    if (own == OOM_NEVER)
        return value_of(daemon);
    int value = own < OOM_FIRST ? own + 1 : own;
    oom_adjust(daemon, value);
    return value;
}
