#include "cluster/api/auth/jwt.h"

#include <errno.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/api/auth/claims.h"
#include "cluster/net/algorithm.h"
#include "proto/base/base64.h"
#include "proto/base/bytes.h"
#include "proto/base/check.h"
#include "proto/base/err.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/base/units.h"

/* ---- key files ---- */

/* Files with the keys that sign tokens, in the forms that etcd accepts. Never prompts for a
 * passphrase. Stateless; any thread. */

/* These two return the first such key of a PEM file, which the caller frees. Errors as above, and
 * INVALID: there is no such key, or it is encrypted. */

#define FILE_SIZE_MAX_KIB 64

/* Reads the whole file into the empty ret, to be released with key_file_erase. IO: it cannot be
 * read. INVALID: it is empty or too large. */
static enum err_code key_file_read(const char *path, struct buf *ret, struct err *err)
{
    size_t size_max = FILE_SIZE_MAX_KIB * KIB;
    FILE *file = fopen(path, "re");
    if (!file)
        return err_set_errno(err, errno, "cannot read the key \"%s\"", path);
    /* The extra byte reveals a file that is too large. */
    ret->size = fread(buf_extend(ret, size_max + 1), 1, size_max + 1, file);
    enum err_code code =
        ferror(file) ? err_set_errno(err, errno, "cannot read the key \"%s\"", path) : ERR_OK;
    (void)fclose(file);
    if (!code && !ret->size)
        return err_set(err, ERR_INVALID, "the key \"%s\" is empty", path);
    if (!code && ret->size > size_max)
        return err_set(err, ERR_INVALID, "the key \"%s\" is larger than %d KiB", path,
                       FILE_SIZE_MAX_KIB);
    return code;
}

/* Overwrites and releases text. */
static void key_file_erase(struct buf *text)
{
    if (text->data)
        explicit_bzero(text->data, text->size);
    buf_release(text);
}

/* ---- PEM: as in etcd, the content of a block counts and not its label ---- */

static EVP_PKEY *private_decode(const uint8_t *der, long size)
{
    return d2i_AutoPrivateKey(NULL, &der, size);
}

static EVP_PKEY *certificate_decode(const uint8_t *der, long size)
{
    X509 *certificate = d2i_X509(NULL, &der, size);
    EVP_PKEY *key = certificate ? X509_get_pubkey(certificate) : NULL;
    X509_free(certificate);
    return key;
}

/* Tries SubjectPublicKeyInfo, a certificate, and PKCS #1. The d2i functions advance the pointer
 * that they get, so the first attempt uses a copy. */
static EVP_PKEY *public_decode(const uint8_t *der, long size)
{
    const uint8_t *from = der;
    EVP_PKEY *key = d2i_PUBKEY(NULL, &from, size);
    if (!key)
        key = certificate_decode(der, size);
    return key ? key : d2i_PublicKey(EVP_PKEY_RSA, NULL, &der, size);
}

/* Returns the first key that decode finds, or NULL. Sets *ret_is_encrypted if it meets an encrypted
 * block, which PKCS #8 marks in the label, and the older formats in a header. */
static EVP_PKEY *pem_find(struct bytes text, EVP_PKEY *(*decode)(const uint8_t *der, long size),
                          bool *ret_is_encrypted)
{
    BIO *bio = BIO_new_mem_buf(text.data, (int)text.size);
    EVP_PKEY *key = NULL;
    char *label, *headers;
    uint8_t *der;
    long size;
    while (!key && bio && PEM_read_bio(bio, &label, &headers, &der, &size) == 1) {
        *ret_is_encrypted |= strstr(label, "ENCRYPTED") || strstr(headers, "ENCRYPTED");
        key = decode(der, size);
        OPENSSL_free(label);
        OPENSSL_free(headers);
        OPENSSL_clear_free(der, (size_t)size);
    }
    BIO_free(bio);
    ERR_clear_error();
    return key;
}

static enum err_code key_load(const char *path, bool is_private, EVP_PKEY **ret, struct err *err)
{
    struct buf text = {0};
    bool is_encrypted = false;
    enum err_code code = key_file_read(path, &text, err);
    EVP_PKEY *key = code ? NULL
                         : pem_find(buf_bytes(&text), is_private ? private_decode : public_decode,
                                    &is_encrypted);
    key_file_erase(&text);
    if (key)
        *ret = key;
    if (key || code)
        return code;
    if (is_encrypted && is_private)
        return err_set(err, ERR_INVALID,
                       "the key \"%s\" is encrypted: remove its passphrase with \"openssl pkey\"",
                       path);
    return err_set(err, ERR_INVALID, "\"%s\" has no %s in PEM format", path,
                   is_private ? "private key" : "public key or certificate");
}

