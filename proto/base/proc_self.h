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

#endif
