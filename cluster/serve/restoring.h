/* Makes the data folder of a new single-member cluster from a backup or an import. Blocking; any
 * thread. */
#ifndef CLUSTER_RESTORING_H
#define CLUSTER_RESTORING_H

#include "cluster/member/backup/archive.h"

/* Restores file into the folder at data_path. name: of the member; NULL: the host's. gap: the
 * revisions to skip. The folder becomes a member's last, so a restore that failed or died can be
 * repeated. Errors: EXISTS (it is a member's already); those of archive_read, founding_check_place
 * and datadir_open. */
enum err_code restoring_run(FILE *file, const char *data_path, const char *name, kv_rev gap,
                            struct archive_summary *ret, struct err *err) MUST_USE;

struct restoring_source {
    /* Writes the rows of a store (mvcc/home/restore.h) into an empty backend, which is borrowed. */
    enum err_code (*fill)(void *context, struct backend *backend, struct err *err);
    void *context;
    kv_rev gap; /* as for restore_finish */
};

/* As restoring_run, with the rows and the errors of source. */
enum err_code restoring_run_from(const struct restoring_source *source, const char *data_path,
                                 const char *name, struct err *err) MUST_USE;
/* Keeps a start from founding an empty cluster in the folder, after the backup could not be opened.
 * Leaves a folder alone that a restore would refuse. */
void restoring_note_failure(const char *data_path);

#endif
