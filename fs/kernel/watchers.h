/* Who watches: the inotify watches of every process on this mount, as the kernel shows them in
 * /proc/PID/fdinfo. What a watch names is a node: its file's st_ino, and the handle by which
 * open_by_handle_at(2) finds that very node.
 *
 * A look reads a line for each open descriptor of the host: a few ms where there are hundreds of processes.
 * So a look is due again only after LOOK_SHARE times the CPU time of the last one (at least LOOK_MS_MIN, at most
 * LOOK_MS_MAX): at most one part in LOOK_SHARE of a core goes there, however much changes. What was seen
 * to be watched is believed until the next look; what was not has to wait for it.
 *
 * Without CAP_SYS_PTRACE, some processes cannot be read. The result is then partial: anything may be watched.
 *
 * One thread at a time: that of the search, and then the notifier's.
 */
#ifndef FS_WATCHERS_H
#define FS_WATCHERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/watcher.h"

#define WATCHERS_LOOK_SHARE 50
#define WATCHERS_LOOK_MS_MIN 20
#define WATCHERS_LOOK_MS_MAX 2000
#define WATCHERS_MAX 65536 /* watches of one mount; with more, the result is partial */

struct watchers;

/* is_private: only the daemon's user can use the mount. */
struct watchers *watchers_new(bool is_private);
void watchers_free(struct watchers *watchers);          /* NULL is fine */

/* Reads who watches on the filesystem with this device number (as stat says it). */
void watchers_look(struct watchers *watchers, uint64_t device);
/* When the next look is due, by fs_now_ms; 0: at once. */
int64_t watchers_due_ms(const struct watchers *watchers);
/* Returns true if the last look may have missed a watch. */
bool watchers_are_partial(const struct watchers *watchers);
/* The first watch of ino at or after *place, which is moved on; NULL: there is no other. Begin at 0. */
const struct watcher *watchers_find(const struct watchers *watchers, uint64_t ino, size_t *place);

/* Returns what a look would find for a watch on the node with this nodeid. */
struct watcher watcher_of_node(uint64_t ino, uint64_t node);
/* Returns the nodeid in the handle of watcher. */
uint64_t watcher_node(const struct watcher *watcher);

#endif
