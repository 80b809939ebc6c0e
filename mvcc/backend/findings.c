#include "mvcc/backend/findings.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "proto/base/mem.h"

struct findings {
    atomic_bool has_any, has_new; /* ever; since the last findings_take */
    pthread_mutex_t lock;         /* of the report */
    struct findings_report report;
};

struct findings *findings_new(void)
{
    struct findings *findings = mem_xzalloc(sizeof *findings);
    pthread_mutex_init(&findings->lock, NULL);
    return findings;
}

void findings_free(struct findings *findings)
{
    if (!findings)
        return;
    buf_release(&findings->report.values);
    pthread_mutex_destroy(&findings->lock);
    free(findings);
}

/* The caller has the lock. */
static void note(struct findings *findings, struct err *first, const struct err *why)
{
    if (!first->code)
        err_set(first, ERR_CORRUPT, "%s", why->text);
    findings->has_any = true;
    findings->has_new = true;
}

void findings_add_table(struct findings *findings, const struct err *why)
{
    if (!findings)
        return;
    pthread_mutex_lock(&findings->lock);
    note(findings, &findings->report.table, why);
    pthread_mutex_unlock(&findings->lock);
}

void findings_add_value(struct findings *findings, struct bytes row, uint32_t size, uint32_t crc,
                        const struct err *why)
{
    struct damaged_value value = {.size = size, .crc = crc};
    if (!findings)
        return;
    struct findings_report *report = &findings->report;
    pthread_mutex_lock(&findings->lock);
    if (row.size == sizeof value.row && report->values.size < FINDINGS_VALUES_MAX * sizeof value) {
        memcpy(value.row, row.data, row.size);
        buf_append(&report->values, bytes_of(&value, sizeof value));
    } else {
        report->has_overflowed = true;
    }
    note(findings, &report->value, why);
    pthread_mutex_unlock(&findings->lock);
}

bool findings_explain(const struct findings *findings, enum err_code code)
{
    return code == ERR_CORRUPT && findings && findings->has_any;
}

bool findings_take(struct findings *findings, struct findings_report *ret)
{
    if (!findings || !findings->has_new)
        return false;
    pthread_mutex_lock(&findings->lock);
    *ret = findings->report;
    findings->report = (struct findings_report){0};
    findings->has_new = false;
    pthread_mutex_unlock(&findings->lock);
    return true;
}
