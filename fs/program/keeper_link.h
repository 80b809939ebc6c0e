/* A daemon's link to its keeper (keeper.h), and the descriptors that a successor needs.
 *
 * Only the daemon sends. Its messages (handover.h) come in this order:
 *
 *   1. PROGRESS, repeatedly, while a successor starts. Each renews the keeper's time limit. On a
 *      full disk NO_SPACE follows, and the daemon exits. successor.c sends both.
 *   2. JOURNALING, if the daemon has made a journal of requests, which older kernels need.
 *   3. SERVING, which ends the time limit. It carries the descriptors of the mount, unless the
 *      keeper has them already, or a restart is impossible. A keeper that has them restarts the
 *      daemon after a crash. That is why the journal must arrive first.
 *   4. ENDING before a deliberate exit, also a failed start. Or UPGRADING (mount_hand_over) with
 *      the new program, which inherits the link and begins at 1. If the link closes instead, the
 *      daemon has crashed.
 *
 * After an upgrade, the keeper still runs the old program until the next SERVING, and that program
 * may not know JOURNALING. So a successor with a new journal first sends an extra SERVING:
 *
 *     old daemon   UPGRADING
 *     new daemon               PROGRESS..   SERVING        JOURNALING   SERVING with the mount
 *     keeper       old program ───────────▶ new program ──────────────▶ can restart
 *
 * The extra one ends the time limit too, and a crash before the second ends the mount.
 * Without a keeper, nothing is sent. Loop thread only.
 */
#ifndef FS_PROGRAM_KEEPER_LINK_H
#define FS_PROGRAM_KEEPER_LINK_H

#include "fs/program/mount.h"

bool keeper_link_is_open(const struct mount *mount);
/* Returns true if this daemon has a journal that it has neither inherited nor sent yet. */
bool keeper_link_has_new_journal(const struct mount *mount);
/* Returns why no restart would follow a crash, for the status; or NULL. */
const char *keeper_link_why_no_restart(const struct mount *mount);

/* Sends JOURNALING and SERVING, and watches for the end of the keeper. */
void keeper_link_serve(struct mount *mount);
/* Brings the table of open files up to date, and fills the HANDOVER_MOUNT_FDS, for the keeper or an
 * upgrade. token identifies the last request to upgrade. Errors: IO. */
enum err_code keeper_link_prepare(struct mount *mount, uint64_t token, struct err *err) MUST_USE;
/* Closes the copies of the device and the table. Unless a keeper can restart this daemon, also
 * gives up the claim and the table itself. */
void keeper_link_unprepare(struct mount *mount);
/* Sends ENDING, unless an upgrade follows. Can be repeated. */
void keeper_link_end(struct mount *mount);

#endif
