/* Decides how long the start of a sync client waits for the changes that it has missed.
 *
 * It waits for one verdict on a state that the source has confirmed, and then for its installation.
 * It takes no later state meanwhile, so a busy source cannot keep it waiting. A host must boot
 * without a network, so it gives up at an outage, or after HOST_TRIAL_PATIENCE_MS of silence. It
 * waits no longer than that for --on-change either.
 *
 * Loop thread only.
 */
#ifndef FS_HOST_START_WAIT_H
#define FS_HOST_START_WAIT_H

#include "fs/host/host.h"
#include "fs/sync/engine.h"

/* Until the verdict. A service manager would end a longer start, and with it the download. */
#define START_WAIT_MAX_MS 300000

enum start_wait {
    START_AWAITS_VERDICT,
    START_AWAITS_FILES, /* no check may begin */
    START_WAIT_IS_OVER,
};

/* Advances *wait. Call it after each turn of the engine. Returns as mirror_turn does. */
int64_t start_wait_turn(enum start_wait *wait, const struct host *host, struct engine *engine);

#endif
