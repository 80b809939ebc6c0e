/* Asks git which paths of a local folder it ignores.
 *
 *   - A folder that git ignores as a whole, such as build output, has no ignored paths.
 *   - A submodule, another checkout within the folder, and the target of a link are judged by their
 *     own repository too.
 *   - Under sudo to root, what the calling user ignores counts as well. If git fails for root in another
 *     account's checkout, it is asked again as that account.
 *   - git runs only for a folder in a checkout, and starts no command that its configuration names.
 */
#ifndef CLUSTER_COMMAND_FLEET_GIT_IGNORED_H
#define CLUSTER_COMMAND_FLEET_GIT_IGNORED_H

#include "cluster/fleet/rollout/exclusions.h"

struct git_path {
    const char *path; /* relative to the folder, and not empty; it need not exist */
    bool is_directory;
    bool is_ignored; /* the result; clear it first */
};

/* Returns true if folder is a checkout, or lies in one on the same filesystem. */
bool git_ignored_is_in_checkout(const char *folder);
/* Marks the paths that git ignores, unless admitted covers them. Sort them, because git runs anew
 * for each stretch of a submodule's paths. Errors, after which the marks are incomplete:
 *   NOT_FOUND  git is missing
 *   IO         git has failed, or could not read an ignore file */
enum err_code git_ignored_find(const char *folder, const struct exclusions *admitted,
                               struct git_path *paths, size_t count, struct err *err) MUST_USE;

#endif
