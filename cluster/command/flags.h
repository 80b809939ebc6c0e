/* Connection and credential options, shared by all commands that contact a server. They have
 * etcdctl's names. Each can also be set in the environment: CONCORDFS_ENDPOINTS for --endpoints,
 * and so on. An option overrides the environment, and --data overrides CONCORDFS_ENDPOINTS.
 *
 *     static const struct option options[] = {
 *         FLAGS, {"prefix", no_argument, NULL, OPTION_PREFIX}, {0}};
 *     struct flags flags;
 *     flags_init(&flags, "get");
 *     while (.. getopt_long ..)
 *         default: status = flags_take(&flags, option, argv);
 *     if (status == CMD_OK) status = flags_complete(&flags);
 */
#ifndef CLUSTER_COMMAND_FLAGS_H
#define CLUSTER_COMMAND_FLAGS_H

#include <getopt.h>

#include "cluster/client/remote.h"
#include "cluster/command/cmd.h"

struct flags {
    const char *command;
    struct remote_options remote; /* endpoints NULL: a member on this host, over its socket */
    char *user, *password;        /* what remote has of them */
};

enum {
    FLAG_DATA = 0x4000,
    FLAG_ENDPOINTS,
    FLAG_CACERT,
    FLAG_CERT,
    FLAG_KEY,
    FLAG_SKIP,
    FLAG_USER,
    FLAG_PASSWORD,
    FLAG_DIAL,
    FLAG_COMMAND
};

#define FLAGS                                                                                      \
    {"data", required_argument, NULL, FLAG_DATA},                                                  \
        {"endpoints", required_argument, NULL, FLAG_ENDPOINTS},                                    \
        {"cacert", required_argument, NULL, FLAG_CACERT},                                          \
        {"cert", required_argument, NULL, FLAG_CERT}, {"key", required_argument, NULL, FLAG_KEY},  \
        {"insecure-skip-tls-verify", no_argument, NULL, FLAG_SKIP},                                \
        {"user", required_argument, NULL, FLAG_USER},                                              \
        {"password", required_argument, NULL, FLAG_PASSWORD},                                      \
        {"dial-timeout", required_argument, NULL, FLAG_DIAL},                                      \
        {"command-timeout", required_argument, NULL, FLAG_COMMAND},                                \
    {                                                                                              \
        "help", no_argument, NULL, 'h'                                                             \
    }

/* For the command's help. */
#define FLAGS_HELP                                                                                 \
    "  --data DIR          the member: its data folder, or a folder of its mount\n"                \
    "  --endpoints LIST    servers to ask instead: HOST:PORT,...; members or etcd. concordfs(8) "  \
    "has\n"                                                                                        \
    "                      the options for certificates, users and timeouts\n"

void flags_init(struct flags *flags, const char *command);
/* One option of getopt_long. CMD_USAGE with a sentence for one that is not of FLAGS, or has a bad
 * value. */
int flags_take(struct flags *flags, int option, char **argv);
/* After the last: reads the environment, and asks for the password of a user who has none, on the
 * terminal. */
int flags_complete(struct flags *flags);
void flags_release(struct flags *flags);

/* Reads text, the value of the option name, as a time of up to a day; a number without a unit is
 * seconds. Otherwise prints an error and returns CMD_USAGE. */
int flags_take_time(const struct flags *flags, const char *name, const char *text, int *ret_ms);
/* Whether somebody can be asked. */
bool flags_has_terminal(void);
/* Prints "[y/N]" after the caller's question, and reads a line. INVALID: it is not "y" or "yes". */
enum err_code flags_ask_yes(struct err *err) MUST_USE;
/* Asks on the terminal, without echo; prompt NULL: reads one line of standard input. The caller
 * frees it. */
enum err_code flags_ask_password(const char *prompt, char **ret, struct err *err) MUST_USE;

#endif
