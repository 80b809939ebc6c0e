/* Asks git which files of a local folder it ignores.
 *
 *   - A folder that git ignores as a whole, such as build output, has no ignored files.
 *   - A submodule, another checkout within the folder, and the target of a followed link are
 *     judged by their own repository too.
 *   - git runs only for a folder in a checkout, and starts no command that its configuration names.
 */
#ifndef CLUSTER_COMMAND_FLEET_GIT_IGNORED_H
#define CLUSTER_COMMAND_FLEET_GIT_IGNORED_H

#include "cluster/command/fleet/source_tree.h"

/* marks has an element for each entry of source, which is set for the files to ask about. Clears
 * those that git does not ignore. Errors: IO if git is missing or cannot read a checkout. The files
 * of that checkout then count as not ignored, and the other marks are valid. */
enum err_code git_ignored_filter(const struct source_tree *source, bool *marks,
                                 struct err *err) MUST_USE;

#endif
