/* The SELinux labels of a mount. Without one, all its files have the type fusefs_t, which confined
 * services may not read. */
#ifndef FS_KERNEL_SELINUX_H
#define FS_KERNEL_SELINUX_H

#include "proto/base/bytes.h"

/* The mount options of these names, without quotes. NULL or empty: none. */
struct selinux_labels {
    const char *context, *fscontext, *defcontext, *rootcontext;
};

/* Returns true if a policy is loaded, whether or not it is enforced. */
bool selinux_is_enabled(void);
/* Returns the label of path, which the caller frees, or NULL if it cannot be read. */
char *selinux_read_label(const char *path);
/* Appends a comma and an option for each label, in the syntax of libfuse. */
void selinux_format_options(const struct selinux_labels *labels, struct buf *ret);

#endif
