/* The damage that a backend has met, until its owner collects it. Any read, on any thread, may meet
 * damage, and most callers only pass the error on. So the backend itself notes it here.
 *
 * A damaged value is known by its row, size and checksum, and can be repaired alone
 * (backend_ops.repair). All other damage counts as damage of the tables.
 *
 * Threads: any. Every function accepts NULL, which has no findings and keeps none.
 */
#ifndef MVCC_FINDINGS_H
#define MVCC_FINDINGS_H

#include "proto/base/bytes.h"
#include "proto/base/err.h"

#define FINDING_ROW_SIZE 17       /* the key of a row of column v */
#define FINDINGS_VALUES_MAX 65536 /* two value files of the smallest values */

struct damaged_value {
    uint8_t row[FINDING_ROW_SIZE];
    bool is_old; /* only history refers to it; set by store_survey_damage */
    uint32_t size, crc;
};

static inline struct bytes damaged_value_row(const struct damaged_value *value)
{
    return bytes_of(value->row, sizeof value->row);
}

struct findings_report {
    struct err table, value; /* the first error of each kind; code OK: none */
    struct buf values;       /* of struct damaged_value, in any order; some may be repeated */
    bool has_overflowed;     /* values were left out */
};

struct findings;

struct findings *findings_new(void);
void findings_free(struct findings *findings);

void findings_add_table(struct findings *findings, const struct err *why);
void findings_add_value(struct findings *findings, struct bytes row, uint32_t size, uint32_t crc,
                        const struct err *why);

/* Returns true if code, the error of a call that used the backend, can come from damage. It cannot
 * if the backend has never met any: rows that contradict each other are CORRUPT too. */
bool findings_explain(const struct findings *findings, enum err_code code);
/* Moves the findings since the last call to ret, whose values the caller releases. Returns false,
 * at the cost of one load, if there are none. */
bool findings_take(struct findings *findings, struct findings_report *ret);

#endif
