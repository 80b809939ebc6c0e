/* A command that becomes a daemon: mount and serve. In the background the parent waits on a pipe until the
 * child serves, so that its exit status tells; what the child says then goes to DATA/log.
 *
 * The fork comes before anything of a member is opened, because LevelDB's thread would stay behind.
 */
#ifndef CLUSTER_DAEMON_H
#define CLUSTER_DAEMON_H

#include <stdbool.h>

#include "cluster/command/cmd.h"
#include "cluster/start/start.h"
#include "proto/base/log.h"

struct daemon {
    const char *command;        /* "mount" */
    struct anchor *data;        /* the data folder, from daemon_try_folder; the caller closes it */
    struct bytes joined;        /* the text that --join names, if the command has read it already */
    bool foreground;
    bool is_successor;          /* it has the process, or the parent, of an earlier daemon, and so needs no fork */
    bool keeps_group;           /* until it serves: an automounter lets only its own process group reach the mount point */
    int ready_fd;               /* the parent waits on its other end; -1: nobody does */
};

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

/* ---- what their command lines share ---- */

/* Takes --name, --listen, --advertise, --cluster, --join, --learner, --peer, and the others of DAEMON_LONG_OPTIONS.
 * False: another option. */
enum daemon_option {
    DAEMON_NAME = 300,
    DAEMON_LISTEN,
    DAEMON_ADVERTISE,
    DAEMON_CLUSTER,
    DAEMON_JOIN,
    DAEMON_LEARNER,
    DAEMON_PEER,
    DAEMON_LISTEN_CLIENT,
    DAEMON_ADVERTISE_CLIENT,
    DAEMON_LISTEN_METRICS,
    DAEMON_LISTEN_HOSTS,
    DAEMON_ADVERTISE_HOSTS,
    DAEMON_PROGRESS,
    DAEMON_CERTIFICATE,
    DAEMON_KEY,
    DAEMON_CLIENT_AUTHORITY,
    DAEMON_PEER_CERTIFICATE,
    DAEMON_PEER_KEY,
    DAEMON_PEER_AUTHORITY,
    DAEMON_TOKEN,
    DAEMON_PASSWORD_COST,
    DAEMON_TOKEN_TTL
};
bool daemon_take_option(int option, const char *value, struct start_options *ret);
/* For tables of getopt_long. */
#define DAEMON_LONG_OPTIONS                                                                        \
    {"name", required_argument, NULL, DAEMON_NAME},                                                \
    {"listen", required_argument, NULL, DAEMON_LISTEN},                                            \
    {"advertise", required_argument, NULL, DAEMON_ADVERTISE},                                      \
    {"cluster", required_argument, NULL, DAEMON_CLUSTER},                                          \
    {"join", required_argument, NULL, DAEMON_JOIN}, {"learner", no_argument, NULL, DAEMON_LEARNER},    \
    {"peer", required_argument, NULL, DAEMON_PEER},                                                \
    {"listen-client", required_argument, NULL, DAEMON_LISTEN_CLIENT},                              \
    {"advertise-client", required_argument, NULL, DAEMON_ADVERTISE_CLIENT},                        \
    {"listen-metrics", required_argument, NULL, DAEMON_LISTEN_METRICS},                            \
    {"listen-hosts", required_argument, NULL, DAEMON_LISTEN_HOSTS},                                \
    {"advertise-hosts", required_argument, NULL, DAEMON_ADVERTISE_HOSTS},                          \
    {"watch-progress", required_argument, NULL, DAEMON_PROGRESS},                                  \
    {"cert", required_argument, NULL, DAEMON_CERTIFICATE}, {"key", required_argument, NULL, DAEMON_KEY},   \
    {"client-ca", required_argument, NULL, DAEMON_CLIENT_AUTHORITY},                             \
    {"peer-cert", required_argument, NULL, DAEMON_PEER_CERTIFICATE},                               \
    {"peer-key", required_argument, NULL, DAEMON_PEER_KEY},                                        \
    {"peer-ca", required_argument, NULL, DAEMON_PEER_AUTHORITY},                                   \
    {"auth-token", required_argument, NULL, DAEMON_TOKEN},                                         \
    {"bcrypt-cost", required_argument, NULL, DAEMON_PASSWORD_COST},                                \
    {"auth-token-ttl", required_argument, NULL, DAEMON_TOKEN_TTL}
#define DAEMON_OPTIONS_HELP                                                                        \
    "      --name NAME        name of the member; default: the host name\n"                        \
    "      --listen H:P       accept connections from other members on this address\n"             \
    "      --advertise H:P    address that the other members connect to; default: --listen\n"      \
    "      --cluster LIST     create a cluster of these members: NAME=H:P,...\n"                   \
    "      --join FILE        join a cluster with an invitation (concordfs member invite);\n"      \
    "                         -: read it from standard input\n"                                    \
    "      --join H:P         join the cluster of the member at this address without one\n"        \
    "      --learner          with --join: stay a learner, which does not vote\n"                  \
    "      --listen-hosts H:P,...   feed client mounts (concordfs host) there; none: no longer\n"  \
    "      --advertise-hosts H:P,... addresses that invitations give them\n"                       \
    "      --listen-client H:P,...  serve clients of etcd on these addresses; none: no longer\n"   \
    "      --advertise-client URL   address that the member list gives clients\n"                  \
    "      --listen-metrics H:P,... serve only health and metrics there, without TLS\n"            \
    "      --watch-progress TIME    interval of progress notifications; default: 10m\n"            \
    "      --cert F --key F   encrypt their connections with this certificate and key\n"           \
    "      --client-ca F      accept only clients with a certificate of this authority\n"          \
    "      --peer-cert F --peer-key F --peer-ca F  show other members this certificate, and accept\n" \
    "                         only members with a certificate of this authority\n"                 \
    "      --auth-token KIND  what clients get for their password: simple, or jwt,...\n"          \
    "      --auth-token-ttl S seconds that a simple token lives unused; default: 300\n"          \
    "      --bcrypt-cost N    what it costs to hash a password, 4 to 31; default: 10\n"          \
    "  These options are stored in the data folder at the first start; later starts do not need them.\n" \
    "      --peer LIST        also look for these members there, in this run: NAME=H:P,...\n"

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
/* The exit status of a member that ended so. */
int daemon_exit(enum err_code code);

#endif
