/* Standard output of the history commands. On a terminal, users' text is escaped (terminal.h). */
#ifndef CLUSTER_COMMAND_HISTORY_OUTPUT_H
#define CLUSTER_COMMAND_HISTORY_OUTPUT_H

#include "cluster/command/history/invocation.h"
#include "cluster/command/output/pack.h"
#include "cluster/command/output/style.h"

/* Prints a part of a line, in color if the invocation has colours. Control characters are escaped
 * also in a pipe, where a second line could pass for another entry. */
void output_text(const struct invocation *invocation, const char *color, struct bytes text);
/* Prints a line such as "modified  app.conf", which ends with remark. */
void output_change(const struct invocation *invocation, const char *indent,
                   const struct file_change *change, struct bytes remark);
/* Prints whole lines of a patch (patch.h). */
void output_patch(const struct invocation *invocation, struct bytes patch);
/* Prints and frees a value of pack.h, after a comma unless is_first. */
void output_element(struct json_t *value, bool is_first);
/* Prints change as such an element. patch may be NULL. */
void output_change_json(const struct invocation *invocation, const struct file_change *change,
                        const struct buf *patch, bool is_first);

#endif
