/* Reads the files of /proc/PID. All functions fail for a process that has ended, and if /proc
 * describes another PID namespace (proc_mount.h). Any thread. */
#ifndef FS_TREE_PROC_FILE_H
#define FS_TREE_PROC_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/stat.h>
#include <sys/types.h>

/* proc_pid_stat(5) */
enum proc_stat_field {
    STAT_STATE = 3,
    STAT_FLAGS = 9,
    STAT_THREADS = 20,
    STAT_START = 22,
    STAT_CORE = 39,
    STAT_EXIT_CODE = 52,
};

/* Returns a descriptor of /proc/ID/NAME, or -1. */
int proc_open(pid_t id, const char *name);
bool proc_stat(pid_t id, const char *name, struct stat *ret);
/* Reads the beginning of a file as a string. Returns false if it is missing or empty. */
bool proc_read(pid_t id, const char *name, char *ret, size_t size);
/* Reads the target of a link as a string. */
bool proc_read_link(pid_t id, const char *name, char *ret, size_t size);
/* Returns the place of a field in the text of "stat", or NULL if the text ends before it. */
const char *proc_stat_field(const char *text, enum proc_stat_field field);
/* Returns the place after label in the text of "status" or of an fdinfo file, or NULL. */
const char *proc_labeled(const char *text, const char *label);

#endif
