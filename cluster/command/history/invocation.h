/* What the history commands share: options, the connection for a path, and output.
 *
 *     int status = invocation_parse(&invocation, &syntax, argc, argv);
 *     if (status == CMD_OK && !invocation.has_helped)
 *         status = invocation_open(&invocation, path);
 *     ...
 *     return invocation_finish(&invocation, status);
 *
 * Functions that return int print their errors and return an exit status (cmd.h).
 */
#ifndef CLUSTER_COMMAND_HISTORY_INVOCATION_H
#define CLUSTER_COMMAND_HISTORY_INVOCATION_H

#include <getopt.h>

#include "cluster/command/cmd.h"
#include "cluster/command/revision_argument.h"
#include "cluster/command/history/location.h"
#include "cluster/command/history/reader.h"

enum { INVOCATION_DATA = 256, INVOCATION_JSON, INVOCATION_COLOR, INVOCATION_OPTIONS_END };

#define INVOCATION_OPTIONS                                                                         \
    {"data", required_argument, NULL, INVOCATION_DATA},                                            \
        {"json", no_argument, NULL, INVOCATION_JSON},                                              \
        {"color", optional_argument, NULL, INVOCATION_COLOR},                                      \
    {                                                                                              \
        "help", no_argument, NULL, 'h'                                                             \
    }

#define INVOCATION_HELP                                                                            \
    "  --json              print JSON\n"                                                           \
    "  --data DIR          use the member of this data folder; PATH is then a key\n"
#define INVOCATION_COLOR_HELP                                                                      \
    "  --color=MODE        always, never or auto (on a terminal, unless NO_COLOR is set)\n"

struct invocation_syntax {
    const char *command, *help;
    const char *short_options; /* begins with ":h" */
    const struct option *options;
    int (*take)(void *context, int option); /* the command's own options; may be NULL */
    void *context;
};

struct invocation {
    const char *command;
    const char *data;
    bool is_json, has_color, has_helped;
    char **words; /* the arguments that are not options, without "--" */
    int word_count;
    int dash_index; /* the number of words before "--"; -1 if there is none */

    struct location location;
    struct client client;
    struct buf shown_path;
};

int invocation_parse(struct invocation *invocation, const struct invocation_syntax *syntax,
                     int argc, char **argv);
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
