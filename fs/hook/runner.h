/* Runs one command at a time (launch.h), reads its output and enforces its time limit.
 *
 * A run ends when its shell does. What the shell has left in the background keeps running, and its
 * further output is discarded. A shell that an earlier daemon has left gets the rest of its time
 * before the next one starts.
 *
 * Loop thread only.
 */
#ifndef FS_HOOK_RUNNER_H
#define FS_HOOK_RUNNER_H

#include "fs/hook/launch.h"
#include "proto/base/log.h"
#include "proto/host_report.h"

struct runner;
struct uv_loop_s;

struct runner_options {
    const char *name;      /* its file in the data folder is NAME.process */
    const char *data_path; /* the locked data folder, or its route */
    int64_t survivor_timeout_ms;
    struct uv_loop_s *loop;
    void (*say)(void *context, enum log_level level, const char *line);
    void *say_context;
    /* result has outcome, exit_status, message, first and command. */
    void (*ended)(void *context, const struct hook_status *result);
    void *context;
};

/* Its texts and its descriptor are borrowed until the run has ended. */
struct run {
    enum hook_command kind;
    struct launch launch; /* without name, record_path and input */
    int64_t timeout_ms;
    bool is_quiet; /* its output is not logged */
};

struct runner *runner_new(const struct runner_options *options);
/* Takes input, which may be NULL. */
void runner_start(struct runner *runner, const struct run *run, struct buf *input);
/* Lowers the time limit of the present run, if there is one. */
void runner_shorten(struct runner *runner, int64_t timeout_ms);
/* Kills the command, without a call of ended. closed runs later, after the runner was freed. */
void runner_close(struct runner *runner, void (*closed)(void *context));

#endif
