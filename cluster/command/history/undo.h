/* Undoes commands (command_log.h): finds them, plans, and applies HISTORY_UNDO.
 * It prints nothing.
 *
 *     struct undo undo = {.client = client, .scopes = &scope, .scope_count = 1};
 *     code = undo_prepare(&undo, err);     fills in changes and obstacles
 *     code = undo_apply(&undo, err);
 *     undo_release(&undo);
 *
 * Only the command's changes in the scope are undone, with two additions: the other end of what it
 * moved into or out of the scope, and the folders above that it removed.
 */
#ifndef CLUSTER_COMMAND_HISTORY_UNDO_H
#define CLUSTER_COMMAND_HISTORY_UNDO_H

#include "cluster/command/history/command_log.h"
#include "proto/revision_set.h"

/* Fill in the first six fields, and zero the others. */
struct undo {
    struct client *client;
    const struct history_scope *scopes; /* at least one; none contains another */
    size_t scope_count;
    /* None: the last command in the scopes. One revision stands for its command. A range stands for
     * the revisions in it that the user of its last one has made on that host; if both ends are of
     * one command, as log prints it, only for those of its session. */
    const struct revision_run *wanted;
    size_t wanted_count;
    bool is_of_session; /* each range is limited to that session, and its ends are whole commands */

    /* The commands, from undo_prepare on. The note is that of the last. */
    kv_rev first, last; /* of its revisions; 0: none was found */
    kv_time time;
    size_t command_count;
    size_t kept_count;   /* of other commands in the ranges */
    bool has_mixed_ends; /* a range begins with another user or host than it ends with */
    bool has_note;
    struct note note;
    bool is_partial; /* its process has made further changes, which stay */
    /* The command is larger than the entry that the log of one file shows for the wanted
     * revision. */
    bool is_larger;
    bool is_cut; /* its first revisions are compacted, and are not undone */

    struct change_list changes;   /* from the current state to the one after the undo */
    struct change_list obstacles; /* each has difference.obstacle */
    size_t overlap_count;         /* the obstacles that are changes by others */
    kv_rev planned_at;            /* the newest revision that the plan has seen */
    kv_rev revision;              /* that undo_apply has made; 0: none */

    /* private */
    struct history_scope scope; /* the first; the others are paths */
    kv_rev containing;          /* the one wanted revision; 0: the last command */
    struct bytes only_key; /* if the command has one change: its key, and the revisions around it */
    struct revision_run only_change;
    struct buf revisions;  /* of kv_rev, ascending */
    struct buf paths;      /* of struct history_edit, sorted */
    size_t crossing_count; /* of moves into or out of the scope */
    struct bytes crossing; /* the other end of the last one */
    kv_rev crossing_revision;
    struct buf encoded_revisions, encoded_paths;
    struct arena arena;
};

/* Changes nothing. An overlap is no error. Errors:
 *   NOT_FOUND    no such command has changed the scope
 *   NOT_CAPABLE  see client_check_level
 *   and those of HISTORY_UNDO_PLAN and client_call */
enum err_code undo_prepare(struct undo *undo, struct err *err) MUST_USE;
/* Applies the undo in one revision; the store decides anew what that writes. changes is then what
 * it has written. Errors: CONFLICT, with the overlaps in obstacles; TIMEOUT if the outcome is
 * unknown; those of HISTORY_UNDO. */
enum err_code undo_apply(struct undo *undo, struct err *err) MUST_USE;
void undo_release(struct undo *undo);

/* Returns the query for all commands in the scopes. */
struct command_query undo_query(const struct undo *undo);
/* Finds the last change of an overlap that is not of the commands. ret->revision is 0 if that is
 * unknown. ret lives until the client's next call. */
void undo_find_cause(const struct undo *undo, const struct history_difference *overlap,
                     struct history_point *ret);

/* Returns what follows the name of a file in a message: "has changed since". */
const char *undo_obstacle_text(enum history_obstacle obstacle);
/* Returns a word for programs: "changed-since". */
const char *undo_obstacle_name(enum history_obstacle obstacle);

#endif
