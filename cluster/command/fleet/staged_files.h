/* Names the files that differ from a folder's confirmed state, and who has changed each one last.
 * Files that differ only in their times are left out.
 *
 * Blocks.
 */
#ifndef CLUSTER_COMMAND_FLEET_STAGED_FILES_H
#define CLUSTER_COMMAND_FLEET_STAGED_FILES_H

#include "cluster/command/history/reader.h"
#include "cluster/fleet/rollout_overview.h"

struct staged_files {
    struct bytes folder;
    struct change_list changes;
    const struct note **notes; /* of each change; NULL: its author is unknown */
    struct err err;            /* if it has a code, the files are unknown */
};

/* Reads the changes that are unconfirmed in view, up to revision. ret borrows the folder. */
void staged_files_read(struct client *client, const struct rollout_view *view, kv_rev revision,
                       struct staged_files *ret);
/* Appends a line for each author, with its first files, under heading. Without files: nothing. */
void staged_files_format(const struct staged_files *files, const char *heading, struct buf *ret);
/* Returns an array (pack.h) of all files, or NULL if they are unknown. */
struct json_t *staged_files_json(const struct staged_files *files);
void staged_files_release(struct staged_files *files);

/* Returns true if changes are unconfirmed, and the confirmed state is compacted and has no pin. */
bool staged_files_is_undo_impossible(struct client *client, const struct rollout_view *view);
/* Returns true, and appends a warning, if the confirmed state has no pin and cannot get one. */
bool staged_files_explain_missing_pin(struct client *client, const struct rollout_view *view,
                                      struct buf *ret);

#endif
