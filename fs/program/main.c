/* One table of commands, one program. Called as mount.concordfs it is the helper of mount(8). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/command/cmd.h"
#include "cluster/command/admin/cmd_config.h"
#include "cluster/command/completion.h"
#include "cluster/command/history/commands.h"
#include "fs/hook/overlay.h"
#include "fs/program/cmd_mount.h"
#include "fs/program/handover.h"
#include "cluster/command/web/cmd_web.h"
#include "proto/base/check.h"

static const struct command *const commands[] = {&cmd_mount,       &cmd_umount, &cmd_upgrade, &cmd_sync,
                                                 &cmd_conflicts,   &cmd_web,    HISTORY_COMMANDS,
                                                 &cmd_snapshot,    CLUSTER_COMMANDS, &cmd_config, NULL};

/* Without wants_all, it fits on a screen of 45 lines. */
static int print_help(bool wants_all)
{
    printf("usage: concordfs COMMAND [ARGUMENTS]\n"
           "Replicated filesystem with a snapshot of every revision.\n\n"
           "First steps:\n"
           "  $ mkdir ~/cfg && concordfs mount ~/cfg   # create a cluster of one member\n"
           "  $ echo hello > ~/cfg/note                # every change is a revision\n"
           "  $ concordfs log ~/cfg                    # list the changes\n\n");
    cmd_list(commands, wants_all);
    printf("\n\"concordfs help COMMAND\" describes one%s\n"
           "Manual pages: concordfs(8), concordfs(7), concordfs-sync(8), concordfs-rollout(8).\n",
           wants_all ? " command." : "; \"concordfs help all\" adds keys, locks, users and diagnosis.");
    return cmd_finish("help", CMD_OK);
}

/* The help of a command describes all its actions, so the words after topic do not matter. */
static int print_help_of(char *topic)
{
    if (!topic || topic[0] == '-' || !strcmp(topic, "help") || !strcmp(topic, "version"))
        return print_help(false);
    if (!strcmp(topic, "all"))
        return print_help(true);
    char option[] = "--help";
    return cmd_run(commands, 2, (char *[]){topic, option, NULL});
}

int main(int argc, char **argv)
{
    if (argc > 3 && strcmp(argv[0], OVERLAY_PROGRAM) == 0)
        return overlay_run(argv[1], argv[2], argv + 3);
    handover_note_arguments(argv);
    const char *slash = argc > 0 ? strrchr(argv[0], '/') : NULL;
    const char *name = slash ? slash + 1 : argc > 0 ? argv[0] : "";
    /* Without a line in fstab, a remount looks for the helper of the type in the mount table. */
    if (strcmp(name, "mount.concordfs") == 0 || strcmp(name, "mount.fuse.concordfs") == 0)
        return cmd_execute(&cmd_mount_helper, argc, argv);
    if (argc < 2)
        return print_help(false), CMD_USAGE;
    if (!strcmp(argv[1], "--help") || !strcmp(argv[1], "-h") || !strcmp(argv[1], "help"))
        return print_help_of(argv[2]);
    if (!strcmp(argv[1], "--version") || !strcmp(argv[1], "version")) {
        printf("concordfs %s\n", PACKAGE_VERSION);
        return cmd_finish("version", CMD_OK);
    }
    if (!strcmp(argv[1], COMPLETION_WORD))
        return completion_print(commands, argc - 2, argv + 2);
    return cmd_run(commands, argc - 1, argv + 1);
}
