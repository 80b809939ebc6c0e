/* Decides whether a data folder without an identity may be cleared.
 *
 * A first start, a join and a restore write the identity last, so the next attempt clears what they
 * left. A member's folder that has lost its identity file must not be taken for that. It is
 * recognized by content that none of them writes: log entries, a vote, keys, or a store from
 * another member. Content that cannot be read counts as such. A restore does write keys, but marks
 * the folder first (founding.h).
 *
 * Both calls accept a folder that has its identity. Errors: INVALID (the text says what was found
 * and what to do), IO, NO_SPACE. Blocking; any thread.
 */
#ifndef CLUSTER_REMAINS_H
#define CLUSTER_REMAINS_H

#include "cluster/platform/datadir.h"

/* Checks the log and the stores. It may open LevelDB, so the process must not fork afterwards. */
enum err_code remains_check(const struct datadir *folder, struct err *err) MUST_USE;
/* Checks only the log. Uses only folder->disk, and writes nothing. */
enum err_code remains_check_log(const struct datadir *folder, struct err *err) MUST_USE;

#endif
