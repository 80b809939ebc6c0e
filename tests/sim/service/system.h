/* What the hook and the engine need from their system, in simulated time. system_uv.c replaces
 * libuv's timers and work queue, runner.h and state_file.h at link time. */
#ifndef TESTS_SIM_SERVICE_SYSTEM_H
#define TESTS_SIM_SERVICE_SYSTEM_H

#include "fs/hook/runner.h"

#define SYSTEM_PATH_SIZE 128

struct system {
    const int64_t *now_ms;
    /* Runs a command. Returns true if it succeeds. */
    bool (*run)(struct system *system, const struct run *run, int64_t *ret_duration_ms);
    char data_path[SYSTEM_PATH_SIZE]; /* its address identifies the system */
    struct buf state_file;
    struct list calls; /* that are scheduled, in the order of their times */
};

struct uv_loop_s *system_loop(struct system *system);
/* Schedules a callback without a delay. object has no other. */
void system_post(struct system *system, void (*function)(void *object), void *object);
/* Runs the first callback that is due. Returns false if there is none. */
bool system_step(struct system *system);

#endif
