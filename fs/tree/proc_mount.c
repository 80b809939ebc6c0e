#include "fs/tree/proc_mount.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool is_ours;

/* Returns true if line lists our PID and no other. */
static bool has_only_own_pid(const char *line)
{
    char *end;
    return strtol(strchr(line, ':') + 1, &end, 10) == getpid() && *end == '\n';
}

/* NSpid lists one PID for each namespace from that of /proc down to ours. Pid, which precedes it,
 * can match by chance, but a kernel without PID namespaces has nothing else. */
static void check_table(void)
{
    FILE *status = fopen("/proc/self/status", "re");
    if (!status)
        return;
    char *line = NULL;
    size_t capacity = 0;
    while (getline(&line, &capacity, status) > 0)
        if (strncmp(line, "Pid:", 4) == 0 || strncmp(line, "NSpid:", 6) == 0)
            is_ours = has_only_own_pid(line);
    free(line);
    fclose(status);
}

bool process_table_is_ours(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, check_table);
    return is_ours;
}
