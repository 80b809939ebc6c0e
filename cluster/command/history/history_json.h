/* The JSON forms of the history, as values of pack.h. */
#ifndef CLUSTER_COMMAND_HISTORY_HISTORY_JSON_H
#define CLUSTER_COMMAND_HISTORY_HISTORY_JSON_H

#include "cluster/command/history/undo.h"
#include "cluster/command/arguments/location.h"
#include "cluster/command/output/pack.h"

/* Adds what note says about its author. */
void history_json_add_author(struct json_t *object, const struct note *note);
/* patch may be NULL. */
struct json_t *history_json_change(const struct location *location,
                                   const struct file_change *change, const struct buf *patch);
struct json_t *history_json_pin(const struct location *location, const struct history_pin *pin);
/* An entry of the log, without its changes. */
struct json_t *history_json_entry(const struct log_entry *entry);
/* erasure is a result of erasure_find (erased.h). */
struct json_t *history_json_erasure(const struct log_entry *erasure);
/* For PACK_OPEN_LIST; the changes follow. again is the command line that reverts undo. Blocks. */
struct json_t *history_json_undo(const struct location *location, const struct undo *undo,
                                 bool is_dry_run, struct bytes again);

#endif
