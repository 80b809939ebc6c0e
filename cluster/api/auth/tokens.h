/* Simple tokens: random bearer tokens that are issued at login and expire when idle.
 *
 * Only their SHA-256 is stored, in memory and in the log. It is replicated through the log (struct
 * store_token), so every member knows all tokens. A member that has restarted or has missed the
 * entry does not recognize the token, and the client logs in again.
 *
 * At most TOKENS_MAX tokens are kept; beyond that, the least recently used one is evicted.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_TOKENS_H
#define CLUSTER_TOKENS_H

#include "mvcc/store/store.h"
#include "proto/base/hash_table.h"
#include "proto/base/list.h"

#define TOKENS_MAX 100000 /* 200 bytes each, with a short name */

struct tokens {
    int64_t ttl_ns; /* since the last use, by this member's monotonic clock */
    struct hash_table table;
    struct list used; /* the one that was not used for longest first */
};

void tokens_init(struct tokens *tokens, int64_t ttl_ns);
void tokens_release(struct tokens *tokens);
/* Adds a token that was issued age_ns ago, unless it has expired since. Replaces one with the same
 * digest. */
void tokens_add(struct tokens *tokens, const struct store_token *token, int64_t age_ns,
                int64_t now_ns);
/* Finds the user of the token with this digest, and the revision of the users at its login.
 * Restarts the token's lifetime. The name is borrowed until the next call. */
bool tokens_find(struct tokens *tokens, const uint8_t digest[AUTH_DIGEST_SIZE], int64_t now_ns,
                 struct auth_client *ret);

#endif
