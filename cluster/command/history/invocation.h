/* What the history commands share: options, the connection for a path, and output.
 *
 *     COMMAND(log, .., run, CMD_STATE(struct log_command), .parse = invocation_parse);
 *
 *     int status = invocation_open(invocation, path);
 *     ...
 *     return invocation_finish(invocation, status);
 *
 * Functions that return int print their errors and return an exit status (cmd.h).
 */
#ifndef CLUSTER_COMMAND_HISTORY_INVOCATION_H
#define CLUSTER_COMMAND_HISTORY_INVOCATION_H

#include "cluster/command/options.h"
#include "cluster/command/arguments/revision_argument.h"
#include "cluster/command/arguments/location.h"
#include "cluster/command/history/reader.h"

/* Groups of options that store into a struct invocation. The first has --color. The second adds the
 * options of JSON and --data. */
extern const struct option_row invocation_color_rows[], invocation_rows[];

#define INVOCATION_OPTIONS(type)                                                                   \
    {                                                                                              \
        OPTION_GROUP(type, invocation, struct invocation, invocation_rows)                         \
    }
#define INVOCATION_PAGER(type)                                                                     \
    {                                                                                              \
        "no-pager", 0, NULL, "do not show the output in a pager",                                  \
            OPTION_FLAG(type, invocation.has_no_pager), .since = 4                                 \
    }
#define INVOCATION_DATA_HELP "use the member of this data folder; PATH is then a key"

struct invocation {
    const char *command;
    const char *data; /* --data, or NULL. With it, a path is a key */
    const char *join; /* --join: a publisher's credential, or NULL. A path is then a key too */
    bool is_json, has_color, has_no_pager;
    char **words; /* the arguments that are not options, without "--" */
    int word_count;
    int dash_index; /* the number of words before "--"; -1 if there is none */

    struct location location; /* the opened path as a key, and its mount */
    struct client client;
    struct buf shown_path; /* the memory of invocation_path */
};

/* The parser of a command whose state begins with a struct invocation. */
int invocation_parse(void *state, struct command_line *line, int argc, char **argv);
/* Finds path, and connects to its member. NULL is the working directory, or with --data "/".
 * path may be escaped as a terminal shows it, unless the history has a file of exactly that name.
 */
int invocation_open(struct invocation *invocation, const char *path);
/* The same without a message. Returns true on success. */
bool invocation_try_open(struct invocation *invocation, const char *path);
/* Opens name as a key of the member that invocation_open_anywhere would use, without a message.
 * Returns false also if name is a path in a mount, or if --data or --join makes it a key anyway. */
bool invocation_try_open_key(struct invocation *invocation, const char *name);
/* As invocation_open for NULL, but outside a mount it uses the default member and the key "/". */
int invocation_open_anywhere(struct invocation *invocation);
/* Resolves a revision argument for the invocation's path. */
int invocation_resolve(struct invocation *invocation, const char *text, enum revision_use use,
                       struct revision_argument *ret);
/* Starts the pager (pager.h), unless --no-pager was given. */
void invocation_page(const struct invocation *invocation);
/* Says on standard error if the path is a symbolic link, whose target a user may have meant. */
void invocation_warn_of_link(struct invocation *invocation);
/* Says on standard error if the history has never had the path. */
void invocation_warn_if_unknown(struct invocation *invocation);
/* Prints an error. For a compacted or future revision, it names the range of the history; for a
 * limit, how to raise it. */
int invocation_fail(struct invocation *invocation, enum err_code code, const struct err *err);
/* Sends a change. If its outcome is unknown, the error says so. */
enum err_code invocation_change(struct invocation *invocation, const struct history_change *change,
                                struct socket_response *ret, struct err *err) MUST_USE;
/* Prints the path of key, followed by text, on standard error. */
void invocation_warn(const struct invocation *invocation, struct bytes key, const char *text);
/* Returns the invocation's path as it is printed, which lives until the next call. */
const char *invocation_path(struct invocation *invocation);
/* Releases everything, flushes the output, and waits for the pager. */
int invocation_finish(struct invocation *invocation, int status);

#endif
