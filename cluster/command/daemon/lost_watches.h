/* Names the programs that lose their inotify watches when a mount ends. Few of them watch the next
 * mount on the same folder, so they would miss every later change. */
#ifndef CLUSTER_COMMAND_LOST_WATCHES_H
#define CLUSTER_COMMAND_LOST_WATCHES_H

/* Lists the programs that watch the mount of the folder data, as far as /proc shows them. Call it
 * before the mount ends. Returns NULL if there are none; the caller frees the text. */
char *lost_watches_find(const char *data);
/* Prints a warning for a result of lost_watches_find, unless that is NULL. */
void lost_watches_warn(const char *command, const char *programs);

#endif
