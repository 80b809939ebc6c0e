/* The key pair that identifies a member with a certificate across renewals (tls_identity.h).
 *
 * It is derived from a secret in the member's keyring.h. It uses ECDSA with P-256 and SHA-256,
 * because certificates are the only choice where FIPS mode forbids Ed25519. Memberships store its
 * fingerprint, so neither the derivation nor the fingerprint may ever change.
 *
 * The process must have passed algorithm_require_basics. Any thread.
 */
#ifndef CLUSTER_NET_LASTING_KEY_H
#define CLUSTER_NET_LASTING_KEY_H

#include "cluster/net/key_tls.h"

#define LASTING_POINT_SIZE 65
#define LASTING_SIGNATURE_SIZE_MAX 72

struct lasting_key;

/* This is also the wire format. */
struct lasting_proof {
    uint8_t point[LASTING_POINT_SIZE]; /* the public key, uncompressed */
    uint8_t signature_size;
    uint8_t signature[LASTING_SIGNATURE_SIZE_MAX]; /* DER; the rest is ignored */
};

/* Returns NULL if OpenSSL does not allow the algorithm. */
struct lasting_key *lasting_key_new(const struct key_secret *secret);
void lasting_key_free(struct lasting_key *key); /* NULL is fine */

struct member_key lasting_key_fingerprint(const struct lasting_key *key);
/* Signs challenge. */
void lasting_key_prove(const struct lasting_key *key, struct bytes challenge,
                       struct lasting_proof *ret);
/* Returns true, and the signer's fingerprint, if proof has a signature of challenge. proof may
 * contain any bytes. */
bool lasting_proof_verify(const struct lasting_proof *proof, struct bytes challenge,
                          struct member_key *ret) MUST_USE;

#endif
