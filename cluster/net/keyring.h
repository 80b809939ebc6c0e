/* The lasting keys of a member (tls_identity.h): a random one for each recent certificate.
 *
 * Invariants
 *   - A key is durable before anybody learns of it, so a crash cannot lose a recorded key.
 *   - A change of the membership removes no key. This member or another may still replay an
 *     earlier one.
 *   - A full ring drops the key that was recorded longest ago, or never. It keeps the newest one,
 *     which may have been recorded without this member's knowledge.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_NET_KEYRING_H
#define CLUSTER_NET_KEYRING_H

#include "cluster/net/lasting_key.h"
#include "cluster/net/net.h"

struct keyring_entry {
    struct key_secret secret;
    struct member_key fingerprint;
    struct member_key certificate; /* the key of the certificate that it was generated for */
    /* Orders the keys by when the membership last had them for this member. Higher is more recent;
     * 0: never. */
    uint32_t rank;
};

/* The owner embeds this, and fills it with what was saved. */
struct keyring {
    struct keyring_entry entries[NET_LASTING_KEYS_MAX]; /* oldest first */
    size_t count;
    /* Makes the entries durable. */
    enum err_code (*save)(struct keyring *ring, struct err *err);
};

/* This is also the wire format. */
struct keyring_proofs {
    struct lasting_proof of[NET_LASTING_KEYS_MAX]; /* zeros: absent */
    uint8_t present; /* the index of the one for this certificate; out of range: none */
};

/* Generates a key for certificate, unless it has one. recorded is the key that the membership has
 * for this member: a lasting one, that of a certificate, or zeros if it is not known.
 * Errors, which leave the ring unchanged: NOT_CAPABLE, and those of save. */
enum err_code keyring_update(struct keyring *ring, const struct member_key *certificate,
                             const struct member_key *recorded, struct err *err) MUST_USE;

/* Returns the keys that a connection with this certificate proves. */
struct net_keys keyring_keys(const struct keyring *ring, const struct member_key *certificate);
void keyring_prove(const struct keyring *ring, const struct member_key *certificate,
                   struct bytes challenge, struct keyring_proofs *ret);
/* Sets the lasting keys in ret. Returns false if a proof is invalid. */
bool keyring_verify(const struct keyring_proofs *proofs, struct bytes challenge,
                    struct net_keys *ret) MUST_USE;

#endif
