/* Patterns of "publish --exclude" that mean something else in git, rsync or tar. */
#ifndef CLUSTER_COMMAND_FLEET_PATTERN_SLIPS_H
#define CLUSTER_COMMAND_FLEET_PATTERN_SLIPS_H

#include "cluster/command/history/invocation.h"

/* Warns on stderr if pattern is one. source is SOURCE as it was typed, and target has DIR open. A
 * pattern that merely matches nothing is normal, and gets no warning. */
void pattern_slips_warn(const char *pattern, const char *source, struct invocation *target);

#endif
