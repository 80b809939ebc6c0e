/* Reads the facts for rollout_advise from a member. What cannot be read is left out. Blocks. */
#ifndef CLUSTER_COMMAND_FLEET_ADVICE_READER_H
#define CLUSTER_COMMAND_FLEET_ADVICE_READER_H

#include "cluster/command/fleet/rollout_advice.h"
#include "cluster/command/arguments/location.h"
#include "cluster/command/hosts/survey.h"

/* Returns a complete survey of all hosts, which the caller frees; NULL after an error. */
struct survey *advice_survey(struct client *client);
/* Commands name the folder by its path if location has one. location may be NULL. So may survey;
 * the hosts are then read if they matter. */
void advice_read(struct client *client, const struct location *location,
                 const struct rollout_view *view, const struct survey *survey,
                 struct rollout_advice *ret);
/* Prints on standard error what a publish to location has to wait for, if that is unusual. */
void advice_print_for_publish(struct client *client, const struct location *location);

#endif
