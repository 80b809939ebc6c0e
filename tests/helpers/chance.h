/* Random decisions. */
#ifndef TESTS_HELPERS_CHANCE_H
#define TESTS_HELPERS_CHANCE_H

#include "proto/base/rand.h"

/* True with probability parts/whole. */
static inline bool rand_chance(struct rand *rand, uint64_t parts, uint64_t whole)
{
    return rand_below(rand, whole) < parts;
}

#endif
