/* What /proc says about this process. A chroot or a rescue shell may have no /proc. Any thread. */
#ifndef PROTO_BASE_PROC_SELF_H
#define PROTO_BASE_PROC_SELF_H

#include <stdbool.h>
#include <stddef.h>

/* Returns true if paths below /proc/self can be used. */
bool proc_self_exists(void);

/* In bytes. */
struct proc_self_memory {
    size_t mapped;
    size_t resident;
    size_t anonymous; /* the part of resident that no file backs */
};

/* Returns false if the figures cannot be read. */
bool proc_self_read_memory(struct proc_self_memory *ret);
/* Asks the kernel to reclaim each mapped file whose name contains name_part, and of which at least
 * size_min is resident. Its pages are read again when they are needed. */
void proc_self_page_out(const char *name_part, size_t size_min);

#endif
