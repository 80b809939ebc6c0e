/* Password hashing with bcrypt, using the system's crypt(3). Hashing is deliberately slow (a tenth
 * of a second of CPU time), so it must not run on the loop thread. Stateless; any thread. */
#ifndef CLUSTER_PASSWORD_H
#define CLUSTER_PASSWORD_H

#include "proto/base/bytes.h"
#include "proto/base/err.h"

#define PASSWORD_SIZE_MAX 72     /* bcrypt sees no more */
#define PASSWORD_COST_DEFAULT 10 /* etcd's; one more takes twice as long */
#define PASSWORD_COST_MIN 4      /* bcrypt's bounds */
#define PASSWORD_COST_MAX 31
#define PASSWORD_HASH_SIZE 60

/* TOO_BIG: the password is longer than that. INVALID: it has a NUL, or crypt(3) has no bcrypt. */
enum err_code password_hash(struct bytes password, unsigned cost, struct buf *ret,
                            struct err *err) MUST_USE;
/* INVALID: crypt(3) has no bcrypt, so no password fits. Takes about a millisecond. */
enum err_code password_require_bcrypt(struct err *err) MUST_USE;
/* Returns true if hash is that of password. A byte order mark or line end around password is
 * tolerated, and so is a CR at the end of the hashed one, which version 0.2 stored. A refusal costs
 * up to three hashes; their number depends only on password. */
bool password_fits(struct bytes password, struct bytes hash);
/* Returns true if text has the form of a bcrypt hash. */
bool password_is_hash(struct bytes text);
/* Appends a hash that fits no password, and takes as long to compare as a real one of that cost. */
void password_lock(unsigned cost, struct buf *ret);

#endif
