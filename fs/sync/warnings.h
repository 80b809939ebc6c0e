/* Keeps the paths about which a sync client warns the cluster (proto/host_warning.h). Each path is
 * *dated*: it has the range of revisions whose installation has caused the warning. So a command
 * that waits for a change can tell the warnings of this change from older ones.
 *
 * Invariants
 *   - A path keeps its revisions for as long as the cause of its warning is found.
 *   - Nothing is stored on disk. A warning that is found at a start counts as part of the last
 *     change of the files.
 *   - Files that are outside the scope at a start cause no warning, because the user could see them
 *     when choosing the PATHs.
 *
 * Pure.
 */
#ifndef FS_SYNC_WARNINGS_H
#define FS_SYNC_WARNINGS_H

#include "fs/sync/scope.h"
#include "proto/base/hash_table.h"
#include "proto/host_warning.h"

#define WARNINGS_OUTPUTS_MAX 3 /* renderer outputs: of the previous, installed and next tree */

/* Zeroed memory has no warning. */
struct warnings {
    struct host_warnings list; /* as of warnings_conclude; the newest of each kind come first */

    /* private */
    struct hash_table paths[HOST_WARNING_KINDS];
    kv_rev first, last, next;
    bool is_stale, knows_outside;
    struct warnings_output {
        struct file_digest source;
        struct buf paths;
        bool is_known;
    } outputs[WARNINGS_OUTPUTS_MAX]; /* in the order of their use; the last is not installed yet */
};

void warnings_release(struct warnings *self);

/* Call it at a start. The warnings that are found first are dated from the revision output_changed
 * on. */
void warnings_start(struct warnings *self, kv_rev output_changed);
/* Notes that the directory has revision. */
void warnings_advance(struct warnings *self, kv_rev revision);

/* Replaces the paths of kind. Each ends with a NUL. */
void warnings_set(struct warnings *self, enum host_warning_kind kind, const struct buf *paths);

/* Without a renderer: as export_options.outside. */
void warnings_note_outside(struct warnings *self, const char *path, bool exists);
/* Without a renderer: notes that an export has ended. Files outside the scope count as added, and
 * so cause a warning, only if they appear after the first export. */
void warnings_note_export(struct warnings *self);
/* With a renderer: remembers which files of its output for source are outside scope. */
void warnings_note_output(struct warnings *self, const struct file_set *source,
                          const struct file_set *output, const struct scope *scope);
/* With a renderer: notes that the output for source is installed, and replaces the output for the
 * source previous, which may be NULL. */
void warnings_use_output(struct warnings *self, const struct file_set *source,
                         const struct file_set *previous);

/* Replaces the paths of HOST_WARNING_EDITED, and updates list at once. These warnings belong to no
 * revision, so a command that waits for a change does not print them. */
void warnings_set_edited(struct warnings *self, const struct buf *paths);

/* Dates the new paths, and updates list. */
void warnings_conclude(struct warnings *self);

#endif
