/* Decides what a restore, a publish or a pin writes, and refuses it before anything is written.
 * Plans live in the source's arena. The errors are those of enum history_action. */
#ifndef MVCC_HISTORY_PLAN_H
#define MVCC_HISTORY_PLAN_H

#include "mvcc/history/compare.h"
#include "proto/history_edit.h"

/* What is written for one file or folder. The "source" is the state that the plan copies. */
struct plan_step {
    struct tree_pair pair; /* from the current state to the source; for a pin, from nothing */
    bool is_in_place;      /* the existing file or folder is changed, not replaced */
    /* Of a file that is created: its number of names, and the first of them. */
    uint32_t link_count;
    struct bytes first_link;
    uint32_t current_names; /* how many names of the existing file the source has too */
    /* The new value, or its list of pieces, is data instead of a reference to a stored one. */
    bool has_data;
    struct bytes data;
    /* Of an undo: */
    kv_rev base_revision; /* of the state that returns */
    bool joins_file;      /* the name is added to the existing file with its old id */
    bool writes_links;    /* its value goes to all names of the file */
    bool is_implied;      /* the step of another name writes this one too */
};

struct history_plan {
    struct history_pin source; /* see pins_check_source */
    struct plan_step **steps;  /* in the order of keys */
    size_t count;
    uint64_t bytes;                       /* added to the quota, approximately */
    bool creates;                         /* false: it only deletes */
    struct history_difference *obstacles; /* what it leaves as it is, in the order of keys */
    size_t obstacle_count, obstacle_capacity;
    struct history_difference
        *moves; /* of an undo: renames, applied in this order, before the steps */
    size_t move_count;
};

enum err_code plan_restore(const struct history_source *source, const struct history_change *change,
                           struct history_plan *ret) MUST_USE;
enum err_code plan_publish(const struct history_source *source, const struct history_change *change,
                           struct history_plan *ret) MUST_USE;
/* change->revision is not 0. */
enum err_code plan_pin(const struct history_source *source, const struct history_change *change,
                       struct history_plan *ret) MUST_USE;

/* Returns CONFLICT if scope is not as it was at the revision since. */
enum err_code plan_check_unchanged(const struct history_source *source, struct history_scope scope,
                                   kv_rev since) MUST_USE;
/* Returns what a path counts in plan.bytes, without its value and its attributes. */
uint64_t plan_path_bytes(struct bytes key, bool exists);
/* Returns TOO_WIDE if one change may not write so many bytes. */
enum err_code plan_check_bytes(const struct history_source *source, uint64_t bytes) MUST_USE;

/* ---- shared with undo.h ---- */

/* The keys of a list of edits. */
struct plan_paths {
    struct history_edit *items; /* sorted */
    size_t count;
};

/* INVALID: edits is malformed. */
enum err_code plan_paths_load(const struct history_source *source, struct bytes edits,
                              struct plan_paths *ret) MUST_USE;
bool plan_paths_contain(const struct plan_paths *paths, struct bytes key, bool is_directory);

/* Returns the step of a file or folder, or NULL. The steps must be in the order of keys. */
const struct plan_step *plan_find_step(const struct history_plan *plan, struct bytes key,
                                       bool is_directory);
/* Adds a copy of pair. */
void plan_add_obstacle(const struct history_source *source, struct history_plan *plan,
                       const struct tree_pair *pair, enum history_obstacle obstacle);
/* Also leaves only the first kind of obstacle for each path. */
void plan_sort_obstacles(struct history_plan *plan);
/* Sets bytes and creates. TOO_WIDE as plan_check_bytes; COMPACTED: a step needs erased content. */
enum err_code plan_measure(const struct history_source *source, struct history_plan *plan) MUST_USE;
/* Returns TOO_WIDE. */
enum err_code plan_too_many_keys(const struct history_source *source) MUST_USE;

/* Returns true if the files that change writes get the time of its revision. */
bool plan_has_new_times(const struct history_source *source, const struct history_change *change);

#endif
