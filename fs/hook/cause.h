/* Finds the line of a command's output that names the cause of its failure.
 *
 * Validators print warnings before the cause and a summary after it. So the cause is the first line
 * that has both a word of failure and a line number, or else the first with one of the two.
 * Warnings do not count. The exception that ends a Python traceback takes precedence.
 *
 * No I/O.
 */
#ifndef FS_HOOK_CAUSE_H
#define FS_HOOK_CAUSE_H

#include "proto/host_report.h"

/* Zero it first. */
struct cause {
    char text[HOST_REPORT_TEXT_SIZE]; /* "": no line looks like a cause */
    uint64_t first, last;             /* the indexes of its lines */

    /* private */
    unsigned rank;
    bool is_in_traceback, takes_next;
};

/* line is valid UTF-8, and not blank. */
void cause_consider(struct cause *cause, const char *line, uint64_t index);
/* Appends whole characters of the UTF-8 text while they fit into size bytes with the NUL. */
void cause_append(char *to, size_t size, const char *text);

#endif
