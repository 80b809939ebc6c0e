/* Signed tokens. The input serves as a token, as the header and the claims of a token with a valid
 * signature, and as a user name, which must come back unchanged. */
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/api/auth/claims.h"
#include "cluster/api/auth/jwt.h"
#include "proto/base/base64.h"
#include "proto/base/check.h"

#define SECRET "secret"
#define NOW_S 1000
#define NAME_SIZE_MAX 255

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* jwt_new reads its key from a file, for which a pipe stands in. */
static const struct jwt *jwt_get(void)
{
    static struct jwt *jwt;
    char options[100];
    int ends[2];
    if (jwt)
        return jwt;
    CHECK(pipe(ends) == 0);
    CHECK(write(ends[1], SECRET, strlen(SECRET)) == (ssize_t)strlen(SECRET));
    close(ends[1]);
    snprintf(options, sizeof options, "sign-method=HS256,priv-key=/dev/fd/%d", ends[0]);
    CHECK(jwt_new(&jwt, bytes_of_text(options), NULL) == ERR_OK);
    close(ends[0]);
    return jwt;
}

/* Signs header and claims with the right key, so that the input gets past the signature check. */
static bool read_signed(struct bytes header, struct bytes claims, struct arena *arena,
                        struct auth_client *ret)
{
    uint8_t signature[EVP_MAX_MD_SIZE];
    unsigned size;
    struct buf token = {0};
    base64_encode_url(header, &token);
    buf_append_u8(&token, '.');
    base64_encode_url(claims, &token);
    CHECK(HMAC(EVP_sha256(), SECRET, strlen(SECRET), token.data, token.size, signature, &size));
    buf_append_u8(&token, '.');
    base64_encode_url(bytes_of(signature, size), &token);
    bool is_valid = jwt_read(jwt_get(), buf_bytes(&token), NOW_S, arena, ret);
    buf_release(&token);
    return is_valid;
}

static void check_name(struct bytes name, struct arena *arena)
{
    struct buf token = {0};
    struct auth_client found;
    CHECK(jwt_make(jwt_get(), &(struct auth_client){name, 1}, NOW_S, &token));
    CHECK(jwt_read(jwt_get(), buf_bytes(&token), NOW_S, arena, &found));
    CHECK(bytes_equal(found.user, name));
    buf_release(&token);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct arena arena = {0};
    struct auth_client found;
    struct claims claims;
    (void)jwt_read(jwt_get(), input, NOW_S, &arena, &found);
    if (read_signed(input, BYTES_LITERAL("{\"username\":\"a\",\"revision\":1}"), &arena, &found))
        CHECK(claims_header_names(input, "HS256"));
    if (read_signed(BYTES_LITERAL("{\"alg\":\"HS256\"}"), input, &arena, &found)) {
        CHECK(claims_decode(input, &arena, &claims));
        CHECK(claims.not_before_s <= NOW_S && NOW_S < claims.expires_s);
    }
    check_name(bytes_of(data, size < NAME_SIZE_MAX ? size : NAME_SIZE_MAX), &arena);
    arena_release(&arena);
    return 0;
}
