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
    struct installer_undos undos;
    struct installer_privacy privacy;
    struct buf unreviewed; /* the paths that await installer_review */
    struct buf kept_seeds; /* for installer_take_kept_seeds */
    struct buf edits;      /* for installer_take_edits */
    struct scope spared;   /* by installer_spare */
    /* The stray files that were removed or logged since the set last changed (install_strays.h). */
    struct hash_table met_strays;
    /* The size of the copies of stray files: now, and at the last warning (install_copies.h). */
    uint64_t deleted_size, logged_deleted_size;
};

/* For lists of paths, each with a NUL. An iteration begins and ends with NULL. */
static inline void installer_append_path(struct buf *paths, const char *path)
{
    buf_append(paths, bytes_of(path, strlen(path) + 1));
}

static inline const char *installer_next_path(const struct buf *paths, const char *previous)
{
    const char *first = (const char *)paths->data;
    size_t offset = previous ? (size_t)(previous - first) + strlen(previous) + 1 : 0;
    return offset < paths->size ? first + offset : NULL;
}

/* Logs the quoted full name of path, followed by text. */
static inline void installer_log(const struct installer *installer, enum log_level level,
                                 const char *path, const char *text)
{
    const struct installer_options *options = &installer->options;
    char *line = mem_xformat("\"%s/%s\" %s", target_name_prefix(options->directory), path, text);
    if (options->say)
        options->say(options->context, level, line);
    free(line);
}

#endif
