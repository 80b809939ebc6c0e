/* Makes the kernel kill the daemon, and not its keeper, when memory runs out.
 *
 * The keeper exempts itself, and its daemons keep the oom_score_adj of the first start. If it lacks
 * the privilege for that (CAP_SYS_RESOURCE), they get one more than it has.
 */
#ifndef FS_PROGRAM_OOM_H
#define FS_PROGRAM_OOM_H

#include <sys/types.h>

/* Call it in a keeper that begins, also after an upgrade, with its present daemon. Returns the
 * value for all daemons. */
int oom_protect_keeper(pid_t daemon);
/* Gives a daemon that value. A failure is ignored. */
void oom_adjust(pid_t process, int value);

#endif
