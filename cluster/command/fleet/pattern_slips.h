/* Patterns of "publish --exclude" that mean something else in git, rsync or tar. */
#ifndef CLUSTER_COMMAND_FLEET_PATTERN_SLIPS_H
#define CLUSTER_COMMAND_FLEET_PATTERN_SLIPS_H

/* Warns on stderr if pattern is one. source and target are SOURCE and DIR as they were typed. A
 * pattern that merely matches nothing is normal, and gets no warning. */
void pattern_slips_warn(const char *pattern, const char *source, const char *target);

#endif
