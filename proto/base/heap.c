#include "proto/base/heap.h"

#include <stdlib.h>

#ifdef __GLIBC__
#if __GLIBC_PREREQ(2, 33)
#define HAS_MALLINFO2 1
#endif
#endif

#ifdef HAS_MALLINFO2
#include <malloc.h>

#include "proto/base/proc_self.h"

/* Returns the resident anonymous memory beyond the blocks in use (uordblks, and hblkhd for mapped
 * ones), but at most the free bytes of the heap (fordblks), because no more can be trimmed. */
static size_t measure_slack(const struct mallinfo2 *info)
{
    struct proc_self_memory memory;
    if (!proc_self_read_memory(&memory))
        return info->fordblks;
    size_t used = info->uordblks + info->hblkhd;
    size_t slack = memory.anonymous > used ? memory.anonymous - used : 0;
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
