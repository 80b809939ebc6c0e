/* A command that becomes a daemon: mount and serve. In the background the parent waits on a pipe until the
 * child serves, so that its exit status tells; what the child says then goes to DATA/log.
 *
 * The fork comes before anything of a member is opened, because LevelDB's thread would stay behind.
 */
#ifndef CLUSTER_DAEMON_H
#define CLUSTER_DAEMON_H

#include <stdbool.h>

#include "cluster/command/options.h"
#include "cluster/start/start.h"
#include "proto/base/log.h"

struct daemon {
    const char *command;        /* "mount" */
    struct anchor *data;        /* the data folder, from daemon_try_folder; the caller closes it */
    struct bytes joined;        /* the text that --join names, if the command has read it already */
    bool foreground;
    bool is_successor;          /* it has the process, or the parent, of an earlier daemon, and so needs no fork */
    bool keeps_group;           /* until it serves: an automounter lets only its own process group reach the mount point */
    bool has_log_file;          /* standard error is DATA/log; set by daemon_run */
    int ready_fd;               /* the parent waits on its other end; -1: nobody does */
};

/* Opens /dev/null for each closed standard stream, so that no other file gets a number that daemon_run replaces. */
void daemon_fill_standard_streams(void);
/* Calls run(context) here, or in a child in the background. Returns the exit status: run's, or what the
 * child told. After daemon_try_folder. */
int daemon_run(struct daemon *daemon, int (*run)(void *context), void *context);

/* A line for the operator: on standard error, or with the time in DATA/log. */
void daemon_say(const struct daemon *daemon, enum log_level level, const char *line);
/* Logs a line, and also prints it on standard error of the command that waits. */
void daemon_announce(const struct daemon *daemon, const char *line);
/* How far it is: on the terminal of whoever waits. */
void daemon_progress(const struct daemon *daemon, const char *line);
/* It serves (CMD_OK; a sentence is a warning), or ends with that status and sentence: the parent goes. Once; later calls are passed
 * over. */
void daemon_tell(struct daemon *daemon, int status, const char *sentence);
/* For a process that has forked the daemon: leaves telling to that, and releases the working
 * directory. */
void daemon_leave_to_child(struct daemon *daemon);
/* The exit status of a member that ended so. */
int daemon_exit(enum err_code code);

/* ---- daemon_options.c ---- */

/* The options of a member, which store into a struct start_options. */
extern const struct option_row daemon_option_rows[];
#define DAEMON_OPTIONS(type, field) {OPTION_GROUP(type, field, struct start_options, daemon_option_rows)}

/* ---- daemon_folder.c ---- */

/* The folder exists and is free, and the options fit it: refused while the user listens. An invitation that --join names is
 * read, if the folder is nobody's yet. Sets daemon->data, so that the daemon uses the folder that was checked. Refuses
 * what founding.h lists; mountpoint may be NULL. */
enum err_code daemon_try_folder(struct daemon *daemon, const char *data_path, const char *mountpoint,
                                struct start_options *options, struct err *err) MUST_USE;
/* Checks that the running member of the open folder could start again: its identity, its stored
 * options, and the files that they name. Changes nothing. */
enum err_code daemon_try_running(int folder_fd, const char *name, struct err *err) MUST_USE;
/* Chooses the data folder: named, or the default one if that is NULL. *ret_path is absolute, in memory that the caller
 * frees. INVALID: it is empty (an unset variable of a script, which would mean the working directory), or there is no
 * default. */
enum err_code daemon_choose_folder(const char *named, char **ret_path, struct err *err) MUST_USE;

#endif