/* PKCS #8, PKCS #1 or SEC 1. */
static enum err_code key_file_private(const char *path, EVP_PKEY **ret, struct err *err)
{
    return key_load(path, true, ret, err);
}

/* SubjectPublicKeyInfo, PKCS #1, or a certificate, whose dates and issuer are not checked. */
static enum err_code key_file_public(const char *path, EVP_PKEY **ret, struct err *err)
{
    return key_load(path, false, ret, err);
}

/* ---- types and limits ---- */

#define TOKEN_SIZE_MAX (16 * KIB)

enum family { FAMILY_HMAC, FAMILY_RSA, FAMILY_PSS, FAMILY_EC, FAMILY_ED };

static const struct method {
    const char *name;
    enum family family;
    const char *digest; /* NULL: the method has its own */
    size_t half;        /* bytes of each of the two numbers in an ECDSA signature */
} methods[] = {
    {"HS256", FAMILY_HMAC, "SHA256", 0}, {"HS384", FAMILY_HMAC, "SHA384", 0},
    {"HS512", FAMILY_HMAC, "SHA512", 0}, {"RS256", FAMILY_RSA, "SHA256", 0},
    {"RS384", FAMILY_RSA, "SHA384", 0},  {"RS512", FAMILY_RSA, "SHA512", 0},
    {"PS256", FAMILY_PSS, "SHA256", 0},  {"PS384", FAMILY_PSS, "SHA384", 0},
    {"PS512", FAMILY_PSS, "SHA512", 0},  {"ES256", FAMILY_EC, "SHA256", 32},
    {"ES384", FAMILY_EC, "SHA384", 48},  {"ES512", FAMILY_EC, "SHA512", 66},
    {"EdDSA", FAMILY_ED, NULL, 0},
};

struct jwt {
    const struct method *method;
    EVP_PKEY *key;     /* NULL: HMAC */
    struct buf secret; /* of HMAC */
    bool can_sign;
    int64_t ttl_s;
};

/* ---- options ---- */

struct options {
    char *public_key, *private_key, *method, *ttl;
};

static void options_release(struct options *options)
{
    free(options->public_key);
    free(options->private_key);
    free(options->method);
    free(options->ttl);
}

static char **option_of(struct options *options, struct bytes name)
{
    const struct {
        const char *name;
        char **place;
    } known[] = {{"pub-key", &options->public_key},
                 {"priv-key", &options->private_key},
                 {"sign-method", &options->method},
                 {"ttl", &options->ttl}};
    for (size_t i = 0; i < ARRAY_COUNT(known); i++)
        if (bytes_equal(name, bytes_of_text(known[i].name)))
            return known[i].place;
    return NULL;
}

static enum err_code options_read(struct bytes from, struct options *ret, struct err *err)
{
    while (from.size) {
        const uint8_t *end = memchr(from.data, ',', from.size);
        struct bytes one = bytes_of(from.data, end ? (size_t)(end - from.data) : from.size);
        from = bytes_skip(from, one.size + 1);
        const uint8_t *sign = one.size ? memchr(one.data, '=', one.size) : NULL;
        char **place = sign ? option_of(ret, bytes_of(one.data, (size_t)(sign - one.data))) : NULL;
        if (!place || *place)
            return err_set(err, ERR_INVALID,
                           "the jwt option \"%.*s\" is unknown or repeated: the options are "
                           "pub-key=FILE, priv-key=FILE, sign-method=METHOD and ttl=TIME",
                           (int)one.size, one.data);
        struct bytes value = bytes_skip(one, (size_t)(sign - one.data) + 1);
        if (value.size) /* an empty value is the default, as in etcd */
            *place = bytes_to_text(value);
    }
    return ERR_OK;
}

/* Returns the seconds of "5m" or "1h30m", or 0 if text is invalid. */
static int64_t ttl_of(const char *text)
{
    uint64_t ms;
    return units_ms(bytes_of_text(text), 0, &ms) ? (int64_t)(ms / 1000) : 0;
}

