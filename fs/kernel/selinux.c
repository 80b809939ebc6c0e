#include "fs/kernel/selinux.h"

#include <sys/xattr.h>
#include <unistd.h>

#include "proto/base/mem.h"

#define LABEL_SIZE_MAX 4096

/* The kernel fills the folder "class" only when a policy is loaded. */
bool selinux_is_enabled(void)
{
    return access("/sys/fs/selinux/class/filesystem", F_OK) == 0;
}

char *selinux_read_label(const char *path)
{
    char label[LABEL_SIZE_MAX + 1] = "";
    ssize_t size = getxattr(path, "security.selinux", label, LABEL_SIZE_MAX);
    return size > 0 ? mem_xstrdup(label) : NULL;
}

/* Commas separate the categories of a label. They need a backslash for libfuse, and quotes for the
 * kernel. */
static void format_option(const char *name, const char *label, struct buf *ret)
{
    if (!label || !label[0])
        return;
    buf_append_format(ret, ",%s=\"", name);
    for (const char *at = label; *at; at++) {
        if (*at == ',')
            buf_append_u8(ret, '\\');
        buf_append_u8(ret, (uint8_t)*at);
    }
    buf_append_u8(ret, '"');
}

void selinux_format_options(const struct selinux_labels *labels, struct buf *ret)
{
    format_option("context", labels->context, ret);
    format_option("fscontext", labels->fscontext, ret);
    format_option("defcontext", labels->defcontext, ret);
    format_option("rootcontext", labels->rootcontext, ret);
}
