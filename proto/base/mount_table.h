/* Reads the kernel's mount table, /proc/PID/mountinfo (proc(5)).
 *
 * No function accesses a mount point, not even with stat: that would block on a frozen FUSE mount,
 * and in a daemon on its own mount. Paths are compared as text.
 *
 * Invariants
 *   - A table is a copy, in the kernel's order. It includes mounts that others cover.
 *   - Paths are unescaped and may have any length. Malformed lines are skipped.
 */
#ifndef PROTO_BASE_MOUNT_TABLE_H
#define PROTO_BASE_MOUNT_TABLE_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

/* The source of a mount is one of these, followed by its prefix. */
#define MOUNT_SOURCE "concordfs:"
#define MOUNT_SOURCE_BACKUP "concordfs-backup:"

struct mount_entry {
    unsigned id, parent_id;
    dev_t device;
    char *mountpoint;
    char *root;   /* what is mounted, as a path in its filesystem: "/" unless it is a bind mount */
    char *prefix; /* of the keys; NULL if the filesystem is not concordfs */
    bool has_our_type; /* "fuse.concordfs"; the type "fuse" may have a prefix too */
    bool is_backup;    /* of "snapshot mount" */
};

struct mount_table {
    struct mount_entry *entries;
    size_t count;
};

/* Opens the table that thread sees; 0 is this process. Returns NULL if /proc cannot be read.
 * poll(2) reports POLLPRI on the file once after each change. The caller closes it. */
FILE *mount_table_open(pid_t thread);
/* Reads file to its end and closes it. Returns false, with an empty table, if file is NULL. */
bool mount_table_take_file(FILE *file, struct mount_table *ret);
/* Reads the table of this process. Returns false, with an empty table, if /proc cannot be read. */
bool mount_table_read(struct mount_table *ret);
void mount_table_release(struct mount_table *table);

/* Returns the visible mount that contains path, or NULL. path is absolute and has no symbolic
 * links; it need not exist. */
const struct mount_entry *mount_table_find(const struct mount_table *table, const char *path);
const struct mount_entry *mount_table_find_id(const struct mount_table *table, uint64_t id);
/* Returns true if entry is another concordfs filesystem, and its mount point leads to device. */
bool mount_table_is_replaced(const struct mount_table *table, const struct mount_entry *entry,
                             dev_t device);
/* Returns true if entry is the root of a concordfs filesystem, and so has the folder .fs. */
bool mount_entry_is_our_root(const struct mount_entry *entry);
/* Returns a mount of device for which mount_entry_is_our_root holds, or NULL. */
const struct mount_entry *mount_table_find_root(const struct mount_table *table, dev_t device);

/* Compares two absolute paths as text. Returns the rest of path, which is empty or begins with
 * '/', or NULL if path is not at or below folder. */
const char *path_below(const char *path, const char *folder);

#endif
