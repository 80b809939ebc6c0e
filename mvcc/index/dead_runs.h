/* Remembers long runs of keys that are not live, so that an index_cursor steps over each with one
 * seek. Column k keeps deleted keys as history; without this, a folder that once had many files
 * would cost as much to rename, or to list in a snapshot, as if it still had them.
 *
 *     column k    /f/a  /f/job-1 ... /f/job-20000  /f/kept
 *                      |<--------- a run -------->|
 *
 * A run is an interval [from, to) of row keys, whose ends do not lie within the rows of a key. It
 * holds at the revision of the walk that found it. If no key was put after that revision, the
 * run is *open*: it holds at all later revisions, because each creation cuts its key out.
 *
 * Invariants
 *   - A put is reported before a view can show it, and in the order of revisions.
 *   - Any run can be dropped at any time; no result depends on them.
 *   - Nothing is stored or replicated. There are no runs when a store is opened.
 *
 * Any thread: calls take a lock, and do no I/O.
 */
#ifndef MVCC_INDEX_DEAD_RUNS_H
#define MVCC_INDEX_DEAD_RUNS_H

#include "proto/kv.h"

#define DEAD_RUN_KEYS_MIN 64 /* fewer are not worth a run */

struct dead_runs;

/* For a store that is at revision. */
struct dead_runs *dead_runs_new(kv_rev revision);
void dead_runs_free(struct dead_runs *runs); /* accepts NULL */

/* Reports that key gets a live version at revision. is_new: it had none. Accepts NULL. */
void dead_runs_note_put(struct dead_runs *runs, struct bytes key, kv_rev revision, bool is_new);
/* Reports that a view which has all changes up to at has no live key in [from, to) at that
 * revision. */
void dead_runs_add(struct dead_runs *runs, struct bytes from, struct bytes to, kv_rev at);

/* Returns true if a run that holds at revision at overlaps [from, to). */
bool dead_runs_overlap(struct dead_runs *runs, struct bytes from, struct bytes to, kv_rev at);
/* If such a run contains *position, moves that to the end of the run and returns true. */
bool dead_runs_skip(struct dead_runs *runs, struct buf *position, kv_rev at);

#endif
