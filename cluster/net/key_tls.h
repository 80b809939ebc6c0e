/* A member's own key pair, and hashing of secrets.
 *
 * The key pair is Ed25519, and its private key is 32 random bytes. Other members know the public
 * key by its fingerprint, a member_key.
 *
 * The process must have passed algorithm_require_basics, and for key_of_secret also
 * tls_require_own_keys.
 *
 * Stateless; any thread.
 */
#ifndef CLUSTER_KEY_TLS_H
#define CLUSTER_KEY_TLS_H

#include <openssl/types.h>

#include "cluster/membership/invitation.h"
#include "cluster/membership/member_key.h"

#define KEY_SECRET_SIZE 32

struct key_secret {
    uint8_t bytes[KEY_SECRET_SIZE];
};

/* Fills in bytes that nobody can guess. */
void key_draw(uint8_t *to, size_t size);
/* The hash of an invitation's secret. */
void key_hash(struct bytes secret, uint8_t ret[INVITATION_HASH_SIZE]);

/* What others know of this public key. */
void key_of_public(EVP_PKEY *public, struct member_key *ret);
/* Likewise, of the pair with this private key. */
void key_of_secret(const struct key_secret *secret, struct member_key *ret);
/* Makes a certificate with that key and nothing else: no name, and no end. Both are the caller's to
 * free, also if it returns false: OpenSSL has no Ed25519. */
bool key_certify(const struct key_secret *secret, EVP_PKEY **ret_key, X509 **ret_certificate);

#endif
