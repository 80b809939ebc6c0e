/* The mounts that this process sees, from /proc/self/mountinfo. Nothing here accesses a mount. */
#ifndef CLUSTER_CLIENT_MOUNT_TABLE_H
#define CLUSTER_CLIENT_MOUNT_TABLE_H

#include <stdbool.h>
#include <sys/types.h>

struct mount_entry {
    unsigned id, parent_id;
    dev_t device;
    char *mountpoint;
    char *root;   /* what is mounted, as a path in its filesystem: "/" unless it is a bind mount */
    char *prefix; /* of the keys; NULL if the filesystem is not concordfs */
};

struct mount_table {
    struct mount_entry *entries;
    size_t count;
};

/* The table is empty if /proc cannot be read. */
void mount_table_read(struct mount_table *ret);
void mount_table_release(struct mount_table *table);

/* Returns the visible mount that contains path, or NULL. path is absolute and has no symbolic
 * links; it need not exist. */
const struct mount_entry *mount_table_find(const struct mount_table *table, const char *path);
/* Returns true if entry is the root of a concordfs filesystem, and so has the folder .fs. */
bool mount_entry_is_our_root(const struct mount_entry *entry);
/* Returns a mount of device for which mount_entry_is_our_root holds, or NULL. */
const struct mount_entry *mount_table_find_root(const struct mount_table *table, dev_t device);

/* Compares two absolute paths as text. Returns the rest of path, which is empty or begins with
 * '/', or NULL if path is not at or below folder. */
const char *path_below(const char *path, const char *folder);

#endif
