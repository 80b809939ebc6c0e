/* Returns free memory of the heap to the system. glibc keeps free memory that lies below a block in
 * use, so without this a process stays as large as in its largest burst. With other C libraries,
 * these calls do nothing; musl returns memory by itself.
 *
 * The measure is the *slack*: resident anonymous memory that no block of malloc uses. Free memory
 * that was returned already is not part of it, so a heap is not trimmed twice for the same bytes.
 *
 * Any thread, but one at a time for each struct heap.
 */
#ifndef PROTO_BASE_HEAP_H
#define PROTO_BASE_HEAP_H

#include <stdbool.h>
#include <stddef.h>

/* Measuring visits each free block, while other threads may wait for memory. So one call is skipped
 * for each so many of them. */
#define HEAP_FREE_BLOCKS_PER_CALL 20000

/* Zeroed at first. */
struct heap {
    size_t slack_min; /* the least since the last trim: stacks, and pages that are partly used */
    size_t calls_to_skip;
};

/* Trims the heap if its slack has grown by more than growth_max, and then returns true. That takes
 * up to a millisecond for each 2 MiB, in which other threads may wait for memory. */
bool heap_trim(struct heap *heap, size_t growth_max);

#endif
