#include "proto/base/block_pool.h"

#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>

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

size_t block_pool_tick(void)
{
    pthread_mutex_lock(&lock);
    is_ticking = true;
    for (; unused; unused--)
        free(blocks[--count]);
    size_t kept = unused = count;
    pthread_mutex_unlock(&lock);
    return kept * BLOCK_POOL_BLOCK_SIZE;
}
