/* Commands: what the program does when it is called with a word, one file per command (cmd_NAME.c).
 *
 * A command gets argv[0] = its own name ("get"), parses its options with getopt_long, prints answers
 * on stdout and sentences about failures on stderr, and returns an exit status. It never calls exit,
 * never forks after LevelDB was opened, and answers --help (on stdout, with examples, status 0).
 *
 * The program's table (fs/program/main.c) is made of rows of struct command; those of this folder come from
 * CLUSTER_COMMANDS.
 */
#ifndef CLUSTER_CMD_H
#define CLUSTER_CMD_H

#include "proto/base/bytes.h"
#include "proto/base/err.h"

/* The exit statuses, the same for every command; in the manual. */
enum cmd_exit {
    CMD_OK = 0,
    CMD_FAILED = 1,         /* what was asked for did not happen, or may not have; stderr says which */
    CMD_USAGE = 2,          /* unknown option, missing or bad argument; nothing was tried */
    CMD_NOT_FOUND = 3,      /* no key, no name, no entry, no member matches */
    CMD_REMOVED = 4,        /* mount, serve: it was removed from its cluster, and need not be started again */
};

/* The sections of "concordfs --help", in the order in which they are printed. */
enum cmd_group {
    CMD_GROUP_FILESYSTEM,
    CMD_GROUP_HISTORY,
    CMD_GROUP_MEMBERS,
    CMD_GROUP_KEYS,
    CMD_GROUP_COORDINATION,
    CMD_GROUP_ACCESS,
    CMD_GROUP_RECOVERY,
    CMD_GROUP_MONITORING,
    CMD_GROUP_COUNT
};

struct command {
    enum cmd_group group;
    const char *name;       /* "get" */
    const char *arguments;  /* "KEY [END]", for the one-line help */
    const char *help;       /* "print keys and their values" */
    int (*run)(int argc, char **argv);
};

int cmd_get(int argc, char **argv);
int cmd_put(int argc, char **argv);
int cmd_del(int argc, char **argv);
int cmd_ls(int argc, char **argv);
int cmd_compact(int argc, char **argv);
int cmd_status(int argc, char **argv);
int cmd_health(int argc, char **argv);
int cmd_stop(int argc, char **argv);
int cmd_member(int argc, char **argv);
int cmd_host(int argc, char **argv);
int cmd_rebuild(int argc, char **argv);
int cmd_recover(int argc, char **argv);
int cmd_rejoin(int argc, char **argv);
int cmd_snapshot(int argc, char **argv);
int cmd_import(int argc, char **argv);
int cmd_serve(int argc, char **argv);
int cmd_wal(int argc, char **argv);
int cmd_bench(int argc, char **argv);
int cmd_txn(int argc, char **argv);
int cmd_watch(int argc, char **argv);
int cmd_lock(int argc, char **argv);
int cmd_elect(int argc, char **argv);
int cmd_lease(int argc, char **argv);
int cmd_alarm(int argc, char **argv);
int cmd_auth(int argc, char **argv);
int cmd_user(int argc, char **argv);
int cmd_role(int argc, char **argv);
int cmd_wait(int argc, char **argv);