/* ---- keys ---- */

static const char *key_type(enum family family)
{
    return family == FAMILY_EC ? "EC" : family == FAMILY_ED ? "ED25519" : "RSA";
}

/* Returns the size in bytes of the smallest RSA key that holds a padded digest (RFC 8017, 9). */
static int rsa_size_min(const struct method *method)
{
    int digest_size = EVP_MD_get_size(EVP_get_digestbyname(method->digest));
    return method->family == FAMILY_PSS ? 2 * digest_size + 2 : digest_size + 30;
}

static enum err_code key_validate(const struct method *method, const EVP_PKEY *key,
                                  const char *path, struct err *err)
{
    const char *type = EVP_PKEY_get0_type_name(key);
    int bits = EVP_PKEY_get_bits(key);
    bool is_rsa = method->family == FAMILY_RSA || method->family == FAMILY_PSS;
    if (EVP_PKEY_is_a(key, key_type(method->family)) != 1)
        return err_set(err, ERR_INVALID, "%s needs a key of type %s, and \"%s\" has type %s",
                       method->name, key_type(method->family), path, type ? type : "unknown");
    /* This rounds bits - 1 up to bytes, which is the size that PSS can fill. */
    if (is_rsa && (bits + 6) / 8 < rsa_size_min(method))
        return err_set(err, ERR_INVALID, "the key \"%s\" has %d bits, too few for %s: use 2048",
                       path, bits, method->name);
    if (method->family == FAMILY_EC && (size_t)bits > 8 * method->half)
        return err_set(err, ERR_INVALID,
                       "the curve of \"%s\" has %d bits, too many for %s: ES256 takes P-256, "
                       "ES384 P-384 and ES512 P-521",
                       path, bits, method->name);
    return ERR_OK;
}

static bool sign(const struct jwt *jwt, struct bytes text, struct buf *ret);
static bool verify(const struct jwt *jwt, struct bytes text, struct bytes signature);

/* Finds what else keeps a private key from working, such as damage or the system's policy. */
static enum err_code key_try(const struct jwt *jwt, const char *path, struct err *err)
{
    struct bytes text = BYTES_LITERAL("test");
    struct buf signature = {0};
    bool works = sign(jwt, text, &signature) && verify(jwt, text, buf_bytes(&signature));
    buf_release(&signature);
    return works
               ? ERR_OK
               : err_set(err, ERR_INVALID, "the key \"%s\" cannot create a valid signature with %s",
                         path, jwt->method->name);
}

static enum err_code key_pair_read(struct jwt *jwt, const struct options *options, struct err *err)
{
    EVP_PKEY *public_key = NULL;
    const char *path = jwt->can_sign ? options->private_key : options->public_key;
    enum err_code code = jwt->can_sign ? key_file_private(path, &jwt->key, err)
                                       : key_file_public(path, &jwt->key, err);
    if (!code)
        code = key_validate(jwt->method, jwt->key, path, err);
    if (!code && jwt->can_sign && options->public_key)
        code = key_file_public(options->public_key, &public_key, err);
    if (public_key && EVP_PKEY_eq(jwt->key, public_key) != 1)
        code = err_set(err, ERR_INVALID, "\"%s\" and \"%s\" are not a key pair",
                       options->public_key, options->private_key);
    EVP_PKEY_free(public_key);
    ERR_clear_error();
    return code;
}

static enum err_code keys_read(struct jwt *jwt, const struct options *options, struct err *err)
{
    bool is_hmac = jwt->method->family == FAMILY_HMAC;
    if (!options->private_key && (!options->public_key || is_hmac))
        return err_set(err, ERR_INVALID, "jwt needs priv-key=FILE%s",
                       is_hmac ? "" : " or pub-key=FILE");
    jwt->can_sign = options->private_key;
    enum err_code code = is_hmac ? key_file_read(options->private_key, &jwt->secret, err)
                                 : key_pair_read(jwt, options, err);
    return code || !jwt->can_sign ? code : key_try(jwt, options->private_key, err);
}

