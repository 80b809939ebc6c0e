/* Entries of the history as the page gets them (page/types.d.ts), and what its logs share. */
#ifndef CLUSTER_COMMAND_WEB_ENTRY_JANSSON_H
#define CLUSTER_COMMAND_WEB_ENTRY_JANSSON_H

#include "cluster/command/history/command_log.h"
#include "cluster/command/web/call_jansson.h"

#define WEB_ENTRIES_MAX 50
#define WEB_SEARCH_MS 1500 /* then a page ends early */

/* With it, paths are described as keys. */
extern const struct location web_keys;

json_t *web_change(struct web_call *call, const struct file_change *change);
/* Lets the entries of this call say whether a failed rollout has undone them. Needs no quorum.
 * After an error they do not say it, because the history is useful without that. */
void call_read_rollouts(struct web_call *call);
/* Names only the first named_count changes. first is the revision with which entry begins. */
json_t *web_entry(struct web_call *call, const struct log_entry *entry, kv_rev first,
                  size_t named_count);
/* The entry of a command in the log of path. With offers_undo, it has the command that reverts it.
 */
json_t *web_command_entry(struct web_call *call, const struct command_entry *entry,
                          struct bytes path, bool offers_undo);

/* Resolves the parameters "since" and "until". *ret_until is at most the newest revision. */
enum err_code call_bounds(struct web_call *call, const struct history_scope *scope,
                          kv_rev *ret_since, kv_rev *ret_until) MUST_USE;
/* Adds "floor" if compaction has ended log. */
void call_add_floor(struct web_call *call, const struct change_log *log);
/* Adds "omitted" if log has followed a rename away from an earlier history of scope. */
enum err_code call_add_omitted(struct web_call *call, const struct change_log *log,
                               struct history_scope scope) MUST_USE;

#endif