/* Rows for the program's table: X(group, name, function, arguments, help). */
#define CLUSTER_COMMANDS(X)                                                                        \
    X(CMD_GROUP_MEMBERS, "serve", cmd_serve, "[-f] [OPTION..]", "run a member without a mount")    \
    X(CMD_GROUP_MEMBERS, "stop", cmd_stop, "[DIR]", "stop a member")                               \
    X(CMD_GROUP_MEMBERS, "member", cmd_member, "list|invite|remove|..",                            \
      "list, invite or change the members of the cluster")                                         \
    X(CMD_GROUP_MEMBERS, "host", cmd_host, "invite|list|revoke|..",                                \
      "invite, list or revoke client mounts")                                                      \
    X(CMD_GROUP_MEMBERS, "wait", cmd_wait, "[OPTION..] [REVISION]",                                \
      "wait until the hosts have applied a change")                                                \
    X(CMD_GROUP_MONITORING, "status", cmd_status, "[DIR]",                                         \
      "print the state of a member: leader, revision, quota")                                      \
    X(CMD_GROUP_MONITORING, "health", cmd_health, "[DIR]", "check that a member serves requests")  \
    X(CMD_GROUP_MONITORING, "alarm", cmd_alarm, "list|disarm",                                     \
      "list or clear the alarms that block writes")                                                \
    X(CMD_GROUP_MONITORING, "wal", cmd_wal, "dump [DIR]", "print the records of a member's log")   \
    X(CMD_GROUP_MONITORING, "bench", cmd_bench, "put|get|range|txn|..",                            \
      "measure a server of the etcd API")                                                          \
    X(CMD_GROUP_KEYS, "get", cmd_get, "KEY [END]", "print keys and their values")                  \
    X(CMD_GROUP_KEYS, "put", cmd_put, "KEY [VALUE]",                                               \
      "store a value, or the data from standard input")                                            \
    X(CMD_GROUP_KEYS, "del", cmd_del, "KEY [END]", "delete keys")                                  \
    X(CMD_GROUP_KEYS, "ls", cmd_ls, "[KEY]", "list keys like a directory")                         \
    X(CMD_GROUP_KEYS, "txn", cmd_txn, "< TXN",                                                     \
      "run several operations atomically, if conditions hold")                                     \
    X(CMD_GROUP_KEYS, "watch", cmd_watch, "KEY [END] [-- COMMAND..]",                              \
      "print changes, or run a command for each")                                                  \
    X(CMD_GROUP_KEYS, "compact", cmd_compact, "[--scrub] REVISION",                                \
      "delete older history, or erase it from the disks")                                          \
    X(CMD_GROUP_COORDINATION, "lock", cmd_lock, "NAME [-- COMMAND..]",                             \
      "run a command under a cluster-wide lock")                                                   \
    X(CMD_GROUP_COORDINATION, "elect", cmd_elect, "NAME VALUE",                                    \
      "campaign in an election, or observe one")                                                   \
    X(CMD_GROUP_COORDINATION, "lease", cmd_lease, "grant|revoke|list|..",                          \
      "manage leases, which delete their keys on expiry")                                          \
    X(CMD_GROUP_ACCESS, "auth", cmd_auth, "enable|disable|status",                                 \
      "require etcd clients to authenticate")                                                      \
    X(CMD_GROUP_ACCESS, "user", cmd_user, "add|delete|list|..", "manage users")                    \
    X(CMD_GROUP_ACCESS, "role", cmd_role, "add|delete|list|..",                                    \
      "manage roles and their permissions")                                                        \
    X(CMD_GROUP_RECOVERY, "snapshot", cmd_snapshot, "save|status|restore FILE",                    \
      "save, check or restore a backup")                                                           \
    X(CMD_GROUP_RECOVERY, "import", cmd_import, "OPTION..",                                        \
      "make a new cluster from a running etcd")                                                    \
    X(CMD_GROUP_RECOVERY, "rebuild", cmd_rebuild, "[--keep] [--data DIR]",                         \
      "replace a stopped member's store with the leader's")                                        \
    X(CMD_GROUP_RECOVERY, "rejoin", cmd_rejoin, "[--data DIR] [FILE]",                             \
      "set a member's data aside, and join as a new member")                                       \
    X(CMD_GROUP_RECOVERY, "recover", cmd_recover, "[--yes] [--data DIR]",                          \
      "continue with one member when the majority is lost")

/* ---- what the commands share (cmd.c) ---- */

/* Prints "concordfs COMMAND: TEXT" on stderr, and returns CMD_FAILED, or CMD_NOT_FOUND for NOT_FOUND.
 * For a code of kind UNKNOWN the line says that it may have happened. */
int cmd_fail(const char *command, enum err_code code, const struct err *err);
/* The same for a command that changes nothing, so nothing can have happened. */
int cmd_fail_reading(const char *command, enum err_code code, const struct err *err);
/* Prints "concordfs COMMAND: TEXT" and where help is; returns CMD_USAGE. */
int cmd_usage(const char *command, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* For getopt_long's '?' and ':' (the option string begins with ':', so that getopt itself is silent). */
int cmd_bad_option(const char *command, int option, char **argv);
/* KEY and END, or KEY and one option that stands for an END, as a range; get and del have them.
 * ret_key borrows from the words. CMD_USAGE with a sentence when they do not go together. */
struct cmd_keys {
    bool is_prefix, is_from_key;
};
int cmd_parse_keys(const char *command, struct cmd_keys keys, int count, char **words,
                   struct bytes *ret_key, struct buf *ret_end);
/* A whole decimal number in [minimum, maximum], without sign, blanks or anything after it. */
enum err_code cmd_parse_number(const char *text, long long minimum, long long maximum,
                               long long *ret_number) MUST_USE;
/* A lease in hexadecimal. CMD_USAGE with a sentence if it is none. */
int cmd_parse_lease(const char *command, const char *text, int64_t *ret);
/* Flushes stdout. CMD_FAILED with a line on stderr when something printed was lost, else status. */
int cmd_finish(const char *command, int status);

/* Runs the row called argv[0] of a table that ends with a row without a name. An unknown word is
 * CMD_USAGE. */
int cmd_run(const struct command *table, int argc, char **argv);
/* Prints one line for each row, under the title of its group. Groups without rows are skipped. */
void cmd_list(const struct command *table);

#endif
