/* Injects disk faults into a member's stores by wrapping any implementation of the store directory
 * (mvcc/home/home.h). */
#ifndef TESTS_SIM_SIM_HOME_H
#define TESTS_SIM_SIM_HOME_H

#include "mvcc/home/home.h"

enum sim_home_fault {
    SIM_HOME_BAD_TABLE,  /* a row that an entry reads is on a bad sector */
    SIM_HOME_NO_LINKS,   /* no copy can be made */
    SIM_HOME_LOST_WRITE, /* a write of an arriving store fails, and no later call says so */
    SIM_HOME_NO_SNAPPY,  /* an arrived store cannot be read */
    SIM_HOME_GARBLED,    /* a value for a peer changes after it was read */
    SIM_HOME_FAULT_COUNT
};

struct sim_home {
    unsigned due[SIM_HOME_FAULT_COUNT]; /* so many of the next calls fail */
    uint64_t met[SIM_HOME_FAULT_COUNT];
    bool is_applying; /* its owner runs a batch of entries */
    bool is_serving;  /* or reads values for a peer */
    struct home_ops ops;
    struct backend_ops backend_ops;
    const struct home_ops *real;
    const struct backend_ops *real_backend;
};

/* Puts sim in front of home, for the life of home. */
void sim_home_wrap(struct sim_home *sim, struct home *home);

#endif
