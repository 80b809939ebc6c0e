/* "concordfs __complete WORD..": what the shell can offer for the last WORD of a command line, from
 * the tables of options.h. The scripts in contrib/completion call it. It runs no command, and
 * contacts no member. The output is:
 *
 *     line 1   the kinds of names that the shell adds itself, separated by commas. It knows DIR,
 *              FILE, KEY, PATH (a file, or with --data a key), WHEN, PIN and CONFLICT, and
 *              ignores other kinds
 *     line 2   the value of --data, or nothing
 *     line 3   the start of the last WORD that is no part of such a name, as in "--data="
 *     others   commands, actions, options or values that begin with the last WORD
 */
#ifndef CLUSTER_COMMAND_COMPLETION_H
#define CLUSTER_COMMAND_COMPLETION_H

#include "cluster/command/cmd.h"

#define COMPLETION_WORD "__complete"

/* Prints the output for the words after COMPLETION_WORD, and returns the exit status. */
int completion_print(const struct command *const *table, int count, char **words);

#endif
