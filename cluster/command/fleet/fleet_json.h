/* The JSON forms of hosts, rollouts and waits, as values of pack.h. Pure. */
#ifndef CLUSTER_COMMAND_FLEET_FLEET_JSON_H
#define CLUSTER_COMMAND_FLEET_FLEET_JSON_H

#include "cluster/command/fleet/host_wait.h"
#include "cluster/command/output/pack.h"

struct json_t *fleet_json_hosts(const struct survey *survey);
/* path is the folder as the user knows it. */
struct json_t *fleet_json_rollout(const struct rollout_view *view, struct bytes path, kv_time now);
struct json_t *fleet_json_pause(const struct rollout_pause *pause);
/* Returns those of a list (proto/rollout_actions.h) that overlap folder. */
struct json_t *fleet_json_actions(struct bytes list, struct bytes folder);
struct json_t *fleet_json_advice(const struct rollout_advice *advice);
/* The result must have hosts or staged changes. */
struct json_t *fleet_json_wait(const struct host_wait *wait);
/* The hosts with their verdict; NULL if survey is NULL or concerns no host. */
struct json_t *fleet_json_concerned(const struct survey *survey);

#endif
