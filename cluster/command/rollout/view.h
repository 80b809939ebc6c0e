/* Reads the stored state of rollouts (proto/rollout.h). It uses only plain reads of single keys.
 * Errors: CORRUPT a record is damaged; those of client_call. Blocks.
 */
#ifndef CLUSTER_COMMAND_ROLLOUT_VIEW_H
#define CLUSTER_COMMAND_ROLLOUT_VIEW_H

#include "cluster/client/client.h"
#include "proto/rollout.h"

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
/* Returns the first of the list that contains folder or lies in it, or NULL. */
const struct bytes *rollout_list_find(const struct rollout_list *list, struct bytes folder);

struct rollout_view {
    struct bytes folder;                  /* borrowed */
    struct rollout_record record;         /* without a stored one: zeros, and ENDED */
    kv_rev create_revision, mod_revision; /* of the record; 0: there is none */
    kv_rev waiting_first, waiting_last;   /* the changes that no rollout has taken; 0: none */
    kv_rev revision;                      /* the view has all changes up to it */
};

enum err_code rollout_view_read(struct client *client, struct bytes folder,
                                struct rollout_view *ret, struct err *err) MUST_USE;
/* Returns the last revision with the confirmed state if the folder has unconfirmed changes, and
 * otherwise 0. */
kv_rev rollout_view_base(const struct rollout_view *view);

/* Appends the folder of scope, as the keys of rollouts name it. */
void rollout_folder_of_scope(const struct history_scope *scope, struct buf *ret);

#endif
