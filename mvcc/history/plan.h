/* Decides what a restore, a publish or a pin writes, and refuses it before anything is written.
 * Plans live in the source's arena. The errors are those of enum history_action. */
#ifndef MVCC_HISTORY_PLAN_H
#define MVCC_HISTORY_PLAN_H

#include "mvcc/history/compare.h"

struct plan_step {
    struct tree_pair pair; /* from the current state to the source; for a pin, from nothing */
    bool is_in_place;      /* the existing file or folder is changed, not replaced */
    /* Of a file that is created: its number of names, and the first of them. */
    uint32_t link_count;
    struct bytes first_link;
    uint32_t current_names; /* of the existing file: those that the source has too */
    /* The new value, or its list of pieces, is data instead of a reference to a stored one. */
    bool has_data;
    struct bytes data;
};

struct plan {
    struct history_pin source; /* see pins_check_source */
    struct plan_step **steps;  /* in the order of keys */
    size_t count;
    uint64_t bytes; /* added to the quota, approximately */
    bool creates;   /* false: it only deletes */
};

enum err_code plan_restore(const struct history_source *source, const struct history_change *change,
                           struct plan *ret) MUST_USE;
enum err_code plan_publish(const struct history_source *source, const struct history_change *change,
                           struct plan *ret) MUST_USE;
/* change->revision is not 0. */
enum err_code plan_pin(const struct history_source *source, const struct history_change *change,
                       struct plan *ret) MUST_USE;

/* Returns CONFLICT if scope is not as it was at the revision since. */
enum err_code plan_check_unchanged(const struct history_source *source, struct history_scope scope,
                                   kv_rev since) MUST_USE;
/* Returns TOO_WIDE if one change may not write so many bytes. */
enum err_code plan_check_bytes(const struct history_source *source, uint64_t bytes) MUST_USE;

#endif
