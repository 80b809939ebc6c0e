/* Decides which owner the files of a client mount have: -o chown= or owner=, and its default. */
#ifndef FS_PROGRAM_SHOWN_OWNER_H
#define FS_PROGRAM_SHOWN_OWNER_H

#include "fs/program/mount.h"

/* Sets options->fs.owner from options->owner, if that is given: USER, USER:GROUP, :GROUP, or USER:
 * for the login group. Names are looked up on this host; numbers need no account.
 * Errors: INVALID it has another form; IO an account cannot be found. */
enum err_code shown_owner_resolve(struct mount_options *options, struct err *err) MUST_USE;

/* Makes the user of a mount without root the owner, if nobody else can enter the mount and no other
 * user is given. That user can read the data folder anyway. */
void shown_owner_set_default(struct mount_options *options);

/* Announces a warning if the mount has a lost_owner, unless it has remembered the same owner. */
void shown_owner_warn_of_loss(const struct mount *mount);

/* Returns a warning if the options will not make the private keys of a guarded cluster as readable
 * as the user seems to intend; otherwise NULL. */
const char *shown_owner_warning(const struct mount_options *options);

#endif
