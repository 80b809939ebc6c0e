/* One sentence about the changes of a command. It escapes nothing for a terminal. */
#ifndef CLUSTER_COMMAND_HISTORY_COMMAND_SUMMARY_H
#define CLUSTER_COMMAND_HISTORY_COMMAND_SUMMARY_H

#include "cluster/command/arguments/location.h"
#include "cluster/command/history/reader.h"

/* Appends the sentence without its subject, the program: "modified app.conf", "deleted 2,500 files
 * in etc/", "created 2 files, modified 1 file in app/". count is at least 1. */
void command_summarize(const struct location *location, const struct file_change *changes,
                       size_t count, struct buf *ret);
/* Returns the key of the deepest file or folder that contains all changes, with the old names of
 * renames. It borrows from changes. *ret_is_folder is false if that is the only changed file. */
struct bytes command_common_key(const struct file_change *changes, size_t count,
                                bool *ret_is_folder);

#endif
