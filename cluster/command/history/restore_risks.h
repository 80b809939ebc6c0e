/* What a restore or a publish would damage: files that are locked, and hard links that a restore
 * would split. The checks are not atomic with the change. */
#ifndef CLUSTER_COMMAND_HISTORY_RESTORE_RISKS_H
#define CLUSTER_COMMAND_HISTORY_RESTORE_RISKS_H

#include "cluster/command/history/invocation.h"

/* Prints each risk of plan on standard error, and counts them. Errors: those of client_call. */
enum err_code restore_risks_print(struct invocation *invocation, const struct change_list *plan,
                                  enum history_action action, size_t *ret_count,
                                  struct err *err) MUST_USE;
/* Appends the changes of plan whose files are protected by a lock. Errors: the same. */
enum err_code restore_risks_find_locked(struct invocation *invocation,
                                        const struct change_list *plan, struct change_list *ret,
                                        struct err *err) MUST_USE;

#endif
