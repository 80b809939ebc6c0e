/* HISTORY_ERASE_PLAN: chooses the old versions that hold content of the files in some paths.
 *
 *     a life is taken if                                        example, for the path conf
 *     its key is in the paths                                   conf
 *     it was renamed or linked to a life that is taken          sedXyZ -> conf;  draft -> conf
 *     it had such a name earlier, and has not moved elsewhere   draft, before its last save
 *     a taken life was moved aside to it, and it is deleted     conf -> conf~
 *     it is a hard link of a taken life, and did not outlive it conf -> link
 *     it is deleted, and named after one of these               .conf.swp, conf.bak
 *
 * A rename may have come through a publish (published_moves.h). If a file of its own could have the
 * name of a copy (named_copies.h), one process must have both created and deleted it.
 *
 * These are the versions that the permissions of conf hide (successor.h). The search runs backwards
 * from the paths, so its cost does not depend on the history of other files.
 *
 * A file that was moved or linked out of the paths keeps its content there, and gets a remark. So
 * does one whose old versions share pieces with the files (shared_pieces.h). Pieces that no version
 * uses belong to no path, and are always taken. erasure_output.h adds what failed commands have
 * printed.
 *
 * HISTORY_ERASE_FOUND_PLAN takes no lives, but only the versions of a search (erasure_search.h).
 */
#ifndef MVCC_HISTORY_ERASURE_PLAN_H
#define MVCC_HISTORY_ERASURE_PLAN_H

#include "mvcc/history/source.h"

enum err_code erasure_plan_run(const struct history_source *source,
                               const struct history_query *query,
                               struct history_result *ret) MUST_USE;

#endif
