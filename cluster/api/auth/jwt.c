#include "cluster/api/auth/jwt.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/api/auth/claims.h"
#include "proto/base/check.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/base/units.h"

#define SECRET_SIZE_MAX (64 * KIB) /* of a file with a key */
#define TOKEN_SIZE_MAX (16 * KIB)

enum family { FAMILY_HMAC, FAMILY_RSA, FAMILY_PSS, FAMILY_EC, FAMILY_ED };

static const struct method {
    const char *name;
    enum family family;
    const char *digest; /* NULL: the method has its own */
    size_t half;        /* of an elliptic curve's signature */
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
                           "\"%.*s\" is no option of jwt, or stands there twice: there are "
                           "pub-key=FILE, priv-key=FILE, sign-method=METHOD and ttl=TIME",
                           (int)one.size, one.data);
        *place = bytes_to_text(bytes_skip(one, (size_t)(sign - one.data) + 1));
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

static enum err_code file_read(const char *path, struct buf *ret, struct err *err)
{
    FILE *file = fopen(path, "re");
    if (!file)
        return err_set_errno(err, errno, "the key \"%s\"", path);
    size_t size = fread(buf_extend(ret, SECRET_SIZE_MAX), 1, SECRET_SIZE_MAX, file);
    bool is_whole = !ferror(file) && feof(file);
    ret->size = size;
    (void)fclose(file);
    return is_whole && size ? ERR_OK : err_set(err, ERR_INVALID, "\"%s\" is no key", path);
}

static bool is_of_family(const EVP_PKEY *key, enum family family)
{
    switch (family) {
    case FAMILY_RSA:
    case FAMILY_PSS:
        return EVP_PKEY_is_a(key, "RSA") == 1;
    case FAMILY_EC:
        return EVP_PKEY_is_a(key, "EC") == 1;
    case FAMILY_ED:
        return EVP_PKEY_is_a(key, "ED25519") == 1;
    case FAMILY_HMAC:
        break;
    }
    return false;
}

static enum err_code key_read(const struct method *method, const char *path, bool is_private,
                              EVP_PKEY **ret, struct err *err)
{
    struct buf text = {0};
    enum err_code code = file_read(path, &text, err);
    if (code == ERR_OK) {
        BIO *bio = BIO_new_mem_buf(text.data, (int)text.size);
        *ret = is_private ? PEM_read_bio_PrivateKey(bio, NULL, NULL, NULL)
                          : PEM_read_bio_PUBKEY(bio, NULL, NULL, NULL);
        BIO_free(bio);
        ERR_clear_error();
        if (!*ret || !is_of_family(*ret, method->family))
            code = err_set(err, ERR_INVALID, "\"%s\" has no %s key for %s", path,
                           is_private ? "private" : "public", method->name);
    }
    if (text.data)
        explicit_bzero(text.data, text.size);
    buf_release(&text);
    return code;
}

static enum err_code keys_read(struct jwt *jwt, const struct options *options, struct err *err)
{
    EVP_PKEY *public_key = NULL;
    enum err_code code = ERR_OK;
    if (!options->private_key && (!options->public_key || jwt->method->family == FAMILY_HMAC))
        return err_set(err, ERR_INVALID, "jwt needs priv-key=FILE%s",
                       jwt->method->family == FAMILY_HMAC ? "" : " or pub-key=FILE");
    jwt->can_sign = options->private_key;
    if (jwt->method->family == FAMILY_HMAC)
        return file_read(options->private_key, &jwt->secret, err);
    if (options->private_key)
        code = key_read(jwt->method, options->private_key, true, &jwt->key, err);
    if (!code && options->public_key)
        code = key_read(jwt->method, options->public_key, false, &public_key, err);
    if (!code && jwt->key && public_key && EVP_PKEY_eq(jwt->key, public_key) != 1)
        code = err_set(err, ERR_INVALID, "\"%s\" and \"%s\" do not belong together",
                       options->public_key, options->private_key);
    if (!jwt->key)
        jwt->key = public_key;
    else
        EVP_PKEY_free(public_key);
    return code;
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
        return err_set(err, ERR_INVALID, "ttl=%s is no time: 300s, 5m and 1h are%s", options->ttl,
                       units_time_hint(bytes_of_text(options->ttl)));
    return keys_read(jwt, options, err);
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
    if (jwt->secret.data)
        explicit_bzero(jwt->secret.data, jwt->secret.size);
    buf_release(&jwt->secret);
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

static bool set_padding(const struct jwt *jwt, EVP_PKEY_CTX *context)
{
    return jwt->method->family != FAMILY_PSS ||
           (EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_PSS_PADDING) == 1 &&
            EVP_PKEY_CTX_set_rsa_pss_saltlen(context, RSA_PSS_SALTLEN_DIGEST) == 1);
}

/* Two numbers of a fixed size, where OpenSSL has a structure. */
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
                set_padding(jwt, padding) &&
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
           set_padding(jwt, padding) &&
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
    buf_append_format(&part, "{\"alg\":\"%s\",\"typ\":\"JWT\"}", jwt->method->name);
    claims_encode(buf_bytes(&part), &text);
    buf_append_u8(&text, '.');
    buf_clear(&part);
    buf_append_format(&part, "{\"exp\":%" PRId64 ",\"revision\":%" PRIu64 ",\"username\":",
                      now_s + jwt->ttl_s, client->revision);
    claims_quote(client->user, &part);
    buf_append_u8(&part, '}');
    claims_encode(buf_bytes(&part), &text);
    bool done = sign(jwt, buf_bytes(&text), &signature);
    if (done) {
        buf_append_u8(&text, '.');
        claims_encode(buf_bytes(&signature), &text);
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

static bool part_decode(struct bytes part, struct arena *arena, struct bytes *ret)
{
    struct buf text = {0};
    bool done = claims_decode(part, &text);
    *ret = arena_copy(arena, buf_bytes(&text));
    buf_release(&text);
    return done;
}

/* The method is the member's own choice: a token that names another one is refused. */
static bool is_signed(const struct jwt *jwt, struct bytes token, struct arena *arena,
                      struct bytes *ret_claims)
{
    struct bytes rest = token, head, claims, signature, method;
    if (!part_take(&rest, &head) || !part_take(&rest, &claims))
        return false;
    struct bytes text = bytes_of(token.data, head.size + 1 + claims.size);
    return part_decode(head, arena, &head) && part_decode(claims, arena, ret_claims) &&
           part_decode(rest, arena, &signature) && claims_text(head, "alg", arena, &method) &&
           bytes_equal(method, bytes_of_text(jwt->method->name)) && verify(jwt, text, signature);
}

bool jwt_read(const struct jwt *jwt, struct bytes token, int64_t now_s, struct arena *arena,
              struct auth_client *ret)
{
    struct bytes claims;
    uint64_t end, begin = 0;
    struct auth_client client;
    if (token.size > TOKEN_SIZE_MAX || !is_signed(jwt, token, arena, &claims))
        return false;
    bool is_early = claims_number(claims, "nbf", arena, &begin) && begin > (uint64_t)now_s;
    bool is_late = claims_number(claims, "exp", arena, &end) && end <= (uint64_t)now_s;
    if (is_early || is_late || !claims_text(claims, "username", arena, &client.user) ||
        !claims_number(claims, "revision", arena, &client.revision))
        return false;
    *ret = client;
    return true;
}
