/* The place that is mounted on: made ready, and given back. */
#ifndef FS_MOUNTPOINT_H
#define FS_MOUNTPOINT_H

#include <stdbool.h>

#include "proto/base/err.h"

/* Gives the absolute path of the folder, which the caller frees. A mount whose daemon died stays
 * there, so that a start that fails does not uncover the folder. Errors: NOT_FOUND; INVALID no
 * folder; EXISTS a live mount of ours is there. */
enum err_code mountpoint_prepare(const char *path, char **ret_path, struct err *err) MUST_USE;

/* Returns the path that mountpoint_prepare would give, without entering the folder, whose mount may
 * be frozen. If path cannot be resolved, the result is a copy of it. The caller frees it. */
char *mountpoint_resolve(const char *path);

/* Whether a filesystem of ours is mounted on this absolute path (in /proc/self/mountinfo). */
bool mountpoint_is_ours(const char *path);
/* Likewise, and the minor number of its device. */
bool mountpoint_device(const char *path, unsigned *ret_minor);

/* Takes the mount away, and dead ones below it. lazy: also while it is in use, or dead. INVALID:
 * nothing of ours is there; BUSY: still in use after two seconds; IO with the reason. */
enum err_code mountpoint_unmount(const char *path, bool lazy, struct err *err) MUST_USE;
/* Takes away what daemons that died left on this absolute path. */
enum err_code mountpoint_clear(const char *path, struct err *err) MUST_USE;

#endif
