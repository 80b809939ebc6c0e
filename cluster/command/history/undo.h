/* Undoes one command (command_log.h): finds it, plans, and applies HISTORY_UNDO. It prints nothing.
 *
 *     struct undo undo = {.client = client, .scope = scope, .containing = revision};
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

/* Fill in the first three fields, and zero the others. */
struct undo {
    struct client *client;
    struct history_scope scope;
    kv_rev containing; /* a revision of the command; 0: the last command in the scope */

    /* The command, from undo_prepare on */
    kv_rev first, last; /* of its revisions; 0: none was found */
    kv_time time;
    bool has_note;
    struct note note;
    bool is_partial; /* its process has made further changes, which stay */
    bool is_cut;     /* its beginning may be compacted, and then stays */

    struct change_list changes;   /* from the current state to the one after the undo */
    struct change_list obstacles; /* each has difference.obstacle */
    size_t overlap_count;         /* of them */
    kv_rev revision;              /* that undo_apply has made; 0: none */

    /* private */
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
 *   NOT_CAPABLE  the cluster has a member of an earlier release
 *   and those of HISTORY_UNDO_PLAN and client_call */
enum err_code undo_prepare(struct undo *undo, struct err *err) MUST_USE;
/* Applies the undo in one revision; the store decides anew what that writes. changes is then what
 * it has written. Errors: CONFLICT, with the overlaps in obstacles; TIMEOUT if the outcome is
 * unknown; those of HISTORY_UNDO. */
enum err_code undo_apply(struct undo *undo, struct err *err) MUST_USE;
void undo_release(struct undo *undo);

/* Returns what follows the name of a file in a message: "has changed since". */
const char *undo_obstacle_text(enum history_obstacle obstacle);
/* Returns a word for programs: "changed-since". */
const char *undo_obstacle_name(enum history_obstacle obstacle);

#endif
