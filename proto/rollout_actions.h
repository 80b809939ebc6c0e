/* What people have done to rollouts and pauses, for display. No decision depends on it.
 *
 * One key lists the last actions of all folders, newest first. A command on a member rewrites it in
 * the transaction of its request or pause, guarded by the mod revision, so the list has exactly the
 * actions that were stored. Members of 2.0 ignore the key, and their commands add nothing to it.
 *
 * Invariants
 *   - A list has at most ROLLOUT_ACTIONS_MAX actions, and ROLLOUT_FOLDER_ACTIONS_MAX of one folder.
 *
 * The encoding is described in mvcc/FORMAT. Readers skip unknown fields, and malformed actions or
 * those of an unknown kind. No text is escaped.
 *
 * Pure.
 */
#ifndef PROTO_ROLLOUT_ACTIONS_H
#define PROTO_ROLLOUT_ACTIONS_H

#include "proto/rollout.h"

#define ROLLOUT_ACTIONS_KEY ROLLOUT_PREFIX "actions"
#define ROLLOUT_ACTIONS_MAX 128
#define ROLLOUT_FOLDER_ACTIONS_MAX 8

/* Appends nothing for ROLLOUT_ACTION_NONE. */
void rollout_action_encode(const struct rollout_action *action, struct buf *ret);
/* Returns zeros if from is empty or malformed. */
struct rollout_action rollout_action_decode(struct bytes from);
/* Returns a name such as "abort". kind is not NONE. */
const char *rollout_action_name(enum rollout_action_kind kind);
/* Appends "aborted by USER@HOST: REASON", without the author or the reason if it is empty. */
void rollout_action_format(const struct rollout_action *action, struct buf *ret);

/* Reads the next action of a folder at, above or below wanted. *ret_folder borrows from the list.
 * Returns false at its end. */
bool rollout_actions_next(struct cursor *list, struct bytes wanted, struct bytes *ret_folder,
                          struct rollout_action *ret) MUST_USE;
/* Returns true if the list has an action of exactly this folder. */
bool rollout_actions_have_folder(struct bytes list, struct bytes folder);

/* These two append a new list to ret. */

/* Adds action as the newest, and drops the oldest ones beyond the limits. */
void rollout_actions_add(struct bytes list, struct bytes folder,
                         const struct rollout_action *action, struct buf *ret);
/* Keeps the actions at, above or below folder. */
void rollout_actions_keep_overlapping(struct bytes list, struct bytes folder, struct buf *ret);

#endif
