/* Records who gives a command of "rollout", and why (proto/rollout_actions.h). Blocks. */
#ifndef CLUSTER_COMMAND_FLEET_ROLLOUT_SIGNATURE_H
#define CLUSTER_COMMAND_FLEET_ROLLOUT_SIGNATURE_H

#include "cluster/client/client.h"
#include "cluster/command/options.h"
#include "cluster/fleet/fleet_txn.h"
#include "proto/rollout_actions.h"

/* Validates a reason, and stores it as OPTION_TEXT does. */
int signature_take_reason(const struct option_use *use);
/* Makes an action of the calling user, at the present time. reason is valid, or NULL. Errors: those
 * of client_call. */
enum err_code signature_make(struct client *client, enum rollout_action_kind kind,
                             const char *reason, struct rollout_action *ret,
                             struct err *err) MUST_USE;
/* Extends txn so that it adds action to the stored list, unless the kind of action is NONE. Errors:
 * those of client_call. After an error, txn is released. */
enum err_code signature_add(struct client *client, struct bytes folder,
                            const struct rollout_action *action, struct fleet_txn *txn,
                            struct err *err) MUST_USE;

#endif
