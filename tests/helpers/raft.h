/* Reads and compares the configurations of Raft cores. */
#ifndef TESTS_HELPERS_RAFT_H
#define TESTS_HELPERS_RAFT_H

#include "cluster/raft/raft_internal.h"

static inline bool raft_id_set_equal(const struct raft_id_set *a, const struct raft_id_set *b)
{
    return a->count == b->count && memcmp(a->ids, b->ids, a->count * sizeof(*a->ids)) == 0;
}

static inline bool raft_conf_state_equal(const struct raft_conf_state *a,
                                         const struct raft_conf_state *b)
{
    return raft_id_set_equal(&a->voters, &b->voters) &&
           raft_id_set_equal(&a->learners, &b->learners) &&
           raft_id_set_equal(&a->voters_outgoing, &b->voters_outgoing) &&
           raft_id_set_equal(&a->learners_next, &b->learners_next) &&
           a->auto_leave == b->auto_leave;
}

static inline void raft_configuration(const struct raft *raft, struct raft_conf_state *ret_state)
{
    *ret_state = raft->tracker.config;
}

#endif
