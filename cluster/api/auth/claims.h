/* The two JSON objects of a JSON Web Token: its header (RFC 7515) and its claims (RFC 7519).
 *
 * A user name can be any bytes, whereas JSON is UTF-8. A name that is not UTF-8 is written byte for
 * byte and read back unchanged, so that no two users have the same name in a token.
 *
 * Stateless; any thread.
 */
#ifndef CLUSTER_CLAIMS_H
#define CLUSTER_CLAIMS_H

#include "proto/auth.h"
#include "proto/base/arena.h"

/* Times are seconds since 1970. */
struct claims {
    struct auth_client client; /* "username" and "revision" */
    int64_t not_before_s;      /* "nbf", which is only read; absent: INT64_MIN */
    int64_t expires_s;         /* "exp"; absent: INT64_MAX */
};

/* These two append to ret. */
void claims_encode_header(const char *method, struct buf *ret);
void claims_encode(const struct claims *claims, struct buf *ret);

/* Returns true if header is an object whose "alg" is method. */
bool claims_header_names(struct bytes header, const char *method);
/* Reads claims; the user name lives in arena. Returns false if text is not an object, the user or
 * revision is missing, or a known claim has the wrong type. Other claims are ignored. Of two claims
 * with one name the last counts. */
bool claims_decode(struct bytes text, struct arena *arena, struct claims *ret);

#endif
