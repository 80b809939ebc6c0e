/* Finds files in a data folder that are not the member's own.
 *
 * A start removes or overwrites certain names (datadir.h). If the folder was in use for something
 * else, those names may hold somebody's files. Other names are never touched, and are accepted.
 *
 * Creates, locks and changes nothing, so it is called before datadir_open. Blocking; any thread.
 */
#ifndef CLUSTER_FOREIGN_H
#define CLUSTER_FOREIGN_H

#include "proto/base/err.h"

/* Refuses the folder at path if a start would destroy a file that concordfs did not write. In the
 * folder of a member, only copies/ is examined, which every start removes. Errors: INVALID. */
enum err_code foreign_check_files(const char *path, struct err *err) MUST_USE;
/* Refuses the caller's own folder if it holds files of another user that cannot be read. Warns on
 * standard error if root is about to leave such files in the folder of another user's member.
 * Errors: IO. */
enum err_code foreign_check_owner(const char *path, struct err *err) MUST_USE;

#endif
