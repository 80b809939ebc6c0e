/* Command lines that destroy something and may have been meant differently, such as a time without
 * a unit. They stay valid for scripts, and a person at a terminal has to confirm them.
 */
#ifndef CLUSTER_COMMAND_AMBIGUITY_H
#define CLUSTER_COMMAND_AMBIGUITY_H

#include "proto/base/err.h"

/* Prints "concordfs COMMAND: warning: TEXT" on stderr. If the process is in the foreground, and
 * stdin and stderr are a terminal, also asks whether to continue. Call it before any change.
 *
 * The text states what will happen, and the unambiguous spelling, which needs no confirmation.
 * INVALID: the answer is not yes. */
enum err_code ambiguity_confirm(const char *command, struct err *err, const char *format,
                                ...) MUST_USE __attribute__((format(printf, 3, 4)));

#endif
