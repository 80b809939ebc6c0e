/* The options of a mount as the -o text of libfuse. */
#ifndef FS_KERNEL_OPTION_TEXT_H
#define FS_KERNEL_OPTION_TEXT_H

#include "fs/tree/kernel.h"

/* Escapes commas and backslashes in the name. The caller frees the result. */
char *option_text_format(const struct kernel_options *options);

#endif
