/* DATA/log, the standard error of a daemon in the background, and its rotation.
 *
 * A rotation is one rename to DATA/log.1, so a crash loses no line, and it needs no free space. A
 * daemon and its keeper share the file. Each notices the other's rotation, or that of a tool such
 * as logrotate, before its next message. The new file gets the group and mode of the old one.
 *
 * Any thread.
 */
#ifndef CLUSTER_LOG_FILE_H
#define CLUSTER_LOG_FILE_H

#include <stdbool.h>

/* Rotates the log in the open data folder if it exceeds 1 MiB, and makes standard error refer to
 * the current one. Returns false, and leaves standard error as it is, if that cannot be opened. */
bool log_file_attach(int folder);

#endif
