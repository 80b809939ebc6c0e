/* The members that this host is configured to start, whether or not they run or have data yet:
 *
 *   /etc/concordfs/NAME.conf   read by the units concordfs@, concordfs-mount@ and concordfs-sync@
 *   /etc/fstab                 lines of the type concordfs or fuse.concordfs
 *
 * Client mounts are listed too. Only these files and root's default folders of client mounts are
 * accessed, so a late disk or a dead mount does not block the caller. Any thread.
 */
#ifndef CLUSTER_CONFIGURED_H
#define CLUSTER_CONFIGURED_H

#include <stdbool.h>
#include <stddef.h>

/* Paths are as configured, without trailing slashes; symbolic links are not resolved. */
struct configured_member {
    char *name;       /* NAME of the conf file; for a line of fstab, its mount point */
    char *source;     /* path of the file that configures the member */
    char *data;       /* data folder */
    char *mountpoint; /* NULL: none */
    char *flags;      /* those of ro, noexec and sync that its line of fstab has; NULL: none */
    char *options;    /* all options of that line; NULL: it has a conf file */
    bool has_peers;   /* its options have --cluster or --join */
    bool is_sync;     /* mountpoint is the DIRECTORY of a sync client */
};

struct configured {
    struct configured_member *members; /* conf files by name, then fstab in its order */
    size_t count;
};

/* Lists the members of this host in ret. Skips what is missing or unreadable, except that an
 * unreadable conf file still counts as a member with the default data folder. */
void configured_read(struct configured *ret);
/* Does the same with the conf files in folder and the table fstab. */
void configured_read_from(const char *folder, const char *fstab, struct configured *ret);
/* Returns the command that starts the member with its options. The caller frees it. */
char *configured_start_command(const struct configured_member *member);
void configured_release(struct configured *configured);

#endif
