/* Reduces the resident memory of a daemon that has become idle. Any thread. */
#ifndef FS_PROGRAM_FOOTPRINT_H
#define FS_PROGRAM_FOOTPRINT_H

/* Returns free heap memory to the system. */
void footprint_trim_heap(void);
/* Unmaps the read-only pages of the program and its libraries, most of which only the start has
 * needed. They stay in the page cache until it needs the space, and are mapped again on use. */
void footprint_unmap_code(void);

#endif