static enum err_code configure(struct jwt *jwt, const struct options *options, struct err *err)
{
    for (size_t i = 0; i < ARRAY_COUNT(methods) && options->method; i++)
        if (!strcmp(options->method, methods[i].name))
            jwt->method = &methods[i];
    if (!jwt->method)
        return err_set(
            err, ERR_INVALID,
            "jwt needs sign-method=METHOD: HS256, RS256, PS256, ES256 (or 384, 512), EdDSA");
    jwt->ttl_s = options->ttl ? ttl_of(options->ttl) : JWT_TTL_DEFAULT_S;
    if (jwt->ttl_s <= 0)
        return err_set(err, ERR_INVALID, "ttl=%s is not a duration such as 300s, 5m or 1h%s",
                       options->ttl, units_time_hint(bytes_of_text(options->ttl)));
    const struct method *method = jwt->method;
    enum err_code code = method->digest ? algorithm_require_digest(method->digest, err) : ERR_OK;
    if (!code && method->family != FAMILY_HMAC)
        code = algorithm_require_key_type(key_type(method->family), err);
    return code ? code : keys_read(jwt, options, err);
}

enum err_code jwt_new(struct jwt **ret, struct bytes from, struct err *err)
{
    struct options options = {0};
    struct jwt *jwt = mem_xzalloc(sizeof(*jwt));
    enum err_code code = options_read(from, &options, err);
    if (!code)
        code = configure(jwt, &options, err);
    options_release(&options);
    if (code)
        jwt_free(jwt);
    else
        *ret = jwt;
    return code;
}

void jwt_free(struct jwt *jwt)
{
    if (!jwt)
        return;
    EVP_PKEY_free(jwt->key);
    key_file_erase(&jwt->secret);
    free(jwt);
}

/* ---- signatures ---- */

static bool hmac(const struct jwt *jwt, struct bytes text, struct buf *ret)
{
    unsigned size = 0;
    const EVP_MD *digest = EVP_get_digestbyname(jwt->method->digest);
    uint8_t *place = buf_extend(ret, EVP_MAX_MD_SIZE);
    bool done = HMAC(digest, jwt->secret.data, (int)jwt->secret.size, text.data, text.size, place,
                     &size) != NULL;
    ret->size -= EVP_MAX_MD_SIZE - size;
    return done;
}

static bool set_padding(const struct jwt *jwt, EVP_PKEY_CTX *context, int salt_size)
{
    return jwt->method->family != FAMILY_PSS ||
           (EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_PSS_PADDING) == 1 &&
            EVP_PKEY_CTX_set_rsa_pss_saltlen(context, salt_size) == 1);
}

/* Converts an ECDSA signature in place from OpenSSL's DER to the form of a token: the numbers r and
 * s, each of method->half bytes. */
static bool halves_of(const struct method *method, struct buf *signature)
{
    const uint8_t *from = signature->data;
    ECDSA_SIG *pair = d2i_ECDSA_SIG(NULL, &from, (long)signature->size);
    uint8_t halves[2 * 66];
    int half = (int)method->half;
    bool done = pair && BN_bn2binpad(ECDSA_SIG_get0_r(pair), halves, half) == half &&
                BN_bn2binpad(ECDSA_SIG_get0_s(pair), halves + half, half) == half;
    ECDSA_SIG_free(pair);
    if (done)
        buf_assign(signature, bytes_of(halves, 2 * method->half));
    return done;
}

/* The reverse of halves_of: converts the signature of a token to DER. */
static bool structure_of(const struct method *method, struct bytes halves, struct buf *ret)
{
    int half = (int)method->half;
    if (halves.size != 2 * method->half)
        return false;
    ECDSA_SIG *pair = ECDSA_SIG_new();
    BIGNUM *r = BN_bin2bn(halves.data, half, NULL), *s = BN_bin2bn(halves.data + half, half, NULL);
    bool done = pair && ECDSA_SIG_set0(pair, r, s) == 1;
    uint8_t *encoded = NULL;
    int size = done ? i2d_ECDSA_SIG(pair, &encoded) : 0;
    if (size > 0)
        buf_assign(ret, bytes_of(encoded, (size_t)size));
    OPENSSL_free(encoded);
    ECDSA_SIG_free(pair);
    return size > 0;
}

static bool sign(const struct jwt *jwt, struct bytes text, struct buf *ret)
{
    EVP_PKEY_CTX *padding;
    size_t size = 0;
    if (jwt->method->family == FAMILY_HMAC)
        return hmac(jwt, text, ret);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool done = EVP_DigestSignInit_ex(context, &padding, jwt->method->digest, NULL, NULL, jwt->key,
                                      NULL) == 1 &&
                set_padding(jwt, padding, RSA_PSS_SALTLEN_DIGEST) &&
                EVP_DigestSign(context, NULL, &size, text.data, text.size) == 1 &&
                EVP_DigestSign(context, buf_extend(ret, size), &size, text.data, text.size) == 1;
    ret->size = done ? size : 0;
    EVP_MD_CTX_free(context);
    ERR_clear_error();
    return done && (jwt->method->family != FAMILY_EC || halves_of(jwt->method, ret));
}

