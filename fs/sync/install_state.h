/* What the parts of the installer share. */
#ifndef FS_SYNC_INSTALL_STATE_H
#define FS_SYNC_INSTALL_STATE_H

#include "fs/sync/install_attributes.h"
#include "fs/sync/install_manifest.h"
#include "fs/sync/installer.h"

struct installer {
    struct installer_options options;
    struct file_owner owner; /* of the options */
    struct privileges privileges;
    struct sync_manifest manifest;
    struct target target; /* open during a call */
    /* The set that the manifest is known to describe. NULL: all records have to be compared. */
    struct file_set *installed;
    bool needs_recovery; /* records may be unsettled, or were not inspected */
};

/* Logs the quoted full name of path, followed by text. */
static inline void installer_log(const struct installer *installer, enum log_level level,
                                 const char *path, const char *text)
{
    const struct installer_options *options = &installer->options;
    char *line = mem_xformat("\"%s/%s\" %s", options->directory, path, text);
    if (options->say)
        options->say(options->context, level, line);
    free(line);
}

#endif
