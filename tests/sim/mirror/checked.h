/* The second half of a host with --check: the gate, the mirror that is shown, and the checks of
 * what that shows. The host's own mirror is the one that receives. */
#ifndef TESTS_SIM_MIRROR_CHECKED_H
#define TESTS_SIM_MIRROR_CHECKED_H

#include "cluster/mirror/gate.h"
#include "tests/sim/mirror/host.h"

struct checked {
    struct host *received;
    struct host shown;                        /* only its disks, worker and mirror are used */
    struct gate *gate;                        /* NULL: it is down */
    bool (*accepts)(struct checked *checked); /* the command; NULL: chance decides */
    bool accepts_all;
    bool is_unattended; /* nobody runs "host retry" */

    struct kv_observer observer;
    kv_rev told;                           /* the revision of the changes in this turn */
    kv_rev checked_revision;               /* 0: no check runs */
    uint64_t candidate, accepted, content; /* digests of values; the last one is shown */
    uint64_t applied;        /* the last one before content on which the commands have succeeded */
    uint64_t previous;       /* the one before content */
    uint64_t before_trial;   /* the last content that was not on trial, or that of the start */
    uint64_t before_series;  /* the one before trials that have followed each other directly */
    struct hook_status hook; /* of those commands; the owner may set it */
    kv_rev content_revision;
    bool was_applied, was_on_trial; /* content */
    unsigned check_count;

    struct kv_request strict;
    kv_rev strict_revision; /* that it must see; 0: a rejection or another history excuses it */
    unsigned strict_history;
};

void checked_init(struct checked *checked, struct host *received);
void checked_release(struct checked *checked);
/* Follows each step of the host. */
void checked_step(struct checked *checked);
void checked_crash(struct checked *checked);
/* Accepts everything from now on. Returns true if it shows what the host has received. */
bool checked_settle(struct checked *checked);

#endif
