/* Reads the inotify watches of a process from /proc/PID/fdinfo. It never accesses the watched
 * filesystem, which may be frozen. Any thread. */
#ifndef PROTO_BASE_WATCHER_H
#define PROTO_BASE_WATCHER_H

#include "proto/base/proc.h"

#define WATCHER_HANDLE_MAX 32 /* bytes; FUSE's handles have 12 */

struct watcher {
    uint64_t ino; /* st_ino of what is watched */
    int handle_type;
    uint32_t handle_size; /* 0: not known */
    uint8_t handle[WATCHER_HANDLE_MAX];
};

/* Calls visit for each watch of process on device, an st_dev. UNKNOWN: there may be others. */
typedef void (*watcher_visit)(void *context, const struct watcher *watcher);
enum proc_answer watcher_each(pid_t process, dev_t device, watcher_visit visit, void *context);
/* Parses a line of fdinfo. Returns false unless it describes a watch on device. */
bool watcher_parse(const char *line, dev_t device, struct watcher *ret);

#endif
