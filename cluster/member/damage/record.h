/* What a member knows about the damage of its store, and how far it is with checking it. It is kept
 * in the store's note (mvcc/home/home.h), so it ends with the store. mvcc/FORMAT has the bytes.
 *
 * Pure.
 */
#ifndef CLUSTER_DAMAGE_RECORD_H
#define CLUSTER_DAMAGE_RECORD_H

#include "mvcc/home/home.h"
#include "mvcc/store/survey.h"

/* The numbers are stored. */
enum check_phase { CHECK_IDLE, CHECK_TABLES, CHECK_VALUES, CHECK_PHASE_COUNT };

struct check_progress {
    enum check_phase phase;
    struct home_check tables;
    struct value_check values;
    kv_time verified; /* when the last check ended; 0: never */
};

/* Damage that only another store repairs. */
struct broad_damage {
    bool has_tables;   /* a table, or the list of tables */
    bool has_unlisted; /* more values than the list takes */
};

struct damage_record {
    struct check_progress check;
    struct broad_damage broad, broad_in_check; /* known; found since the running check began */
    struct err cause;  /* of the tables if they are damaged, else of a value */
    struct buf values; /* of struct damaged_value, ascending; at most FINDINGS_VALUES_MAX */
};

static inline size_t damage_record_count(const struct damage_record *record)
{
    return record->values.size / sizeof(struct damaged_value);
}

static inline struct damaged_value *damage_record_values(const struct damage_record *record)
{
    return (void *)record->values.data;
}

/* Returns NULL if the value with this row is not listed. */
struct damaged_value *damage_record_find(const struct damage_record *record, struct bytes row);
/* Lists a value that is not listed. The list is not full. */
void damage_record_add(struct damage_record *record, const struct damaged_value *value);
/* Removes the values whose size was set to 0, and returns their number. */
size_t damage_record_prune(struct damage_record *record);

void damage_record_encode(const struct damage_record *record, struct buf *ret);
/* Returns false, and leaves ret alone, if from is damaged or has an unknown format. */
bool damage_record_decode(struct bytes from, struct damage_record *ret);
void damage_record_release(struct damage_record *record);

#endif
