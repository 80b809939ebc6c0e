/* Members whose compaction is slow. Each has an observer that behaves as a mount which must first
 * copy its open files: it holds a walk for up to seconds, and an erasure for less. So erasures meet
 * walks that other members have long finished. After the healing nothing is held. */
#ifndef TESTS_SIM_HELD_WALKS_H
#define TESTS_SIM_HELD_WALKS_H

#include "proto/base/rand.h"
#include "proto/kv.h"

struct world;
struct sim_host;

struct walk_holder {
    struct kv_observer observer;
    struct world *world;
    struct sim_host *host;
    struct rand rand;
    struct hold {
        kv_rev revision;  /* that was asked for last */
        int64_t until_ns; /* of the world */
    } walk, newest;
};

/* Gives a host that has just started such an observer, with the chance of the parameter. */
void walk_holder_start(struct world *world, struct sim_host *host);

#endif
