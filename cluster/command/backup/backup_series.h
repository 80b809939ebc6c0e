/* The backups that "snapshot save --keep" has made in a folder. They are named
 *
 *     concordfs-CLUSTER-NUMBER-TIME[-no-history][-stale].backup
 *
 * A series is those of one cluster, with or without history. NUMBER gives their order, so the clock
 * does not matter. Runs need no lock: all see the same order, and each removes only backups that
 * have enough newer ones.
 */
#ifndef CLUSTER_COMMAND_BACKUP_SERIES_H
#define CLUSTER_COMMAND_BACKUP_SERIES_H

#include <time.h>

#include "mvcc/store/store.h"

struct backup_name {
    uint64_t cluster_id;
    uint64_t number;
    time_t time;
    bool has_history;
    bool is_stale; /* no quorum has confirmed it */
};

/* The caller frees the result. */
char *backup_name_format(const struct backup_name *name);
/* Returns false unless backup_name_format makes exactly this text. */
bool backup_name_parse(const char *text, struct backup_name *ret) MUST_USE;

/* Sets name->number above those of its cluster in folder. Errors: IO. */
enum err_code backup_series_number(const char *folder, struct backup_name *name,
                                   struct err *err) MUST_USE;

struct backup_series_report {
    void (*removed)(const char *path);
    void (*damaged)(const char *path, const char *reason);
};

/* Removes what is older than the keep newest backups of the series of made, which is verified and
 * open as store. Errors: IO.
 *   - All are verified first. A damaged one is reported and does not count. It is removed when
 *     keep good ones are newer.
 *   - One of a forked history is renamed to NAME.kept-N, and so leaves the series.
 *   - Stale backups do not count towards keep. If made is stale, only stale ones count and are
 *     removed.
 *   - Links, files that cannot be whole backups, and backups that do not precede made
 *     (ancestry.h) neither count nor are removed. A cluster that was founded again can have its old
 *     id. */
enum err_code backup_series_prune(const char *folder, const struct backup_name *made,
                                  struct store *store, uint64_t keep,
                                  const struct backup_series_report *report,
                                  struct err *err) MUST_USE;

#endif
