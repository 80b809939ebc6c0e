/* Reads what a member remembers of the data folders of others. */
#ifndef TESTS_HELPERS_GENERATIONS_H
#define TESTS_HELPERS_GENERATIONS_H

#include "cluster/membership/generations.h"

/* Returns 0 if id is not known. */
static inline uint64_t generations_get(const struct generations *generations, raft_id id)
{
    for (size_t i = 0; i < generations->count; i++)
        if (generations->members[i].id == id)
            return generations->members[i].generation;
    return 0;
}

#endif
