/* Copies users, roles and permissions, and whether authentication is required.
 *
 * etcd does not give out passwords. Each user gets a hash that no password matches, because a user
 * without a hash could never be given a password.
 *
 * Errors: those of source.h and load_auth. Single-threaded.
 */
#ifndef CLUSTER_IMPORT_ACCOUNTS_H
#define CLUSTER_IMPORT_ACCOUNTS_H

#include "cluster/import/source.h"
#include "mvcc/home/load.h"

struct accounts_summary {
    size_t users, roles;
    bool is_enabled;
};

/* Checks that the client has the root role, if the source requires authentication. */
enum err_code accounts_check_root(struct source *source, struct err *err) MUST_USE;
enum err_code accounts_copy(struct source *source, struct load *load, struct accounts_summary *ret,
                            struct err *err) MUST_USE;

#endif
