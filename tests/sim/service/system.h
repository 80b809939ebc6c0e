/* What fs/hook/hook_uv.c needs from its system, in simulated time. system_uv.c replaces libuv's
 * timers and work queue, runner.h and state_file.h at link time. */
#ifndef TESTS_SIM_SERVICE_SYSTEM_H
#define TESTS_SIM_SERVICE_SYSTEM_H

#include "proto/host_report.h"

struct uv_loop_s;

struct system {
    const int64_t *now_ms;
    /* Runs a command. Returns true if it succeeds. */
    bool (*run)(struct system *system, enum hook_command command, int64_t *ret_duration_ms);
    char data_path[1]; /* its address identifies the system */
    struct buf state_file;
    struct list calls; /* that are scheduled, in the order of their times */
};

struct uv_loop_s *system_loop(struct system *system);
/* Runs the first callback that is due. Returns false if there is none. */
bool system_step(struct system *system);

#endif
