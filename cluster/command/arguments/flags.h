/* Connection and credential options, shared by all commands that contact a server. They have
 * etcdctl's names. Each can also be set in the environment: CONCORDFS_ENDPOINTS for --endpoints,
 * and so on. An option overrides the environment, and --data overrides CONCORDFS_ENDPOINTS.
 *
 *     static const struct option_row options[] = {FLAGS(struct get, flags), {0}};
 *     int status = flags_complete(&get->flags, line);
 */
#ifndef CLUSTER_COMMAND_FLAGS_H
#define CLUSTER_COMMAND_FLAGS_H

#include "cluster/client/remote.h"
#include "cluster/command/options.h"

struct flags {
    const char *command;          /* set by flags_complete */
    struct remote_options remote; /* endpoints NULL: a member on this host, over its socket */
    const char *login;            /* NAME or NAME:PASSWORD */
};

/* --endpoints, and the options for certificates, users and timeouts. */
extern const struct option_row flags_remote_rows[];

#define FLAGS_REMOTE(type, field) OPTION_GROUP(type, field, struct flags, flags_remote_rows)
/* All rows. */
#define FLAGS(type, field)                                                                         \
    {.group = option_data_rows,                                                                    \
     .offset = offsetof(type, field) + offsetof(struct flags, remote.data)},                       \
    {                                                                                              \
        FLAGS_REMOTE(type, field)                                                                  \
    }

/* After the options: reads the environment, and asks for the password of a user who has none, on
 * the terminal. flags is then valid for as long as line. */
int flags_complete(struct flags *flags, struct command_line *line);

/* Returns true if standard input is a terminal, so that the user can be asked. */
bool flags_has_terminal(void);
/* Prints "[y/N]" after the caller's question, and reads a line. INVALID: it is not "y" or "yes". */
enum err_code flags_ask_yes(struct err *err) MUST_USE;
/* Prints prompt on the terminal, and reads a line without echo. If prompt is NULL or there is no
 * terminal, it reads a line of standard input instead. The caller frees *ret. */
enum err_code flags_ask_password(const char *prompt, char **ret, struct err *err) MUST_USE;

#endif
