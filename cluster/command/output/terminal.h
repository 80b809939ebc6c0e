/* Output of text that others have chosen: keys, values, names and error messages.
 *
 * On a terminal, control characters (C0, DEL and C1) and bytes that are not UTF-8 are written as
 * "\xHH", as in the log. Pipes and files get every byte unchanged.
 *
 * Single-threaded.
 */
#ifndef CLUSTER_COMMAND_TERMINAL_H
#define CLUSTER_COMMAND_TERMINAL_H

#include <stdio.h>

#include "proto/base/bytes.h"

enum terminal_kind {
    TERMINAL_NAME, /* stays on one line: line ends and tabs are escaped too */
    TERMINAL_TEXT, /* keeps LF, CR LF and tabs */
    TERMINAL_JSON, /* stays valid JSON: escapes are "\u00HH" */
};

/* Appends text as a terminal gets it. */
void terminal_escape(struct bytes text, enum terminal_kind kind, struct buf *ret);
/* The reverse, for a name that a user has copied. A NUL stays escaped. */
void terminal_unescape(struct bytes text, struct buf *ret);
/* Returns true if file is a terminal, or a pager's input. */
bool terminal_is_shown(FILE *file);
/* Declares that stdout or stderr is a pager's input. */
void terminal_assume_shown(FILE *file);
/* Appends a space and word, quoted for a shell, as printable text. */
void terminal_shell_word(const char *word, struct buf *ret);
void terminal_write(FILE *to, struct bytes text, enum terminal_kind kind);
/* Appends text with "#\x23" for "##". Some CI systems obey "##[", "##vso[" or "##teamcity["
 * anywhere in a line. Their other commands must begin a line, which TERMINAL_NAME prevents. */
void terminal_escape_ci_commands(struct bytes text, struct buf *ret);
/* Writes lines as TERMINAL_TEXT, and escapes such commands, also in a pipe or file. */
void terminal_write_for_ci(FILE *to, struct bytes lines);
/* Formats one line, writes it as TERMINAL_NAME, and adds the line end. */
void terminal_print_line(FILE *to, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
