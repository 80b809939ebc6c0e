/* Keeps the confirmed state of a folder, and the target, as pins. So a rollout can be undone, and a
 * new host be seeded, after any compaction. Callers must not rely on the pins: a folder may be too
 * large for a pin, or a compaction may come before the pin is made. Such a failure is logged.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_FLEET_ROLLOUT_KEPT_STATES_H
#define CLUSTER_FLEET_ROLLOUT_KEPT_STATES_H

#include "cluster/fleet/rollout/rollouts.h"
#include "cluster/fleet/rollout/task.h"

enum kept_kind { KEPT_CONFIRMED, KEPT_TARGET, KEPT_COUNT };

struct kept_wish {
    kv_rev name;   /* for rollout_pin_name; 0: no pin is wanted */
    kv_rev source; /* the last revision that has this state */
};

struct kept_states {
    struct task task; /* the caller fills in its first fields; all else is zeroed */

    /* private */
    struct {
        kv_rev name;
        kv_rev pin;    /* the revision at which queries read the pin; 0: no pin is known */
        bool is_tried; /* its creation was requested, and is not to be repeated */
    } states[KEPT_COUNT];
    enum { KEPT_UNKNOWN, KEPT_LISTING, KEPT_CHANGING, KEPT_SETTLED } phase;
    enum kept_kind pinning; /* which pin is being created; KEPT_COUNT: none */
    int64_t pause_until_ms;
    kv_rev logged; /* the highest name whose failure was logged */
};

/* Creates the wanted pins of folder, and releases the folder's other rollout pins. Returns true
 * once that is done, as far as possible. Call it until it returns true, and from time to time
 * afterwards. */
bool kept_states_turn(struct kept_states *kept, const struct rollouts_options *options,
                      struct bytes folder, const struct kept_wish wishes[KEPT_COUNT],
                      int64_t now_ms);
/* Returns the revision at which queries read the pin with this name, or 0 if no such pin is
 * known. */
kv_rev kept_states_find(const struct kept_states *kept, kv_rev name);

#endif
