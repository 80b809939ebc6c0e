/* The setting that limits the feature level, so that an upgrade can be tried and taken back.
 *
 * Its key is not below KV_CONFIG_PREFIX, because it must be stored before the upgrade: every
 * release refuses a setting that it does not know, but accepts this key. For the same reason, the
 * value is not validated when it is written. The setting affects only what a leader proposes, and
 * never how an entry is applied.
 *
 * A limit below LEVEL_SERVED *holds* the level. To ignore it would destroy the way back, so the
 * cluster only serves reads until the key is deleted.
 */
#ifndef CLUSTER_LEVEL_PIN_H
#define CLUSTER_LEVEL_PIN_H

#include "cluster/member/part/common.h"

#define LEVEL_PIN_KEY KV_PIN_PREFIX "level"

/* Sets ret to the highest level from current to wanted that the setting in store allows. If the
 * setting is not a number or cannot be read, that is current, because a rise cannot be undone.
 * Returns false if it cannot be read, so that it may not even exist. */
bool level_pin_limit(struct store *store, unsigned current, unsigned wanted, unsigned *ret);

/* Returns LEVEL_SERVED, except for the members of tests that write the logs of old releases. */
unsigned level_served_by(const struct common *common);

/* Returns true if the store has the current setting and level: it has applied an entry of this
 * term. */
bool level_store_is_current(const struct common *common);

/* cluster/member/upgrade.h says what a member does in each state. */
enum level_state {
    LEVEL_STATE_SERVING,
    LEVEL_STATE_RISING,
    LEVEL_STATE_UNREADABLE,
    LEVEL_STATE_HELD
};

/* Returns the state as far as this member has applied the log. */
enum level_state level_state_of(const struct common *common);
/* Returns why a member in that state saves nothing, and the remedy; NULL if none is needed. */
const char *level_problem(enum level_state state);

/* Returns true if request may be proposed despite that problem: it deletes the setting, only reads,
 * or logs a client in. An empty transaction may not: see kv_status.lacks_level. */
bool level_pin_admits(const struct kv_request *request);

#endif
