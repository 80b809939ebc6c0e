#include "proto/base/heap.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#ifdef __GLIBC__
#if __GLIBC_PREREQ(2, 33)
#define HAS_MALLINFO2 1
#endif
#endif

#ifdef HAS_MALLINFO2
#include <malloc.h>

/* Returns the resident anonymous bytes of the process, or SIZE_MAX if they are unknown. */
static size_t read_resident(void)
{
    char line[128], *at = line;
    FILE *file = fopen("/proc/self/statm", "re");
    if (!file)
        return SIZE_MAX;
    bool has_line = fgets(line, sizeof line, file) != NULL;
    (void)fclose(file);
    if (!has_line)
        return SIZE_MAX;
    (void)strtoul(at, &at, 10);
    size_t pages = strtoul(at, &at, 10), file_pages = strtoul(at, &at, 10);
    return (pages - file_pages) * (size_t)sysconf(_SC_PAGESIZE);
}

static size_t measure_slack(const struct mallinfo2 *info)
{
    size_t resident = read_resident(), used = info->uordblks + info->hblkhd;
    size_t slack = resident > used ? resident - used : 0;
    return slack < info->fordblks ? slack : info->fordblks;
}

bool heap_trim(struct heap *heap, size_t growth_max)
{
    if (heap->calls_to_skip) {
        heap->calls_to_skip--;
        return false;
    }
    struct mallinfo2 info = mallinfo2();
    size_t slack = measure_slack(&info);
    heap->calls_to_skip = (info.ordblks + info.smblks) / HEAP_FREE_BLOCKS_PER_CALL;
    if (slack < heap->slack_min)
        heap->slack_min = slack;
    if (slack - heap->slack_min <= growth_max)
        return false;
    malloc_trim(0);
    heap->slack_min = measure_slack(&info);
    return true;
}

#else

bool heap_trim(struct heap *heap, size_t growth_max)
{
    (void)heap;
    (void)growth_max;
    return false;
}

#endif
