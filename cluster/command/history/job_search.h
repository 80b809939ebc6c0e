/* Finds the job (proto/job.h) around the command of an undo, in the log of its scopes.
 *
 * An undo, restore or publish in the same session ends the search, because it may have reverted
 * what is before it. A pause within one command does not.
 *
 * The search crosses a large earlier command in strides, so that a small undo after it stays cheap.
 * It does not see what else the session did during a stride, which is then part of the job. A
 * folder without a record may have been renamed at any time, and so gets no strides.
 */
#ifndef CLUSTER_COMMAND_HISTORY_JOB_SEARCH_H
#define CLUSTER_COMMAND_HISTORY_JOB_SEARCH_H

#include "cluster/command/history/undo.h"

struct job_extent {
    struct revision_run revisions; /* the first and last; those of other jobs may be in between */
    bool has_other_commands;       /* than that of the undo */
};

#define JOB_LARGE_REVISIONS 1000
#define JOB_LARGE_MAX 5

/* A command with at least JOB_LARGE_REVISIONS, and as far as the search has read, no
 * other step of the session in between. */
struct large_command {
    struct revision_run revisions;
    struct author author;
};

struct found_job {
    struct job_extent whole;
    /* The part around the command that has no pause above 5 s. At a prompt, it tells a loop from
     * what the user typed shortly before. */
    struct job_extent series;
    struct large_command large[JOB_LARGE_MAX]; /* newest first; some may lie outside whole */
    size_t large_count;
};

/* Searches for the job of the one command that undo has prepared or applied. Errors: those of
 * client_call. */
enum err_code job_search(const struct undo *undo, struct found_job *ret, struct err *err) MUST_USE;

#endif
