#include "cluster/net/lasting_key.h"

#include <assert.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <stdlib.h>

#include "proto/base/check.h"
#include "proto/base/mem.h"

static_assert(sizeof(struct lasting_proof) == LASTING_POINT_SIZE + 1 + LASTING_SIGNATURE_SIZE_MAX,
              "a proof is sent as it is");

struct lasting_key {
    EVP_PKEY *pair;
    uint8_t point[LASTING_POINT_SIZE];
};

/* Returns the key pair with the public point and the private scalar, or only the public key if
 * scalar is NULL. Returns NULL if point is not on the curve, or the curve is not allowed. */
static EVP_PKEY *import_key(const uint8_t point[LASTING_POINT_SIZE], const BIGNUM *scalar)
{
    OSSL_PARAM_BLD *list = OSSL_PARAM_BLD_new();
    CHECK(list);
    CHECK(OSSL_PARAM_BLD_push_utf8_string(list, OSSL_PKEY_PARAM_GROUP_NAME, "P-256", 0));
    CHECK(
        OSSL_PARAM_BLD_push_octet_string(list, OSSL_PKEY_PARAM_PUB_KEY, point, LASTING_POINT_SIZE));
    CHECK(!scalar || OSSL_PARAM_BLD_push_BN(list, OSSL_PKEY_PARAM_PRIV_KEY, scalar));
    OSSL_PARAM *parameters = OSSL_PARAM_BLD_to_param(list);
    CHECK(parameters);
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, "EC", NULL);
    EVP_PKEY *key = NULL;
    if (context && EVP_PKEY_fromdata_init(context) == 1)
        (void)EVP_PKEY_fromdata(context, &key, scalar ? EVP_PKEY_KEYPAIR : EVP_PKEY_PUBLIC_KEY,
                                parameters);
    EVP_PKEY_CTX_free(context);
    OSSL_PARAM_free(parameters);
    OSSL_PARAM_BLD_free(list);
    return key;
}

/* Returns SHA-256(label, secret) modulo the order of the group. The label keeps it independent of
 * the Ed25519 key with the same secret. */
static BIGNUM *derive_scalar(const struct key_secret *secret, const EC_GROUP *group)
{
    static const char label[] = "concordfs lasting key";
    uint8_t input[sizeof label + KEY_SECRET_SIZE], hash[INVITATION_HASH_SIZE];
    memcpy(input, label, sizeof label);
    memcpy(input + sizeof label, secret->bytes, KEY_SECRET_SIZE);
    key_hash(bytes_of(input, sizeof input), hash);
    BIGNUM *scalar = BN_bin2bn(hash, sizeof hash, NULL);
    const BIGNUM *order = EC_GROUP_get0_order(group);
    CHECK(scalar);
    /* The order is above 2^255, so one subtraction reduces any hash. */
    if (BN_cmp(scalar, order) >= 0)
        CHECK(BN_sub(scalar, scalar, order) == 1);
    explicit_bzero(input, sizeof input);
    explicit_bzero(hash, sizeof hash);
    return scalar;
}

static void derive_pair(const struct key_secret *secret, struct lasting_key *ret)
{
    EC_GROUP *group = EC_GROUP_new_by_curve_name(NID_X9_62_prime256v1);
    CHECK(group);
    BIGNUM *scalar = derive_scalar(secret, group);
    EC_POINT *point = EC_POINT_new(group);
    CHECK(point);
    CHECK(EC_POINT_mul(group, point, scalar, NULL, NULL, NULL) == 1);
    CHECK(EC_POINT_point2oct(group, point, POINT_CONVERSION_UNCOMPRESSED, ret->point,
                             sizeof ret->point, NULL) == sizeof ret->point);
    ret->pair = import_key(ret->point, scalar);
    EC_POINT_free(point);
    BN_clear_free(scalar);
    EC_GROUP_free(group);
}

static bool try_sign(const struct lasting_key *key, struct bytes challenge,
                     struct lasting_proof *ret)
{
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    size_t size = sizeof ret->signature;
    CHECK(context);
    *ret = (struct lasting_proof){0};
    memcpy(ret->point, key->point, sizeof ret->point);
    bool is_signed =
        EVP_DigestSignInit(context, NULL, EVP_sha256(), NULL, key->pair) == 1 &&
        EVP_DigestSign(context, ret->signature, &size, challenge.data, challenge.size) == 1;
    ret->signature_size = (uint8_t)size;
    EVP_MD_CTX_free(context);
    return is_signed;
}

struct lasting_key *lasting_key_new(const struct key_secret *secret)
{
    struct lasting_key *key = mem_xzalloc(sizeof *key);
    struct lasting_proof trial;
    derive_pair(secret, key);
    /* A trial signature finds out now whether OpenSSL allows signing, because lasting_key_prove
     * cannot fail. */
    if (key->pair && try_sign(key, BYTES_LITERAL("trial"), &trial))
        return key;
    ERR_clear_error();
    lasting_key_free(key);
    return NULL;
}

void lasting_key_free(struct lasting_key *key)
{
    if (key)
        EVP_PKEY_free(key->pair);
    free(key);
}

static struct member_key fingerprint_of(const uint8_t point[LASTING_POINT_SIZE])
{
    uint8_t hash[INVITATION_HASH_SIZE];
    struct member_key fingerprint;
    key_hash(bytes_of(point, LASTING_POINT_SIZE), hash);
    memcpy(fingerprint.bytes, hash, sizeof fingerprint.bytes);
    return fingerprint;
}

struct member_key lasting_key_fingerprint(const struct lasting_key *key)
{
    return fingerprint_of(key->point);
}

void lasting_key_prove(const struct lasting_key *key, struct bytes challenge,
                       struct lasting_proof *ret)
{
    CHECK(try_sign(key, challenge, ret));
}

bool lasting_proof_verify(const struct lasting_proof *proof, struct bytes challenge,
                          struct member_key *ret)
{
    if (proof->signature_size > sizeof proof->signature)
        return false;
    EVP_PKEY *key = import_key(proof->point, NULL);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    CHECK(context);
    bool is_valid = key && EVP_DigestVerifyInit(context, NULL, EVP_sha256(), NULL, key) == 1 &&
                    EVP_DigestVerify(context, proof->signature, proof->signature_size,
                                     challenge.data, challenge.size) == 1;
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(key);
    ERR_clear_error();
    if (is_valid)
        *ret = fingerprint_of(proof->point);
    return is_valid;
}
