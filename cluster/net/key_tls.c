#include "cluster/net/key_tls.h"

#include <openssl/evp.h>
#include <openssl/rand.h>
#include <openssl/x509.h>

#include "proto/base/check.h"

#define ED25519_PUBLIC_SIZE 32

void key_draw(uint8_t *to, size_t size)
{
    CHECK(RAND_priv_bytes(to, (int)size) == 1);
}

void key_hash(struct bytes secret, uint8_t ret[INVITATION_HASH_SIZE])
{
    CHECK(EVP_Digest(secret.data, secret.size, ret, NULL, EVP_sha256(), NULL) == 1);
}

/* Equals i2d_PUBKEY for Ed25519, without OpenSSL's slow search for an encoder. */
static int encode_ed25519(const EVP_PKEY *key, uint8_t **ret)
{
    static const uint8_t head[] = {0x30, 0x2a, 0x30, 0x05, 0x06, 0x03,
                                   0x2b, 0x65, 0x70, 0x03, 0x21, 0x00}; /* RFC 8410, 10.1 */
    size_t size = ED25519_PUBLIC_SIZE;
    *ret = OPENSSL_malloc(sizeof head + size);
    CHECK(*ret);
    memcpy(*ret, head, sizeof head);
    CHECK(EVP_PKEY_get_raw_public_key(key, *ret + sizeof head, &size) == 1);
    return (int)(sizeof head + size);
}

/* The fingerprint is taken from the SHA-256 of the key's SubjectPublicKeyInfo in DER. */
void key_of_public(EVP_PKEY *public, struct member_key *ret)
{
    uint8_t *encoded = NULL, hash[INVITATION_HASH_SIZE];
    int size = EVP_PKEY_is_a(public, "ED25519") ? encode_ed25519(public, &encoded)
                                                : i2d_PUBKEY(public, &encoded);
    CHECK(size > 0);
    key_hash(bytes_of(encoded, (size_t)size), hash);
    OPENSSL_free(encoded);
    memcpy(ret->bytes, hash, sizeof ret->bytes);
}

static EVP_PKEY *pair_of(const struct key_secret *secret)
{
    return EVP_PKEY_new_raw_private_key_ex(NULL, "ED25519", NULL, secret->bytes,
                                           sizeof secret->bytes);
}

void key_of_secret(const struct key_secret *secret, struct member_key *ret)
{
    EVP_PKEY *key = pair_of(secret);
    CHECK(key);
    key_of_public(key, ret);
    EVP_PKEY_free(key);
}

bool key_certify(const struct key_secret *secret, EVP_PKEY **ret_key, X509 **ret_certificate)
{
    EVP_PKEY *key = pair_of(secret);
    X509 *certificate = X509_new();
    CHECK(certificate);
    CHECK(X509_set_version(certificate, X509_VERSION_3) == 1);
    CHECK(ASN1_INTEGER_set(X509_get_serialNumber(certificate), 1) == 1);
    CHECK(ASN1_TIME_set_string(X509_getm_notBefore(certificate), "19700101000000Z") == 1);
    CHECK(ASN1_TIME_set_string(X509_getm_notAfter(certificate), "99991231235959Z") == 1);
    *ret_key = key;
    *ret_certificate = certificate;
    return key && X509_set_pubkey(certificate, key) == 1 && X509_sign(certificate, key, NULL) > 0;
}
