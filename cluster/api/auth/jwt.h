/* Signed tokens (JSON Web Tokens, RFC 7515 and 7519), compatible with etcd's. Any holder of the key
 * can authenticate a client, so members keep no token state.
 *
 *     {"alg":METHOD,"typ":"JWT"} . {"exp":SECONDS,"revision":N,"username":NAME} . signature
 *
 * Signing methods: HS, RS, PS and ES with 256, 384 or 512 bits, and EdDSA. Loop thread only.
 */
#ifndef CLUSTER_JWT_H
#define CLUSTER_JWT_H

#include "proto/auth.h"
#include "proto/base/arena.h"

#define JWT_TTL_DEFAULT_S 300

struct jwt;

/* options: "pub-key=FILE,priv-key=FILE,sign-method=METHOD,ttl=TIME"; of the keys one is enough:
 * with the public one alone tokens are read, and others make them. HMAC has a private one, whose
 * bytes are the secret. ttl as "5m" or "300s". The forms of keys are in jwt.c.
 * INVALID, IO: an option is wrong, or a key cannot work with the method; the text says why. */
enum err_code jwt_new(struct jwt **ret, struct bytes options, struct err *err) MUST_USE;
void jwt_free(struct jwt *jwt);

/* now_s: since 1970. Appends. False: there is no private key. */
bool jwt_make(const struct jwt *jwt, const struct auth_client *client, int64_t now_s,
              struct buf *ret);
/* Reads who a token is for; in arena. False: it was not signed with this key and method, or has
 * ended. */
bool jwt_read(const struct jwt *jwt, struct bytes token, int64_t now_s, struct arena *arena,
              struct auth_client *ret);

#endif
