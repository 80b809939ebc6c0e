#include "cluster/api/auth/access.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <sys/random.h>

#include "cluster/api/auth/jwt.h"
#include "proto/base/base64.h"
#include "proto/base/limits.h"

#define WORD_SIZE 18 /* random bytes of a simple token, which are 24 characters in base64 */

struct access {
    struct clock *clock;
    unsigned hashes; /* passwords between access_hash_begin and access_hash_end */
    struct tokens tokens;
    struct jwt *jwt; /* NULL: tokens are simple */
    unsigned password_cost;
};

static enum err_code kind_read(struct access *access, const char *kind, struct err *err)
{
    struct bytes text = bytes_of_text(kind ? kind : "simple"), jwt = BYTES_LITERAL("jwt,");
    if (bytes_equal(text, BYTES_LITERAL("simple")))
        return ERR_OK;
    if (bytes_starts_with(text, jwt))
        return jwt_new(&access->jwt, bytes_skip(text, jwt.size), err);
    return err_set(err, ERR_INVALID,
                   "\"%s\" is not a token type: use simple or jwt,sign-method=METHOD,...", kind);
}

static enum err_code check(const struct access_options *options, struct err *err)
{
    unsigned cost = options->password_cost;
    if (cost && (cost < PASSWORD_COST_MIN || cost > PASSWORD_COST_MAX))
        return err_set(err, ERR_INVALID, "the bcrypt cost must be from %d to %d, not %u",
                       PASSWORD_COST_MIN, PASSWORD_COST_MAX, cost);
    if (options->token_ttl_s < 0 || options->token_ttl_s > ACCESS_TTL_MAX_S)
        return err_set(err, ERR_INVALID, "the lifetime of a token must be from 1 to %lld seconds",
                       ACCESS_TTL_MAX_S);
    return ERR_OK;
}

enum err_code access_new(struct access **ret, const struct access_options *options, struct err *err)
{
    enum err_code code = check(options, err);
    if (code)
        return code;
    struct access *access = mem_xzalloc(sizeof(*access));
    int64_t ttl_s = options->token_ttl_s ? options->token_ttl_s : ACCESS_TTL_DEFAULT_S;
    access->clock = options->clock;
    access->password_cost = options->password_cost ? options->password_cost : PASSWORD_COST_DEFAULT;
    tokens_init(&access->tokens, ttl_s * NS_PER_S);
    code = kind_read(access, options->token, err);
    if (code)
        access_free(access);
    else
        *ret = access;
    return code;
}

void access_free(struct access *access)
{
    if (!access)
        return;
    tokens_release(&access->tokens);
    jwt_free(access->jwt);
    free(access);
}

unsigned access_password_cost(const struct access *access)
{
    return access->password_cost;
}

static bool digest(struct bytes token, uint8_t ret[AUTH_DIGEST_SIZE])
{
    return EVP_Digest(token.data, token.size, ret, NULL, EVP_sha256(), NULL) == 1;
}

bool access_hash_begin(struct access *access)
{
    bool has_room = access->hashes < ACCESS_HASHES_MAX;
    access->hashes += has_room;
    return has_room;
}

void access_hash_end(struct access *access)
{
    access->hashes--;
}

void access_given(struct access *access, const struct store_token *token)
{
    int64_t age_ns = clock_wall_ns(access->clock) - token->stamp;
    tokens_add(&access->tokens, token, age_ns > 0 ? age_ns : 0, clock_monotonic_ns(access->clock));
}

void access_issued(struct access *access, const struct store_token *token)
{
    tokens_add(&access->tokens, token, 0, clock_monotonic_ns(access->clock));
}

static int64_t now_s(const struct access *access)
{
    return clock_wall_ns(access->clock) / NS_PER_S;
}

bool access_find(struct access *access, struct bytes token, struct arena *arena,
                 struct auth_client *ret)
{
    uint8_t found[AUTH_DIGEST_SIZE];
    if (access->jwt)
        return jwt_read(access->jwt, token, now_s(access), arena, ret);
    if (!digest(token, found) ||
        !tokens_find(&access->tokens, found, clock_monotonic_ns(access->clock), ret))
        return false;
    ret->user = arena_copy(arena, ret->user);
    return true;
}

bool access_may_come(const struct access *access)
{
    return !access->jwt;
}

bool access_make(const struct access *access, const struct auth_client *client, struct arena *arena,
                 struct bytes *ret_token, struct bytes *ret_digest)
{
    uint8_t random[WORD_SIZE], found[AUTH_DIGEST_SIZE];
    struct buf token = {0};
    bool done;
    *ret_digest = BYTES_EMPTY;
    if (access->jwt) {
        done = jwt_make(access->jwt, client, now_s(access), &token);
    } else {
        done = getrandom(random, sizeof(random), 0) == sizeof(random);
        base64_encode_url(bytes_of(random, sizeof(random)), &token);
        done = done && digest(buf_bytes(&token), found);
        *ret_digest = arena_copy(arena, bytes_of(found, sizeof(found)));
    }
    *ret_token = arena_copy(arena, buf_bytes(&token));
    buf_release(&token);
    return done;
}
