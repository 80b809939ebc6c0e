/* The log of a file or folder as data: its revisions, newest first, with authors and changes.
 *
 * The log follows the scope to its earlier name when it, or a folder above it, was renamed, and
 * a file also when a publish has renamed it (mvcc/history/published_moves.h). It recognises the two
 * ways in which editors save by rename, and reports them as a modification:
 *
 *     write tmp; rename tmp f           The log of f stays with f.
 *     rename f f~; write f; delete f~   The change is relative to f before the rename.
 *
 * Changes of the files tmp and f~ are left out of a folder's log if their names and short lives
 * identify them as temporary; a backup that stays, or that overwrites a file, is reported.
 *
 * A revision that only finishes an earlier save (AUTHOR_FINISHING) is left out too.
 *
 * All of this needs notes (proto/author.h); without them, a rename is a
 * deletion and a creation.
 */
#ifndef CLUSTER_COMMAND_HISTORY_CHANGE_LOG_H
#define CLUSTER_COMMAND_HISTORY_CHANGE_LOG_H

#include "cluster/command/history/reader.h"

struct change_log;

struct log_entry {
    kv_rev revision;
    kv_time time;
    bool has_note; /* otherwise the author is unknown */
    struct note note;
    const struct file_change *changes;
    size_t change_count; /* at least 1, except with change_log_filter */
    bool is_cut;         /* there are more changes; see change_log_skim */
    /* Changes that the next entries will probably have. */
    const struct file_change *expected;
    size_t expected_count;
};

/* A revision of the log, without its changes. */
struct log_step {
    kv_rev revision;
    kv_time time;
    /* Zeroed if there is none. Its renames are only the moves that concern the scope; that of a
     * folder above it has become one of the scope. */
    struct note note;
    bool has_note;
    struct history_scope scope;            /* with its name at that revision */
    struct bytes earlier_name;             /* not empty: the log follows a rename from this name */
    const struct note_rename *all_renames; /* as the revision has noted them */
    size_t all_rename_count;
    bool may_delete; /* always true, unless the filter wants only deletions */
};

/* What the reader of a log needs. Zeroed fields select everything. */
struct log_filter {
    const char *author; /* for describe_author_matches */
    bool only_deletions;
};

/* Reports the revisions above since, up to and including until. scope has the current name. Except
 * for the root, the log therefore searches the later revisions for renames. So the log of the root
 * shows the temporary file of a save that has not ended at until. */
struct change_log *change_log_new(struct client *client, struct history_scope scope, kv_rev since,
                                  kv_rev until);
/* Makes the log cheaper. It begins at until, which this member must have, so it needs no quorum and
 * follows no later rename. Of a revision without renames, it reads only one page of changes. */
void change_log_skim(struct change_log *log);
/* Says that the scope has the name that it had at revision, so later renames are not followed. */
void change_log_name_is_of(struct change_log *log, kv_rev revision);
/* Saves the requests for most revisions that filter rejects: their entries have no changes. The
 * caller must still filter the others. Call it before the first entry; the author is borrowed. */
void change_log_filter(struct change_log *log, struct log_filter filter);
void change_log_free(struct change_log *log);

/* Sets *ret to the next entry, which lives until the next call, or to NULL at the end. */
enum err_code change_log_next(struct change_log *log, const struct log_entry **ret,
                              struct err *err) MUST_USE;
/* As change_log_next, but it sends no request for a revision, unless that may have renamed the
 * scope. It includes revisions without a visible change. Use only one of the two with a log. */
enum err_code change_log_next_step(struct change_log *log, const struct log_step **ret,
                                   struct err *err) MUST_USE;
/* Finds how far back a new log of the last step's scope may begin without missing a rename of it,
 * or passing the floor. Without certainty, *ret is the revision of that step. */
enum err_code change_log_find_unrenamed(struct change_log *log, kv_rev *ret,
                                        struct err *err) MUST_USE;
/* After the end: returns the oldest readable revision and its time (0: unknown) if compaction has
 * deleted revisions above since, and otherwise 0. */
kv_rev change_log_floor(const struct change_log *log, kv_time *ret_time);
/* Returns the name that the scope had before the entries so far. It lives until the next call. */
struct bytes change_log_name(const struct change_log *log);
/* Returns the name that the scope had at a revision that the log has reached. It lives as long as
 * log. */
struct bytes change_log_name_at(const struct change_log *log, kv_rev revision);
/* Returns the revision that gave the scope its current name, if the log has passed it; or 0. */
kv_rev change_log_renamed(const struct change_log *log);
/* Finds the history that the log omits because it has followed that rename. If another file or
 * folder had the name of scope before, sets *ret_until to the revision that removed or replaced it.
 * Otherwise, and after an error, *ret_until is 0. */
enum err_code change_log_find_omitted(const struct change_log *log, struct history_scope scope,
                                      kv_rev *ret_until, struct err *err) MUST_USE;

#endif
