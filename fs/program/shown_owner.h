/* Decides which owner the files of a client mount have: -o chown= or owner=, and its default. */
#ifndef FS_PROGRAM_SHOWN_OWNER_H
#define FS_PROGRAM_SHOWN_OWNER_H

#include "fs/program/mount_options.h"

/* Sets options->fs.owner from options->owner, if that is given: USER, USER:GROUP, :GROUP, or USER:
 * for the login group. Names are looked up on this host; numbers need no account.
 * Errors: INVALID it has another form; IO an account cannot be found. */
enum err_code shown_owner_resolve(struct mount_options *options, struct err *err) MUST_USE;

/* Makes the user of a mount without root the owner, if nobody else can enter the mount and no other
 * user is given. That user can read the data folder anyway. */
void shown_owner_set_default(struct mount_options *options);

/* Returns a warning if options have a lost_owner that differs from a remembered owner, or NULL. */
const char *shown_owner_loss_warning(const struct mount_options *options, bool is_client);

/* Returns a warning if the options will not make the private keys of a guarded cluster as readable
 * as the user seems to intend; otherwise NULL. */
const char *shown_owner_warning(const struct mount_options *options);

#endif
