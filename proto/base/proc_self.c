#include "proto/base/proc_self.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

bool proc_self_exists(void)
{
    return access("/proc/self/fd", F_OK) == 0;
}

bool proc_self_read_memory(struct proc_self_memory *ret)
{
    char line[128], *at = line;
    FILE *file = fopen("/proc/self/statm", "re");
    if (!file)
        return false;
    bool has_line = fgets(line, sizeof line, file) != NULL;
    (void)fclose(file);
    if (!has_line)
        return false;
    size_t page_size = (size_t)sysconf(_SC_PAGESIZE);
    ret->mapped = strtoul(at, &at, 10) * page_size;
    ret->resident = strtoul(at, &at, 10) * page_size;
    ret->anonymous = ret->resident - strtoul(at, &at, 10) * page_size;
    return true;
}
