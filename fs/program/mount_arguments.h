/* The command lines of "concordfs mount" and of mount.concordfs, the helper of mount(8). */
#ifndef FS_PROGRAM_MOUNT_ARGUMENTS_H
#define FS_PROGRAM_MOUNT_ARGUMENTS_H

#include "cluster/start/start.h"
#include "fs/program/handover.h"
#include "fs/program/mount_options.h"

struct mount_arguments {
    struct mount_options options;
    struct start_options start; /* with those that -o gives */
    const char *directory;      /* NULL: there is nothing to mount; exit with the status */
    bool foreground;
    bool is_helper;
    struct handover *handover; /* set by the caller */
};

/* Both return an exit status, and have printed an error or the help. The texts of ret are borrowed
 * from argv and ret->options, which the caller releases. */
int mount_arguments_parse(struct mount_arguments *ret, int argc, char **argv);
int mount_arguments_parse_helper(struct mount_arguments *ret, int argc, char **argv);

/* Returns the name of a given option that only a member has, or NULL. */
const char *mount_arguments_member_option(const struct mount_arguments *arguments);

#endif
