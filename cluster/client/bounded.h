/* Bounds the time of file operations on a path that may be in a frozen mount.
 *
 * Such an operation cannot be interrupted, not even by SIGKILL, once the daemon has read its
 * request. So it runs in a child process, which is abandoned after the patience (patience.h).
 */
#ifndef CLUSTER_BOUNDED_H
#define CLUSTER_BOUNDED_H

#include "proto/base/err.h"

/* Runs work(path) in a child without open files, and returns its code, error and text. work may
 * leave *ret_text NULL. The caller frees the text, and may pass NULL to discard it. path may be
 * NULL if work accepts that. timeout_ms is at least a second; 0 selects the default, and a negative
 * one means no limit. Further errors: IO (no result in time, or no child). */
enum err_code bounded_call(enum err_code (*work)(const char *path, char **ret_text,
                                                 struct err *err),
                           const char *path, int timeout_ms, char **ret_text,
                           struct err *err) MUST_USE;
/* Fails with IO if the filesystem of path does not respond. Any response is fine, also an error. */
enum err_code bounded_check_mount(const char *path, struct err *err) MUST_USE;

#endif
