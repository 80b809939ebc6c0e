/* Describes the running command for the log of the daemon that serves it (cluster/audit/README.md).
 *
 * cmd_execute does this for every administrative command, and the client sends the description with
 * the first change. So a new action or option needs no code here, and one that only reads leaves no
 * line. The values of options are left out, except for those that are known not to be secret.
 *
 * Single-threaded.
 */
#ifndef CLUSTER_COMMAND_AUDIT_COMMAND_H
#define CLUSTER_COMMAND_AUDIT_COMMAND_H

#include "cluster/command/cmd.h"

/* Does nothing unless the command is administrative. line is borrowed until audit_command_end. */
void audit_command_begin(const struct command_line *line);
/* Shows key in place of operand, a path that may be relative. If that is no element of line->words,
 * key is added to them. Only the last call counts. */
void audit_command_resolve(const char *operand, struct bytes key);
void audit_command_end(void);

#endif
