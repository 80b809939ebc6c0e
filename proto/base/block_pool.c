#include "proto/base/block_pool.h"

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "proto/base/mem.h"

#define BLOCKS_MAX (BLOCK_POOL_BYTES_MAX / BLOCK_POOL_BLOCK_SIZE)

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static void *blocks[BLOCKS_MAX];
static size_t count;
static size_t unused; /* the lowest count since the last tick */
static bool is_ticking;

void *block_pool_take(void)
{
    pthread_mutex_lock(&lock);
    void *block = count ? blocks[--count] : NULL;
    if (count < unused)
        unused = count;
    pthread_mutex_unlock(&lock);
    return block ? block : mem_xalloc(BLOCK_POOL_BLOCK_SIZE);
}

void block_pool_give(void *block)
{
    pthread_mutex_lock(&lock);
    bool is_kept = is_ticking && count < BLOCKS_MAX;
    if (is_kept)
        blocks[count++] = block;
    pthread_mutex_unlock(&lock);
    if (!is_kept)
        free(block);
}

/* Frees block and returns its whole pages to the system. malloc would keep them in the heap of the
 * thread that took the block, where other threads cannot use them. */
static void discard(uint8_t *block)
{
    size_t page_size = (size_t)sysconf(_SC_PAGESIZE), size = (size_t)BLOCK_POOL_BLOCK_SIZE;
    /* Only pages that lie wholly within the block are dropped; malloc uses the bytes around it. */
    size_t head = page_size - (uintptr_t)block % page_size;
    if (head < size)
        (void)madvise(block + head, (size - head) / page_size * page_size, MADV_DONTNEED);
    free(block);
}

size_t block_pool_tick(void)
{
    pthread_mutex_lock(&lock);
    is_ticking = true;
    for (; unused; unused--)
        discard(blocks[--count]);
    size_t kept = unused = count;
    pthread_mutex_unlock(&lock);
    return kept * BLOCK_POOL_BLOCK_SIZE;
}
