/* Looks for damage in the values of a store, and finds the files that damage affects.
 *
 * These calls go on behind a damaged table. What they meet is noted in the backend's findings.
 *
 * Threads: any, beside the writer. They block. Errors: IO.
 */
#ifndef MVCC_SURVEY_H
#define MVCC_SURVEY_H

#include "mvcc/backend/findings.h"
#include "mvcc/index/revision.h"
#include "mvcc/store/store.h"

struct value_check {
    struct revision next; /* the first value that was not read yet */
    kv_rev last;          /* later values are left out */
    uint64_t bytes;       /* read so far */
    bool is_done;
};

/* Reads about a MiB of values, each with all its rows. Sets check->is_done, or advances
 * check->next. */
enum err_code store_check_values(struct store *store, struct value_check *check,
                                 struct err *err) MUST_USE;

/* The current files and keys that cannot be read. */
struct damaged_files {
    size_t count;
    struct kv_damaged_name names[KV_DAMAGED_NAMES_MAX]; /* of the first ones */
};

struct damage_survey {
    struct damaged_value *values; /* ascending by row */
    size_t value_count;
    bool has_damaged_tables; /* then each key is looked up */
    struct damaged_files files;
};

/* Reads the values again, and sets the size of those to 0 that are intact or gone. Then walks all
 * keys, and sets is_old of the other values, and files. */
enum err_code store_survey_damage(struct store *store, struct damage_survey *survey,
                                  struct err *err) MUST_USE;

/* Returns the index of the first of count ascending values whose row is not below row. */
size_t damaged_values_find(const struct damaged_value *values, size_t count, struct bytes row);

#endif
