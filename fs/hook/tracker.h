/* Finds the keys for which --on-change has to run, by keeping a ledger equal to the kv. The ledger
 * (ledger.h) has a fingerprint of each key, and makes a key pending when that changes.
 *
 * Watches note which keys have changed, and an update reads those at one revision. At first, and
 * whenever the watches have missed something, an update scans all keys. An unfinished file
 * (proto/meta.h), which its writer may still have open, is left out until it is finished.
 *
 * Loop thread only.
 */
#ifndef FS_HOOK_TRACKER_H
#define FS_HOOK_TRACKER_H

#include "fs/hook/ledger.h"

struct hook_tracker;

/* Everything is borrowed until tracker_free. */
struct tracker_options {
    struct kv *kv;
    struct bytes prefix;
    struct ledger *ledger;
    bool is_strict; /* an update with changes fails unless the kv is current */
    /* A key has changed. is_lost: anything may have, and revisions may have another meaning. */
    void (*changed)(void *context, bool is_lost);
    /* The ledger has the state of revision. 0: the update has failed, and may be repeated. */
    void (*updated)(void *context, kv_rev revision);
    void *context;
};

struct hook_tracker *tracker_new(const struct tracker_options *options);
/* No callback runs afterwards. The memory is freed when the kv has ended all requests. */
void tracker_free(struct hook_tracker *tracker);

/* Returns true if the ledger is known to be out of date. */
bool tracker_has_changes(const struct hook_tracker *tracker);
/* Notes that a command has ended, which may have read any version of the keys that have changed
 * since the last update. If such versions differ, their key counts as changed even if it is back in
 * its former state. */
void tracker_note_reader(struct hook_tracker *tracker);
/* Begins an update, one at a time. If there are no changes now, it only confirms the ledger, and
 * fails if it finds any. updated runs later. */
void tracker_update(struct hook_tracker *tracker);

#endif
