/* The files of the folder "page", which the build embeds. */
#ifndef CLUSTER_COMMAND_WEB_PAGE_FILES_H
#define CLUSTER_COMMAND_WEB_PAGE_FILES_H

#include <stddef.h>
#include <stdint.h>

struct page_file {
    const char *name; /* NULL: the end */
    size_t size;
    const uint8_t *data;
};

extern const struct page_file page_files[];

#endif
