/* The logs of several scopes as one, with an entry for each revision or for each command. */
#ifndef CLUSTER_COMMAND_HISTORY_MERGED_LOG_H
#define CLUSTER_COMMAND_HISTORY_MERGED_LOG_H

#include "cluster/command/history/command_log.h"

enum log_unit { LOG_OF_REVISIONS, LOG_OF_COMMANDS };

struct merged_log;

/* Of query, which must outlive the log, it uses the scopes, since, until, author and
 * only_deletions. */
struct merged_log *merged_log_new(struct client *client, const struct command_query *query,
                                  enum log_unit unit);
void merged_log_free(struct merged_log *log);
/* As command_log_next. With LOG_OF_REVISIONS, the changes are those of change_log_next. */
enum err_code merged_log_next(struct merged_log *log, const struct command_entry **ret,
                              struct err *err) MUST_USE;
/* As command_log_source. */
const struct change_log *merged_log_source(const struct merged_log *log, size_t index);

#endif
