/* Decides when "sync --once" ends, and with which result.
 *
 * It waits for one verdict on a state that the source has confirmed since the start, and takes no
 * later state, so a busy source cannot keep it running. Then it waits for the installation and the
 * commands, which have time limits. A command that has failed in an earlier run is repeated.
 *
 * Loop thread only.
 */
#ifndef FS_HOST_ONE_SHOT_H
#define FS_HOST_ONE_SHOT_H

#include "fs/host/host.h"
#include "fs/sync/engine.h"

/* Zero it first. */
struct one_shot {
    bool has_verdict; /* the state is accepted or has failed, so no further check may begin */

    /* private */
    struct err failure; /* why the accepted files are not the newest */
    int64_t stall_ns;   /* when the source counts as stalled, unless there is progress */
    uint64_t seed_bytes;
    bool has_run_hook; /* in this process; otherwise a stored failure is repeated once */
};

/* Call it before each turn of the gate, once shown has a copy. Returns as mirror_turn does. */
int64_t one_shot_turn(struct one_shot *shot, const struct host *host, struct engine *engine);
/* Returns true at the end, and then sets *ret, whose code is OK after a success. hook may be NULL.
 */
bool one_shot_is_over(struct one_shot *shot, const struct engine_state *state, struct hook *hook,
                      struct err *ret);

#endif
