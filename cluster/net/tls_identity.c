#include "cluster/net/tls_identity.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/net/tls_check.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

#define CHALLENGE_SIZE 32

/* ALPN lists. A server that does not know a name selects nothing. Both names mean an exchange of
 * proofs. A member without lasting keys offers the second, and accepts only the first, so that two
 * such members save the round trip. */
#define PROTOCOL_PROOF "\021concordfs-proof/1"
#define PROTOCOL_VERIFY "\022concordfs-verify/1"

struct tls_identity {
    struct tls_context *current;
    struct tls_context *resolved; /* NULL: there is none, or its files cannot be used */
    struct keyring *ring;         /* borrowed; NULL: none */
    struct member_key recorded;   /* the key that the membership has for this member */
    bool has_certificate;
    bool is_held_back;  /* resolved was chosen last */
    bool is_ring_stale; /* its last update has failed */
    void (*say)(void *context, const char *line);
    void *say_context;
};

enum err_code tls_identity_new(struct tls_identity **ret, const struct tls_member *member,
                               void (*say)(void *context, const char *line), void *say_context,
                               struct err *err)
{
    struct tls_context *current;
    enum err_code code = tls_context_new_member(&current, member, true, say, say_context, err);
    if (code != ERR_OK)
        return code;
    struct tls_identity *identity = mem_xzalloc(sizeof *identity);
    *identity = (struct tls_identity){.current = current, .say = say, .say_context = say_context};
    identity->ring = member->ring;
    identity->has_certificate = member->files.certificate != NULL;
    const struct tls_member resolved = {.files = member->resolved};
    if (resolved.files.certificate)
        (void)!tls_context_new_member(&identity->resolved, &resolved, true, NULL, NULL, NULL);
    *ret = identity;
    return ERR_OK;
}

void tls_identity_free(struct tls_identity *identity)
{
    if (!identity)
        return;
    tls_context_free(identity->current);
    tls_context_free(identity->resolved);
    free(identity);
}

/* ---- the certificate ---- */

static bool can_prove(struct tls_context *context, const struct member_key *wanted)
{
    struct member_key key;
    const X509 *certificate = SSL_CTX_get0_certificate(tls_context_get(context));
    tls_context_key(context, &key);
    return member_key_equal(&key, wanted) && !tls_has_expired(certificate);
}

struct tls_context *tls_identity_context(struct tls_identity *identity)
{
    (void)tls_context_get(identity->current);
    /* The previous certificate stays in use while it is the only one with the recorded key, because
     * the other members would refuse the new one. */
    bool holds_back = identity->resolved && can_prove(identity->resolved, &identity->recorded) &&
                      !can_prove(identity->current, &identity->recorded);
    if (holds_back && !identity->is_held_back && identity->say)
        identity->say(
            identity->say_context,
            "the renewed --peer-cert is not used yet, because the key of the previous one is still "
            "recorded for this member. If \"concordfs status\" shows a feature level below 7, "
            "upgrade all members before the previous certificate expires");
    if (!holds_back && identity->is_held_back && identity->say)
        identity->say(identity->say_context, "the renewed --peer-cert is now in use");
    identity->is_held_back = holds_back;
    return holds_back ? identity->resolved : identity->current;
}

/* ---- the keys ---- */

/* After a failure, the member goes on with the keys that it has, and the next call tries again. */
static void update_ring(struct tls_identity *identity, const struct member_key *certificate)
{
    if (!identity->has_certificate)
        return;
    struct err err = {0};
    bool is_updated =
        keyring_update(identity->ring, certificate, &identity->recorded, &err) == ERR_OK;
    if (!is_updated && !identity->is_ring_stale && identity->say) {
        char line[sizeof err.text + 64];
        snprintf(line, sizeof line, "cannot update the keys in the data folder: %s", err.text);
        identity->say(identity->say_context, line);
    }
    identity->is_ring_stale = !is_updated;
}

struct net_keys tls_identity_keys(struct tls_identity *identity)
{
    struct member_key certificate;
    tls_context_key(tls_identity_context(identity), &certificate);
    if (!identity->ring)
        return (struct net_keys){.handshake = certificate};
    update_ring(identity, &certificate);
    return keyring_keys(identity->ring, &certificate);
}

void tls_identity_set_recorded_key(struct tls_identity *identity, const struct member_key *key)
{
    identity->recorded = *key;
    (void)tls_identity_keys(identity); /* updates the ring */
}

/* ---- the proof ---- */

static bool has_lasting_keys(const struct tls_identity *identity)
{
    return identity->has_certificate || identity->ring->count > 0;
}

static int select_protocol(SSL *ssl, const unsigned char **ret, unsigned char *ret_size,
                           const unsigned char *offered, unsigned offered_size, void *argument)
{
    const struct bytes known = has_lasting_keys(argument)
                                   ? BYTES_LITERAL(PROTOCOL_PROOF PROTOCOL_VERIFY)
                                   : BYTES_LITERAL(PROTOCOL_PROOF);
    (void)ssl;
    int found = SSL_select_next_proto((unsigned char **)(uintptr_t)ret, ret_size, known.data,
                                      (unsigned)known.size, offered, offered_size);
    return found == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

SSL *tls_identity_begin(struct tls_identity *identity)
{
    SSL_CTX *openssl = tls_context_get(tls_identity_context(identity));
    if (identity->ring) {
        const struct bytes offer = has_lasting_keys(identity) ? BYTES_LITERAL(PROTOCOL_PROOF)
                                                              : BYTES_LITERAL(PROTOCOL_VERIFY);
        SSL_CTX_set_alpn_select_cb(openssl, select_protocol, identity);
        CHECK(SSL_CTX_set_alpn_protos(openssl, offer.data, (unsigned)offer.size) == 0);
    }
    return SSL_new(openssl);
}

bool tls_identity_needs_proofs(const SSL *ssl)
{
    const unsigned char *name;
    unsigned size;
    SSL_get0_alpn_selected(ssl, &name, &size);
    return size > 0;
}

/* Only the two ends of this connection have the exported value (RFC 8446, 7.5), so a proof cannot
 * be replayed or relayed. Each end has its own label, so it cannot be sent back either. */
static struct bytes export_challenge(SSL *ssl, bool is_for_server, uint8_t to[CHALLENGE_SIZE])
{
    const char *label = is_for_server ? "EXPORTER-concordfs-server" : "EXPORTER-concordfs-client";
    int result =
        SSL_export_keying_material(ssl, to, CHALLENGE_SIZE, label, strlen(label), NULL, 0, 0);
    CHECK(result == 1);
    return bytes_of(to, CHALLENGE_SIZE);
}

void tls_identity_prove(struct tls_identity *identity, SSL *ssl, struct keyring_proofs *ret)
{
    uint8_t challenge[CHALLENGE_SIZE];
    struct member_key certificate;
    CHECK(identity->ring);
    key_of_public(X509_get0_pubkey(SSL_CTX_get0_certificate(SSL_get_SSL_CTX(ssl))), &certificate);
    update_ring(identity, &certificate);
    keyring_prove(identity->ring, &certificate,
                  export_challenge(ssl, SSL_is_server(ssl), challenge), ret);
}

bool tls_identity_verify(SSL *ssl, const struct keyring_proofs *proofs, struct net_keys *ret)
{
    uint8_t challenge[CHALLENGE_SIZE];
    return keyring_verify(proofs, export_challenge(ssl, !SSL_is_server(ssl), challenge), ret);
}
