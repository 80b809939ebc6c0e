/* The permissions that a publish gives, takes away and warns of, unless the user states them.
 *
 * The modes of a checkout say little about what its author wants: git stores only the execute bit,
 * and several CI runners clone with umask 0. So write permission for anyone but the owner has to be
 * backed by the folder that a file is published into.
 *
 * Invariants
 *   - Nothing that is new or narrowed is writable by all users.
 *   - Its owning group can write it only if the folder's default ACL says so or, without one, if
 *     the folder's group can write the folder. An ACL's mask grants nothing.
 *   - Narrowing adds no permission, and leaves set-ID and sticky bits alone.
 *
 * folder is the record of the cluster's folder that contains the file, or zeros. Pure.
 */
#ifndef CLUSTER_COMMAND_FLEET_PUBLISH_MODES_H
#define CLUSTER_COMMAND_FLEET_PUBLISH_MODES_H

#include <sys/stat.h>

#include "proto/meta.h"

/* Returns the permissions, within 0777, that file may have as a copy of a source with
 * source_mode. Only the ACL of file counts; it may be a folder too. */
mode_t publish_modes_of_copy(mode_t source_mode, const struct meta *file,
                             const struct meta *folder);
/* The same for a new file, whose group nobody has chosen: it gets no write permission from a folder
 * that is shared with another group. */
mode_t publish_modes_of_new(mode_t source_mode, const struct meta *file, const struct meta *folder);
/* Returns the permissions that the top folder may keep. Its source is often a temporary folder of
 * mode 700, and a credential cannot see its parent, so only its own record counts. */
mode_t publish_modes_of_top(const struct meta *top);
/* Returns the mode that a mount shows by default if none is stored. */
mode_t publish_modes_default(const struct meta *meta);

/* Returns true if mode lets users read who cannot with other_mode. */
bool publish_modes_is_more_readable(mode_t mode, mode_t other_mode, bool is_directory);
bool publish_modes_is_writable_by_all(const struct meta *meta);
bool publish_modes_admits_only_owner(const struct meta *folder);
/* Returns true if the group of a file can write it, but is no team: it is root's group or none, and
 * no ACL names another. Programs such as cron refuse such a file. */
bool publish_modes_is_writable_without_team(const struct meta *meta);

#endif
