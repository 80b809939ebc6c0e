#include "fs/kernel/option_text.h"

#include "fs/kernel/selinux.h"

char *option_text_format(const struct kernel_options *options)
{
    struct buf out = {0};
    buf_append_format(&out, "default_permissions,subtype=concordfs,fsname=");
    for (const char *at = options->fsname; *at; at++) {
        if (*at == ',' || *at == '\\')
            buf_append_u8(&out, '\\');
        buf_append_u8(&out, (uint8_t)*at);
    }
    if (options->allow_other)
        buf_append(&out, BYTES_LITERAL(",allow_other"));
    if (options->read_only)
        buf_append(&out, BYTES_LITERAL(",ro"));
    if (options->no_exec)
        buf_append(&out, BYTES_LITERAL(",noexec"));
    if (options->is_sync)
        buf_append(&out, BYTES_LITERAL(",sync"));
    buf_append_format(&out, ",%s,%s", options->allow_suid ? "suid" : "nosuid",
                      options->allow_dev ? "dev" : "nodev");
    buf_append(&out, BYTES_LITERAL(",noatime"));
    if (options->labels && selinux_is_enabled())
        selinux_format_options(options->labels, &out);
    char *all = bytes_to_text(buf_bytes(&out));
    buf_release(&out);
    return all;
}
