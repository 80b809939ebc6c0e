#include "proto/base/proc_self.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "proto/base/limits.h"

#ifndef MADV_PAGEOUT
#define MADV_PAGEOUT 21 /* Linux 5.4 */
#endif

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
    /* The line begins with three counts of pages: mapped, resident, and resident in files. */
    size_t page_size = (size_t)sysconf(_SC_PAGESIZE);
    ret->mapped = strtoul(at, &at, 10) * page_size;
    ret->resident = strtoul(at, &at, 10) * page_size;
    ret->anonymous = ret->resident - strtoul(at, &at, 10) * page_size;
    return true;
}

/* In smaps, each mapping has a line "START-END ... PATH", and later one with "Rss:". Unlike
 * MADV_DONTNEED, MADV_PAGEOUT destroys nothing if another thread has reused the addresses. */
void proc_self_page_out(const char *name_part, size_t size_min)
{
    static const char resident[] = "Rss:";
    unsigned long start = 0, size = 0; /* of the present mapping, if its name matches */
    char *line = NULL, *rest;
    size_t capacity = 0;
    FILE *file = fopen("/proc/self/smaps", "re");
    if (!file)
        return;
    while (getline(&line, &capacity, file) > 0) {
        unsigned long address = strtoul(line, &rest, 16);
        if (*rest == '-') {
            const char *name = strrchr(rest, '/');
            start = address;
            size = name && strstr(name, name_part) ? strtoul(rest + 1, NULL, 16) - start : 0;
        } else if (size && strncmp(line, resident, strlen(resident)) == 0 &&
                   strtoul(line + strlen(resident), NULL, 10) * KIB >= size_min) {
            syscall(SYS_madvise, start, size, MADV_PAGEOUT);
        }
    }
    free(line);
    (void)fclose(file);
}
