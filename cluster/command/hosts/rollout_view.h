/* Reads the stored state of rollouts (proto/rollout.h).
 * Errors: CORRUPT a record is damaged; those of client_call. Blocks.
 */
#ifndef CLUSTER_COMMAND_ROLLOUT_VIEW_H
#define CLUSTER_COMMAND_ROLLOUT_VIEW_H

#include "cluster/client/client.h"
#include "cluster/fleet/rollout_overview.h"

/* The folders that have a policy. Zeroed memory is an empty list. */
struct rollout_list {
    struct bytes folders[ROLLOUT_FOLDERS_MAX];
    size_t count;
    kv_rev mod_revision;
    struct buf stored; /* the memory of folders */
};

/* Replaces the contents of list. */
enum err_code rollout_list_read(struct client *client, struct rollout_list *list,
                                struct err *err) MUST_USE;
void rollout_list_release(struct rollout_list *list);
/* Returns the first folder of the list that contains folder or lies in it, or NULL. */
const struct bytes *rollout_list_find(const struct rollout_list *list, struct bytes folder);

/* The paused folders (proto/rollout_pause.h). Zeroed memory is an empty list. */
struct pause_list {
    struct buf stored;
    kv_rev mod_revision;
};

/* Replaces the contents of list. serializable is as in struct kv_range. */
enum err_code pause_list_read(struct client *client, bool serializable, struct pause_list *list,
                              struct err *err) MUST_USE;
void pause_list_release(struct pause_list *list);
/* Finds the pause of folder, or else the first one that overlaps it. ret borrows from list. */
bool pause_list_find(const struct pause_list *list, struct bytes folder,
                     struct rollout_pause *ret) MUST_USE;

/* The last actions (proto/rollout_actions.h). Zeroed memory is an empty list; release stored. */
struct action_list {
    struct buf stored;
    kv_rev mod_revision;
};

/* Replaces the contents of list. */
enum err_code action_list_read(struct client *client, struct action_list *list,
                               struct err *err) MUST_USE;

enum err_code rollout_view_read(struct client *client, struct bytes folder,
                                struct rollout_view *ret, struct err *err) MUST_USE;
/* As rollout_view_read, from the member's own state: it needs no leader, and may be outdated. */
enum err_code rollout_view_poll(struct client *client, struct bytes folder,
                                struct rollout_view *ret, struct err *err) MUST_USE;
/* Replaces the contents of overview. serializable is as in struct kv_range. */
enum err_code rollout_overview_read(struct client *client, bool serializable,
                                    struct rollout_overview *overview, struct err *err) MUST_USE;

/* Appends the folder of scope, as the keys of rollouts name it. */
void rollout_folder_of_scope(const struct history_scope *scope, struct buf *ret);

#endif
