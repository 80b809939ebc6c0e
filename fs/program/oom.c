#include "fs/program/oom.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/proc.h"

#define OOM_NEVER (-1000)
#define OOM_FIRST 1000

static int value_of(pid_t process)
{
    char text[16];
    (void)proc_read(process, "oom_score_adj", text, sizeof(text));
    return (int)strtol(text, NULL, 10);
}

void oom_adjust(pid_t process, int value)
{
    int fd;
    if (proc_open(process, "oom_score_adj", O_WRONLY, &fd) != PROC_YES)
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
