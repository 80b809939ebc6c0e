/* The users, roles and permissions of a store. Log entries modify them as rows, and an in-memory
 * table mirrors the rows (table.h).
 *
 *     entry --> auth_apply --> rows in the batch, --(batch is written)--> published table
 *                              and the writer's table
 *
 * Invariants
 *   - The writer's table matches the rows after auth_load and after each auth_apply.
 *   - Readers see the table only as of a complete batch, as with all other state.
 *
 * This module never handles clocks, plaintext passwords or tokens; see cluster/api/auth for those.
 *
 * Threads: writer only, except for auth_get.
 */
#ifndef MVCC_AUTH_H
#define MVCC_AUTH_H

#include "mvcc/auth/table.h"
#include "mvcc/backend/batch.h"

#define AUTH_USERS_MAX 10000 /* a change copies a pointer to each of them */
#define AUTH_ROLES_MAX 10000
#define AUTH_USER_ROLES_MAX 100   /* of one user: each is looked at for each request */
#define AUTH_PERMISSIONS_MAX 1000 /* of one role: a change writes them all */
#define AUTH_NAME_SIZE_MAX 255    /* of a user or role */

struct auth;

struct auth *auth_new(void);
void auth_free(struct auth *auth);

/* Takes all from the rows. IO; CORRUPT: a row does not decode. */
enum err_code auth_load(struct auth *auth, const struct view *view, struct err *err) MUST_USE;
/* The writer's table; until the next change. */
const struct auth_table *auth_current(const struct auth *auth);
/* Applies a change. client is NULL if the request comes from a member's own host, which needs no
 * permission. A refused change has no effect. */
enum auth_refusal auth_apply(struct auth *auth, struct batch *batch,
                             const struct auth_client *client, const struct auth_change *change);
/* Advances the revision by count, so that later changes invalidate the tokens of the cluster that
 * this one replaces. */
void auth_skip(struct auth *auth, struct batch *batch, uint64_t count);
/* Returns hash combined with the rows that were written since the last call, or hash itself if
 * there were none. */
uint64_t auth_fold(struct auth *auth, uint64_t hash);
/* Shows the writer's table to readers. Call it after the batch was written. */
void auth_publish(struct auth *auth);

/* The published table; a reference of the caller's. Any thread. */
struct auth_table *auth_get(struct auth *auth);

#endif
