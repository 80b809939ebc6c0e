/* HISTORY_ERASE_PLAN: chooses the old versions that hold content of the files in some paths.
 *
 * The unit of choice is a life: the versions of a key from its creation to its deletion (lives.h).
 * To *take* a life means to erase all its old versions.
 *
 *     a life is taken if                                        example, for the path conf
 *     its key is in the paths                                   conf
 *     it was renamed or linked to a life that is taken          sedXyZ -> conf;  draft -> conf
 *     it is an earlier life of such a key, and was not moved    draft, before its last save
 *       elsewhere
 *     a taken life was moved aside to it, and it is deleted     conf -> conf~
 *     it is a hard link of a taken life, and did not outlive it conf -> link
 *     it is deleted, and named after one of the above           .conf.swp, conf.bak
 *
 * A rename may have come through a publish (published_moves.h). Some names, such as .conf.docker,
 * fit both a temporary copy and an unrelated file (named_copies.h). A life with such a name is
 * taken only if the same process has created and deleted it.
 *
 * These are the same old versions that the permissions of conf protect (successor.h). The search
 * starts at the paths and follows their files back in time, so its cost does not depend on the
 * history of other files.
 *
 * A file that was moved or linked out of the paths keeps its content there, and the plan names it
 * in a remark. The plan also names each other file whose old versions share chunks with the erased
 * files (erasure_list.c). Chunks that no version uses belong to no path, and are always erased.
 * erasure_output.h adds the output of failed commands.
 *
 * HISTORY_ERASE_FOUND_PLAN takes no lives, but only the versions that a search for a text has found
 * (erasure_search.h).
 */
#ifndef MVCC_HISTORY_ERASURE_PLAN_H
#define MVCC_HISTORY_ERASURE_PLAN_H

#include "mvcc/history/source.h"

enum err_code erasure_plan_run(const struct history_source *source,
                               const struct history_query *query,
                               struct history_result *ret) MUST_USE;

#endif
