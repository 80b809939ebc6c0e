/* Client authentication on one member: passwords and tokens. Permissions are defined by the store
 * (mvcc/auth).
 *
 *     password --(verified by a worker)--> token --(header of later calls)--> user
 *
 * As in etcd, there are two kinds of tokens: simple (tokens.h) and signed (jwt.h).
 *
 * Loop thread only.
 */
#ifndef CLUSTER_ACCESS_H
#define CLUSTER_ACCESS_H

#include "cluster/api/auth/password.h"
#include "cluster/api/auth/tokens.h"
#include "cluster/platform/clock.h"

#define ACCESS_TTL_DEFAULT_S 300 /* etcd's, of a simple token */
#define ACCESS_HASHES_MAX 64     /* with the default cost, the last one waits for five seconds */
#define ACCESS_TTL_MAX_S (365LL * 24 * 3600)

struct access;

struct access_options {
    struct clock *clock;
    const char *token;      /* "simple" or "jwt,...": see jwt_new; NULL: simple */
    unsigned password_cost; /* 0: PASSWORD_COST_DEFAULT */
    int64_t token_ttl_s;    /* of simple ones; 0: ACCESS_TTL_DEFAULT_S */
};

/* INVALID, IO: text says which option, and why. */
enum err_code access_new(struct access **ret, const struct access_options *options,
                         struct err *err) MUST_USE;
/* NULL is fine. */
void access_free(struct access *access);
unsigned access_password_cost(const struct access *access);
/* Count the passwords that are being hashed or compared, or wait for a worker. begin returns false
 * if there are ACCESS_HASHES_MAX already; otherwise end must follow. */
bool access_hash_begin(struct access *access);
void access_hash_end(struct access *access);

/* Adds the simple token of an applied entry. Its lifetime counts from the entry's stamp, so a
 * member that catches up revives no expired token. */
void access_given(struct access *access, const struct store_token *token);
/* Adds a simple token that this member is about to send to its client, after its entry was applied.
 * Its lifetime counts from now, however far the leader's clock is behind. */
void access_issued(struct access *access, const struct store_token *token);
/* Finds the user of a token; the name lives in arena. Returns false if the token is unknown,
 * invalid or expired. */
bool access_find(struct access *access, struct bytes token, struct arena *arena,
                 struct auth_client *ret);
/* Returns true if tokens are simple, so that an unknown one may be in an entry that this member has
 * yet to apply. */
bool access_may_come(const struct access *access);

/* Creates a token, in arena, for a client whose password was verified. A simple token is valid only
 * after an entry with *ret_digest was applied. A signed one is valid at once, and *ret_digest is
 * empty. Returns false if this member cannot sign. */
bool access_make(const struct access *access, const struct auth_client *client, struct arena *arena,
                 struct bytes *ret_token, struct bytes *ret_digest);

#endif
