/* What a restore would damage: files that are locked, hard links that it would split, and its own
 * undo if the quota has no space for it. The checks are not atomic with the restore. */
#ifndef FS_HISTORY_RESTORE_RISKS_H
#define FS_HISTORY_RESTORE_RISKS_H

#include "fs/history/invocation.h"

/* Prints each risk of plan on standard error, and counts them. Errors: those of client_call. */
enum err_code restore_risks_print(struct invocation *invocation, const struct change_list *plan,
                                  size_t *ret_count, struct err *err) MUST_USE;

#endif
