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
#include "cluster/command/revision_argument.h"
#include "cluster/command/history/location.h"
#include "cluster/command/history/reader.h"

/* --color; and --color with the options of JSON and --data. They store into a struct invocation. */
extern const struct option_row invocation_color_rows[], invocation_rows[];

#define INVOCATION_OPTIONS(type)                                                                   \
    {                                                                                              \
        OPTION_GROUP(type, invocation, struct invocation, invocation_rows)                         \
    }
#define INVOCATION_DATA_HELP "use the member of this data folder; PATH is then a key"

struct invocation {
    const char *command;
    const char *data;
    const char *join; /* publisher_join.h; a path is then a key, as with data */
    bool is_json, has_color;
    char **words; /* the arguments that are not options, without "--" */
    int word_count;
    int dash_index; /* the number of words before "--"; -1 if there is none */

    struct location location;
    struct client client;
    struct buf shown_path;
};

/* The parser of a command whose state begins with a struct invocation. */
int invocation_parse(void *state, struct command_line *line, int argc, char **argv);
/* Finds path, and connects to its member. NULL is the working directory, or with --data "/". */
int invocation_open(struct invocation *invocation, const char *path);
/* As invocation_open for NULL, but outside a mount it uses the default member and the key "/". */
int invocation_open_anywhere(struct invocation *invocation);
/* Resolves a revision argument for the invocation's path. */
int invocation_resolve(struct invocation *invocation, const char *text, enum revision_use use,
                       struct revision_argument *ret);
/* Reads the words after the first as "[WHEN] [--] [PATH]", and opens the invocation. Sets *ret_when
 * to NULL if there is no WHEN. A single word is WHEN if it is a revision, a time or a pin, and
 * otherwise PATH; it is an error if it is also an existing file. */
int invocation_open_when_and_path(struct invocation *invocation, const char **ret_when);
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
/* Releases everything, and flushes the output. */
int invocation_finish(struct invocation *invocation, int status);

#endif
