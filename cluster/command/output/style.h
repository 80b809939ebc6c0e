/* Colours and layout of text that a person reads on a terminal.
 *
 * Text is always escaped as TERMINAL_NAME (terminal.h). A colour only repeats what the words say.
 * Single-threaded.
 */
#ifndef CLUSTER_COMMAND_STYLE_H
#define CLUSTER_COMMAND_STYLE_H

#include "proto/base/bytes.h"

/* Parameters of the terminal's SGR sequence. */
#define COLOR_NONE ""
#define COLOR_BOLD "1"
#define COLOR_RED "31"
#define COLOR_GREEN "32"
#define COLOR_YELLOW "33"
#define COLOR_CYAN "36"

/* Each is SIZE_MAX if it is unknown. */
struct style_screen {
    size_t columns, rows;
};

/* Returns true if fd is a terminal that understands escape sequences: TERM is not "dumb". */
bool style_has_escapes(int fd);
/* Returns true if standard output is such a terminal, and NO_COLOR is unset or empty. */
bool style_has_color(void);
struct style_screen style_screen_of(int fd);

/* Returns the number of columns that text takes once it is escaped. */
size_t style_width(struct bytes text);
/* Appends text, in color if style_has_color. */
void style_append(const char *color, struct bytes text, struct buf *ret);
/* Continues a line of standard output that has indent columns so far, and ends it. Long text is
 * broken at spaces, and indented as far. Words and "quoted commands" stay whole for copying. */
void style_append_wrapped(size_t indent, struct bytes text, struct buf *ret);

#endif
