/* Collects the versions of an erasure, and adds the other places that hold their content: the
 * chunks of large files, and the copies that released pins have left. The result is a plan
 * (proto/erasure.h). erasure_plan.h decides which files go into the list. A chunk stays if a
 * version of another file uses it (erasure_list.c).
 *
 * Each listed version has a *payer*: the file under which the plan reports the freed bytes. A
 * *remark* is an item of the plan that names a file whose content is not erased.
 */
#ifndef MVCC_HISTORY_ERASURE_LIST_H
#define MVCC_HISTORY_ERASURE_LIST_H

#include "mvcc/history/lives.h"
#include "proto/erasure.h"

/* Zeroed memory with lives.source is empty. */
struct erasure_list {
    struct lives lives;
    struct buf versions;       /* of struct listed_version */
    struct buf pieces;         /* of struct loaded_key *: the chunks that may be erased */
    struct buf intervals;      /* of struct key_interval: the keys to look for in pins */
    struct buf remarks;        /* of struct erasure_item */
    struct loaded_key unsaved; /* the payer of chunks that no version uses */
    struct loaded_key output;  /* the payer of rollouts' records and of notes */
    bool names_sharers;        /* the plan gets items of ERASURE_SHARED */
};

void erasure_list_release(struct erasure_list *list);

/* Adds a version of key and its chunks, if the version is superseded and has content. payer is key
 * itself, or for a pin's copy the key that was copied. */
enum err_code erasure_list_add_version(struct erasure_list *list, const struct loaded_key *key,
                                       struct life_version *version,
                                       struct loaded_key *payer) MUST_USE;
/* Adds a version that contains the output of a command. key is a rollout's record, or the note. */
void erasure_list_add_output(struct erasure_list *list, const struct loaded_key *key,
                             struct life_version *version);
/* Adds all deleted chunks that no version with content uses. */
enum err_code erasure_list_add_all_unused(struct erasure_list *list) MUST_USE;
/* Adds the copies that released pins have left of the keys in list->intervals. Any two of these
 * intervals must be equal or disjoint. */
enum err_code erasure_list_add_copies(struct erasure_list *list) MUST_USE;
/* Sets *ret to true if an existing or released pin has a copy of a key in interval. Does nothing if
 * *ret is true already. */
enum err_code erasure_list_find_copy(struct erasure_list *list, struct key_interval interval,
                                     bool *ret) MUST_USE;
/* Adds a remark. Copies key and other. */
void erasure_list_remark(struct erasure_list *list, enum erasure_kind kind, struct bytes key,
                         struct bytes other);

/* Makes the plan, in the source's arena. The remarks come first among its items; the others follow
 * by the bytes that they free, largest first. If not all items fit into a response, a last
 * ERASURE_FILE without a key has the totals of the rest. *ret_more is true if not all versions
 * fit. */
enum err_code erasure_list_finish(struct erasure_list *list, struct erasure_plan *ret,
                                  bool *ret_more) MUST_USE;

#endif
