/* Finds the output of failed commands of hosts, which often quotes a file (proto/hook_output.h). It
 * is in old records of rollouts, and in the notes of rollbacks. */
#ifndef MVCC_HISTORY_ERASURE_OUTPUT_H
#define MVCC_HISTORY_ERASURE_OUTPUT_H

#include "mvcc/history/erasure_list.h"

/* Adds to list the versions that contain such output. It searches the rollout records of the
 * folders that is_wanted accepts, the notes of the rollbacks in these records, and the notes of
 * revisions. revisions is an array of kv_rev, which this function extends and sorts. */
enum err_code erasure_output_add(struct erasure_list *list, struct buf *revisions,
                                 bool (*is_wanted)(void *context,
                                                   const struct history_scope *folder),
                                 void *context) MUST_USE;

#endif
