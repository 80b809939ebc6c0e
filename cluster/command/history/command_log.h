/* The log as commands: the revisions of one process are one entry (command_rule.h).
 *
 * Entries come in the order of their last revisions, newest first. The revisions of two commands
 * may interleave. An entry has the net effect of its command: a file that the command created and
 * removed again is not in it, and neither is an editor's swap file. A command without any other
 * effect has no entry. Like change_log.h, the log follows a scope to its earlier name.
 *
 * The cost of an entry depends on the size of its command, not on the length of the history.
 */
#ifndef CLUSTER_COMMAND_HISTORY_COMMAND_LOG_H
#define CLUSTER_COMMAND_HISTORY_COMMAND_LOG_H

#include "cluster/command/history/command_effect.h"

struct command_log;

/* Zeroed fields select everything. */
struct command_query {
    const struct history_scope *scopes; /* at least one, with their current names */
    size_t scope_count;
    /* Only revisions above since, up to and including until. A command may be cut by them. */
    kv_rev since, until;
    /* Only commands whose last revision is at most this one. For the next page, pass the revision
     * of the last entry minus 1. The scopes have the names that they had then. */
    kv_rev ended_by;
    /* Only the command that made this revision, with its earlier and later revisions. There is no
     * entry if the revision changed no scope. The scopes have the names that they had then. */
    kv_rev containing;
    const char *author; /* only commands for which describe_author_matches is true */
    bool is_local;      /* needs no quorum: until is set, and this member has it */
    /* Saves time: most entries without a deletion are left out, or have no changes. */
    bool only_deletions;
    /* Saves requests. The sources (command_log_source) are then further than the entries need. */
    bool is_read_to_end;
};

struct command_entry {
    /* The number, time and note of the last revision, and the net changes in the order of keys.
     * Each change compares the state before the command first changed that key (before_revision)
     * with the state after it last did (after_revision). Others may have changed it in between. */
    struct log_entry net;
    const kv_rev *revisions;         /* those that changed a scope, ascending */
    size_t revision_count;           /* at least 1 */
    const struct effect_move *moves; /* the renames of these revisions, ascending */
    /* The process wrote without a pause for longer than an entry may be, so it has further ones. */
    bool is_partial;
};

/* Copies query, and what it refers to. */
struct command_log *command_log_new(struct client *client, const struct command_query *query);
void command_log_free(struct command_log *log);

/* Sets *ret to the next entry, which lives until the next call, or to NULL at the end. The last
 * command below a path is the first entry. Errors: those of client_call; COMPACTED and FUTURE for
 * the revision in containing. */
enum err_code command_log_next(struct command_log *log, const struct command_entry **ret,
                               struct err *err) MUST_USE;
/* Bounds a search that skips many commands. Once deadline_ms (patience.h) has passed and
 * command_log_next has skipped a command, it returns without an entry. command_log_position
 * distinguishes that from the end of the log. */
void command_log_set_deadline(struct command_log *log, int64_t deadline_ms);
/* Returns the value of ended_by that continues the log after the last call; 0: it has ended. */
kv_rev command_log_position(const struct command_log *log);
/* Returns the name that the scope at index had at that position. It lives as long as log. */
struct bytes command_log_name(const struct command_log *log, size_t index);
/* Returns the log of the scope at index, for change_log_floor and change_log_find_omitted. */
const struct change_log *command_log_source(const struct command_log *log, size_t index);

#endif
