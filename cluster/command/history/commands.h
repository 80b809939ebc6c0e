/* The commands about the history of files. They follow cluster/command/cmd.h. */
#ifndef CLUSTER_COMMAND_HISTORY_COMMANDS_H
#define CLUSTER_COMMAND_HISTORY_COMMANDS_H

int cmd_log(int argc, char **argv);
int cmd_diff(int argc, char **argv);
int cmd_restore(int argc, char **argv);
int cmd_revision(int argc, char **argv);
int cmd_pin(int argc, char **argv);
int cmd_publish(int argc, char **argv);

/* Rows for the program's table, as CLUSTER_COMMANDS. */
#define HISTORY_COMMANDS(X)                                                                        \
    X(CMD_GROUP_HISTORY, "log", cmd_log, "[-p] [PATH]",                                            \
      "list who changed a file or folder, and when")                                               \
    X(CMD_GROUP_HISTORY, "diff", cmd_diff, "A [B] [PATH]", "compare two revisions, times or pins") \
    X(CMD_GROUP_HISTORY, "restore", cmd_restore, "WHEN PATH", "make a file or folder what it was") \
    X(CMD_GROUP_HISTORY, "revision", cmd_revision, "TIME", "print the revision of a time or pin")  \
    X(CMD_GROUP_HISTORY, "pin", cmd_pin, "NAME [WHEN] [PATH]",                                     \
      "keep a state of a folder beyond the history")                                               \
    X(CMD_GROUP_HISTORY, "publish", cmd_publish, "SOURCE DIR",                                     \
      "make a folder equal to a local one, in one revision")

#endif
