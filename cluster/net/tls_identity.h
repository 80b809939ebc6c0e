/* What a member shows and proves in TLS, so that its certificate can be renewed with a new key.
 *
 * On each connection, a member with a certificate proves the certificate's key in the handshake,
 * and then all its lasting keys (keyring.h). The membership records one key for each member, and a
 * connection must prove that one. With --peer-ca, the authority's signature is required as well,
 * but identifies nobody.
 *
 *     the membership has         when                       a certificate with a new key
 *     the certificate's key      below LEVEL_LASTING_KEYS   needs "concordfs member key"
 *     a lasting key              from then on (trust.h)     needs nothing
 *
 * Invariants
 *   - The lasting key that is offered for recording (net_keys.lasting) was generated when its
 *     certificate was first used. An earlier copy of the data folder does not have it, so a renewal
 *     and "concordfs member key" lock that copy out, also if the level rises later.
 *   - Once a lasting key is recorded, the key of a certificate alone gives no access.
 *   - Pointing a symbolic link to a new certificate does not take the recorded key away.
 *     tls_member.resolved names the files to which the links led before. While only that
 *     certificate has the recorded key, and has not expired, the member shows it.
 *   - Incoming and outgoing connections get the same certificate.
 *
 * Without a certificate, the handshake proves the key of key_tls.h. Such a member generates no
 * lasting keys, but proves those that it has, and verifies those of others. So members with and
 * without certificates can connect, while certificates are added or removed. A client mount or
 * sync client has no keyring, and so no lasting keys.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_NET_TLS_IDENTITY_H
#define CLUSTER_NET_TLS_IDENTITY_H

#include "cluster/net/keyring.h"
#include "cluster/net/net.h"
#include "cluster/net/tls_context.h"

struct tls_identity;

/* say may be NULL. Errors: as tls_context_new, but only for member->files. */
enum err_code tls_identity_new(struct tls_identity **ret, const struct tls_member *member,
                               void (*say)(void *context, const char *line), void *say_context,
                               struct err *err) MUST_USE;
void tls_identity_free(struct tls_identity *identity); /* NULL is fine */

/* Sets the key that the membership has for this member; zeros: none. */
void tls_identity_set_recorded_key(struct tls_identity *identity, const struct member_key *key);
/* Reloads changed files, and returns the context for a new connection. It is borrowed. */
struct tls_context *tls_identity_context(struct tls_identity *identity);
/* Returns the keys that a new connection would prove. */
struct net_keys tls_identity_keys(struct tls_identity *identity);

/* Creates the state of a connection in either direction. The caller frees it. */
SSL *tls_identity_begin(struct tls_identity *identity);
/* After the handshake: returns true if each side must now send a proof, before any other data. */
bool tls_identity_needs_proofs(const SSL *ssl);
void tls_identity_prove(struct tls_identity *identity, SSL *ssl, struct keyring_proofs *ret);
/* Sets the lasting keys in ret. Returns false unless the other side has made the proofs for this
 * connection. */
bool tls_identity_verify(SSL *ssl, const struct keyring_proofs *proofs,
                         struct net_keys *ret) MUST_USE;

#endif
