/* Startup checks for features that the data folder's filesystem or this host's LevelDB may lack:
 * hard links and snappy compression. */
#ifndef MVCC_PREFLIGHT_H
#define MVCC_PREFLIGHT_H

/* Calls say with one line for each such thing. The folder is locked by the caller. A trial that
 * fails for another reason, such as a full disk, says nothing. Blocks; the process must not fork
 * afterwards. */
void preflight_check(const char *data_folder, void (*say)(void *context, const char *line),
                     void *context);

#endif