static bool is_same(struct bytes left, struct bytes right)
{
    return left.size == right.size && CRYPTO_memcmp(left.data, right.data, left.size) == 0;
}

static bool verify(const struct jwt *jwt, struct bytes text, struct bytes signature)
{
    EVP_PKEY_CTX *padding;
    struct buf own = {0};
    bool fits;
    if (jwt->method->family == FAMILY_HMAC) {
        fits = hmac(jwt, text, &own) && is_same(buf_bytes(&own), signature);
        buf_release(&own);
        return fits;
    }
    if (jwt->method->family == FAMILY_EC) {
        if (!structure_of(jwt->method, signature, &own))
            return false;
        signature = buf_bytes(&own);
    }
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    fits = EVP_DigestVerifyInit_ex(context, &padding, jwt->method->digest, NULL, NULL, jwt->key,
                                   NULL) == 1 &&
           set_padding(jwt, padding, RSA_PSS_SALTLEN_AUTO) &&
           EVP_DigestVerify(context, signature.data, signature.size, text.data, text.size) == 1;
    EVP_MD_CTX_free(context);
    ERR_clear_error();
    buf_release(&own);
    return fits;
}

/* ---- tokens ---- */

bool jwt_make(const struct jwt *jwt, const struct auth_client *client, int64_t now_s,
              struct buf *ret)
{
    struct buf part = {0}, text = {0}, signature = {0};
    if (!jwt->can_sign)
        return false;
    claims_encode_header(jwt->method->name, &part);
    base64_encode_url(buf_bytes(&part), &text);
    buf_append_u8(&text, '.');
    buf_clear(&part);
    claims_encode(&(struct claims){.client = *client, .expires_s = now_s + jwt->ttl_s}, &part);
    base64_encode_url(buf_bytes(&part), &text);
    bool done = sign(jwt, buf_bytes(&text), &signature);
    if (done) {
        buf_append_u8(&text, '.');
        base64_encode_url(buf_bytes(&signature), &text);
        buf_append(ret, buf_bytes(&text));
    }
    buf_release(&part);
    buf_release(&text);
    buf_release(&signature);
    return done;
}

/* Takes what is before the next dot. */
static bool part_take(struct bytes *from, struct bytes *ret)
{
    const uint8_t *dot = from->size ? memchr(from->data, '.', from->size) : NULL;
    if (!dot)
        return false;
    *ret = bytes_of(from->data, (size_t)(dot - from->data));
    *from = bytes_skip(*from, ret->size + 1);
    return true;
}

/* Decodes part in place of what ret has. */
static bool part_decode(struct bytes part, struct buf *ret)
{
    buf_clear(ret);
    return base64_decode_url(part, ret);
}

/* The signature is verified before any JSON is parsed. The member chooses the method: a token that
 * names another one is refused. */
static bool token_decode(const struct jwt *jwt, struct bytes token, struct arena *arena,
                         struct claims *ret)
{
    struct bytes signature = token, header, payload;
    if (!part_take(&signature, &header) || !part_take(&signature, &payload))
        return false;
    struct bytes text = bytes_of(token.data, header.size + 1 + payload.size);
    struct buf part = {0};
    bool is_valid = part_decode(signature, &part) && verify(jwt, text, buf_bytes(&part)) &&
                    part_decode(header, &part) &&
                    claims_header_names(buf_bytes(&part), jwt->method->name) &&
                    part_decode(payload, &part) && claims_decode(buf_bytes(&part), arena, ret);
    buf_release(&part);
    return is_valid;
}

bool jwt_read(const struct jwt *jwt, struct bytes token, int64_t now_s, struct arena *arena,
              struct auth_client *ret)
{
    struct claims claims;
    if (token.size > TOKEN_SIZE_MAX || !token_decode(jwt, token, arena, &claims) ||
        now_s < claims.not_before_s || now_s >= claims.expires_s)
        return false;
    *ret = claims.client;
    return true;
}
