/* The member's private key, and whether it predates the cluster.
 *
 *   DATA/key    text: "secret HEX"; "founder" if this is an initial member that generated the key
 *               before the cluster started; "lasting SECRET FINGERPRINT CERTIFICATE RANK" for each
 *               entry of the keyring; a checksum last. Readable only by its owner.
 *
 * The keyring has the member's lasting keys, by which the others still know it after its
 * certificate is renewed (cluster/net/tls_identity.h). A higher RANK marks a key that the
 * membership has recorded more recently.
 *
 * This module never transmits the key. Stateless.
 */
#ifndef CLUSTER_OWN_KEY_H
#define CLUSTER_OWN_KEY_H

#include "cluster/net/keyring.h"
#include "cluster/net/tls_context.h"
#include "cluster/start/start.h"

struct own_key {
    struct key_secret secret;
    bool is_founder;
    struct keyring ring;          /* saves itself to folder */
    const struct datadir *folder; /* borrowed */
};

/* NOT_CAPABLE: OpenSSL lacks an algorithm that a member with these options needs. */
enum err_code own_key_require_algorithms(const struct start *start, struct err *err) MUST_USE;
/* Reads DATA/key; a folder that has none gets one, which is durable when this returns. Errors:
 *   CORRUPT   it is damaged (text says what to do)
 *   IO, NO_SPACE, NOT_CAPABLE */
enum err_code own_key_open(struct own_key *ret, const struct start *start,
                           const struct datadir *folder, struct err *err) MUST_USE;
/* Returns what the member shows to others. It borrows from both. key may be NULL if start has
 * a certificate. */
struct tls_member own_key_shown(struct own_key *key, const struct start *start);
/* The files of the port for clients. The result borrows from start. */
struct tls_files start_client_files(const struct start *start);

#endif
