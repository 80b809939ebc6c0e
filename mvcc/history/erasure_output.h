/* Finds the output of failed commands of hosts, which often quotes a file (proto/hook_output.h). It
 * is in old records of rollouts, and in the notes of rollbacks. */
#ifndef MVCC_HISTORY_ERASURE_OUTPUT_H
#define MVCC_HISTORY_ERASURE_OUTPUT_H

#include "mvcc/history/erasure_list.h"

/* Adds to list what is in the records of the folders that is_wanted accepts, in the notes of their
 * rollbacks, and in the notes of revisions. That is an array of kv_rev, which it changes. */
enum err_code erasure_output_add(struct erasure_list *list, struct buf *revisions,
                                 bool (*is_wanted)(void *context,
                                                   const struct history_scope *folder),
                                 void *context) MUST_USE;

#endif
