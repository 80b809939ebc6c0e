/* Collects the versions of an erasure, with all other places that hold their content: the pieces of
 * large files, and the copies that released pins have left. Its result is a plan (proto/erasure.h).
 * erasure_plan.h decides which files go into it. A piece stays if a version of
 * another file uses it (shared_pieces.h).
 */
#ifndef MVCC_HISTORY_ERASURE_LIST_H
#define MVCC_HISTORY_ERASURE_LIST_H

#include "mvcc/history/lives.h"
#include "proto/erasure.h"

/* Zeroed memory with lives.source is empty. */
struct erasure_list {
    struct lives lives;
    struct buf versions;       /* of struct listed_version */
    struct buf pieces;         /* of struct loaded_key *: those with a payer */
    struct buf intervals;      /* of struct key_interval */
    struct buf remarks;        /* of struct erasure_item */
    struct loaded_key unsaved; /* the payer of pieces that no version uses */
    struct loaded_key output;  /* that of records and notes */
    bool names_sharers;        /* the plan gets items of ERASURE_SHARED */
};

void erasure_list_release(struct erasure_list *list);

/* Adds a version of key, if it is superseded and has content. payer is the file to which its bytes
 * count: key itself, or the original of a pin's copy. */
enum err_code erasure_list_add_version(struct erasure_list *list, const struct loaded_key *key,
                                       struct life_version *version,
                                       struct loaded_key *payer) MUST_USE;
/* Adds a version of a rollout's record, or of the note, which has the output of a command. */
void erasure_list_add_output(struct erasure_list *list, const struct loaded_key *key,
                             struct life_version *version);
/* Adds all deleted pieces that no version with content uses. */
enum err_code erasure_list_add_all_unused(struct erasure_list *list) MUST_USE;
/* Adds what released pins have of the keys in list->intervals, which are equal or apart. */
enum err_code erasure_list_add_copies(struct erasure_list *list) MUST_USE;
/* Sets *ret, unless it is set already, if a pin has a key of interval, or had one until its release. */
enum err_code erasure_list_find_copy(struct erasure_list *list, struct key_interval interval,
                                     bool *ret) MUST_USE;
/* Adds an item about content that stays. It copies the keys. */
void erasure_list_remark(struct erasure_list *list, enum erasure_kind kind, struct bytes key,
                         struct bytes other);

/* Makes the plan, in the source's arena. Its items have the remarks first, then the most bytes. A
 * last ERASURE_FILE without a key stands for those that do not fit. ret_more: so do not all
 * versions. */
enum err_code erasure_list_finish(struct erasure_list *list, struct erasure_plan *ret,
                                  bool *ret_more) MUST_USE;

#endif
