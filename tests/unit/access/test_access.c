/* Tokens, passwords, and what is written in signed tokens. The tokens that another library has
 * signed: tests/script/credentials. */
#include "tests/test.h"

#include <unistd.h>

#include "cluster/api/auth/access.h"
#include "cluster/api/auth/claims.h"
#include "cluster/api/auth/jwt.h"
#include "proto/base/base64.h"
#include "proto/base/limits.h"

#define B(text) BYTES_LITERAL(text)

/* ---- simple tokens ---- */

/* Returns a token of user at auth revision 7. Its digest is written to digest, and ends in
 * number. */
static struct store_token given(const char *user, uint8_t number, uint8_t digest[AUTH_DIGEST_SIZE])
{
    memset(digest, 0, AUTH_DIGEST_SIZE);
    digest[AUTH_DIGEST_SIZE - 1] = number;
    return (struct store_token){{bytes_of_text(user), 7}, bytes_of(digest, AUTH_DIGEST_SIZE), 0};
}

/* A token expires after 100 units of time without use, whatever its age. Each find renews it. */
static void test_tokens(void **state)
{
    struct tokens tokens;
    struct auth_client client;
    uint8_t a[AUTH_DIGEST_SIZE], b[AUTH_DIGEST_SIZE], other[AUTH_DIGEST_SIZE];
    (void)state;
    tokens_init(&tokens, 100);
    struct store_token one = given("a", 1, a), two = given("b", 2, b);
    (void)given("c", 3, other);
    tokens_add(&tokens, &one, 0, 1000);
    tokens_add(&tokens, &two, 0, 1050);
    tokens_add(&tokens, &one, 0, 1050); /* a repeated entry */
    assert_true(tokens_find(&tokens, a, 1099, &client));
    assert_bytes_equal(client.user, B("a"));
    assert_int_equal(client.revision, 7);
    assert_false(tokens_find(&tokens, other, 1099, &client));
    assert_false(tokens_find(&tokens, b, 1150, &client));
    assert_true(tokens_find(&tokens, a, 1198, &client));
    assert_false(tokens_find(&tokens, a, 1298, &client));
    assert_int_equal(tokens.table.count, 0);
    tokens_add(&tokens, &one, 0, 2000);
    tokens_add(&tokens, &two, 90, 2000); /* its entry came 90 late, so 10 remain */
    assert_false(tokens_find(&tokens, b, 2010, &client));
    assert_true(tokens_find(&tokens, a, 2010, &client));
    tokens_release(&tokens);
}

/* ---- passwords ---- */

static void test_passwords(void **state)
{
    struct buf hash = {0}, again = {0};
    struct err err;
    char text[PASSWORD_SIZE_MAX + 1];
    (void)state;
    memset(text, 'x', sizeof(text));
    assert_ok(password_hash(B("secret"), PASSWORD_COST_MIN, &hash, &err));
    assert_ok(password_hash(B("secret"), PASSWORD_COST_MIN, &again, &err));
    assert_false(bytes_equal(buf_bytes(&hash), buf_bytes(&again))); /* each has its salt */
    assert_true(bytes_starts_with(buf_bytes(&hash), B("$2b$04$")));
    assert_true(password_fits(B("secret"), buf_bytes(&hash)));
    /* As in a file from Windows. */
    assert_true(password_fits(B("\xef\xbb\xbfsecret\r"), buf_bytes(&hash)));
    assert_false(password_fits(B("secret "), buf_bytes(&hash)));
    assert_ok(password_hash(B("secret\r"), PASSWORD_COST_MIN, &again, &err)); /* as 0.2 did */
    assert_true(password_fits(B("secret\r"), buf_bytes(&again)));
    assert_true(password_fits(B("secret"), buf_bytes(&again)));
    assert_false(password_fits(B("secre"), buf_bytes(&again)));
    assert_false(password_fits(B("Secret"), buf_bytes(&hash)));
    assert_false(password_fits(BYTES_EMPTY, buf_bytes(&hash)));
    assert_false(password_fits(B("secret\0x"), buf_bytes(&hash)));
    assert_false(password_fits(B("secret"), BYTES_EMPTY));
    assert_false(password_fits(B("secret"), B("$2b$04$CCCCCCCCCCCCCCCCCCCCC.")));
    assert_err(password_hash(bytes_of(text, sizeof(text)), PASSWORD_COST_MIN, &hash, &err),
               TOO_BIG);
    assert_err(password_hash(B("a\0b"), PASSWORD_COST_MIN, &hash, &err), INVALID);
    buf_release(&hash);
    buf_release(&again);
}

/* ---- claims ---- */

static void test_claims(void **state)
{
    static const struct {
        const char *text, *name; /* name NULL: there is no such member, or text is no object */
        uint64_t revision;
    } cases[] = {
        {"{\"username\":\"a\",\"revision\":3}", "a", 3},
        {" { \"x\" : [ {\"username\":\"no\"}, 1.5, true ] , \"revision\" : 3e2 , \"username\" : "
         "\"b\" } ",
         "b", 300},
        {"{\"username\":\"\\u00fc\\\"\\ud83d\\ude00\",\"revision\":0}",
         "\303\274\"\360\237\230\200", 0},
        {"{\"username\":\"a\",\"username\":\"b\",\"revision\":1}", "b", 1},
        {"{\"username\":7,\"revision\":1}", NULL, 0},
        {"{\"username\":\"a\",\"revision\":\"1\"}", NULL, 0},
        {"{\"username\":\"a\",\"revision\":-1}", NULL, 0},
        {"{\"username\":\"a\",\"revision\":1", NULL, 0},
        {"{\"username\":\"a\",\"revision\":1}x", NULL, 0},
        {"{\"username\":\"a\" \"revision\":1}", NULL, 0},
        {"{\"username\":\"\\ud83d\",\"revision\":1}", NULL, 0},
        {"{\"username\":\"\374\\u0022\",\"revision\":1}", "\374\"", 1}, /* as 0.2 wrote it */
        {"{\"username\":\"\374\\u0100\",\"revision\":1}", NULL, 0},
        {"{\"username\":\"a\",\"revision\":1,\"exp\":null}", NULL, 0},
        {"{\"username\":\"a\"}", NULL, 0},
        {"[]", NULL, 0},
        {"", NULL, 0},
    };
    struct arena arena = {0};
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct claims claims;
        bool found = claims_decode(bytes_of_text(cases[i].text), &arena, &claims);
        if (found != (cases[i].name != NULL))
            fail_msg("%s", cases[i].text);
        if (found)
            assert_bytes_equal(claims.client.user, bytes_of_text(cases[i].name));
        if (found)
            assert_int_equal(claims.client.revision, cases[i].revision);
    }
    arena_release(&arena);
}

/* ---- signed tokens ---- */

static struct jwt *jwt_of(const char *options)
{
    struct jwt *jwt = NULL;
    struct err err = {0};
    if (jwt_new(&jwt, bytes_of_text(options), &err) != ERR_OK)
        fail_msg("%s", err.text);
    return jwt;
}

/* In the working directory. */
static void make_keys(void)
{
    int status =
        system("exec 2>/dev/null; set -e\n"
               "openssl genpkey -algorithm rsa -pkeyopt rsa_keygen_bits:2048 -out rsa\n"
               "openssl genpkey -algorithm ed25519 -out ed\n"
               "for curve in P-256 P-384 P-521; do\n"
               "    openssl genpkey -algorithm ec -pkeyopt ec_paramgen_curve:$curve -out $curve\n"
               "done\n"
               "for key in rsa ed P-256 P-384 P-521; do openssl pkey -in $key -pubout -out "
               "$key.pub; done\n"
               "for key in rsa ed P-256; do\n"
               "    openssl req -x509 -key $key -subj /CN=jwt -out $key.crt\n"
               "done\n"
               "openssl rsa -in rsa -RSAPublicKey_out -out pkcs1.pub\n"
               "openssl rsa -in rsa -traditional -out pkcs1\n"
               "(openssl ecparam -name P-256; openssl ec -in P-256) >sec1\n"
               "openssl pkey -in P-256 -aes128 -passout pass:word -out locked\n"
               "openssl genpkey -algorithm rsa -pkeyopt rsa_keygen_bits:1024 -out short\n"
               "openssl pkey -in short -pubout -out short.pub\n"
               ": >empty\n"
               "printf 'not so secret' >hmac");
    if (status != 0)
        abort();
}

static void test_methods(void **state)
{
    static const char *const methods[][2] = {
        {"HS256", "hmac"},  {"HS512", "hmac"}, {"RS256", "rsa"},   {"RS384", "rsa"},
        {"PS256", "rsa"},   {"PS512", "rsa"},  {"ES256", "P-256"}, {"ES384", "P-384"},
        {"ES512", "P-521"}, {"EdDSA", "ed"},
    };
    struct auth_client client = {B("a \"name\""), 12}, found;
    struct arena arena = {0};
    char options[200];
    (void)state;
    for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++) {
        struct buf token = {0};
        (void)snprintf(options, sizeof(options), "sign-method=%s,priv-key=%s,ttl=1m", methods[i][0],
                       methods[i][1]);
        struct jwt *jwt = jwt_of(options), *reader = jwt;
        if (strcmp(methods[i][1], "hmac") != 0) {
            (void)snprintf(options, sizeof(options), "sign-method=%s,pub-key=%s.pub", methods[i][0],
                           methods[i][1]);
            reader = jwt_of(options);
            assert_false(jwt_make(reader, &client, 1000, &token));
        }
        assert_true(jwt_make(jwt, &client, 1000, &token));
        assert_true(jwt_read(reader, buf_bytes(&token), 1059, &arena, &found));
        assert_bytes_equal(found.user, client.user);
        assert_int_equal(found.revision, 12);
        assert_false(jwt_read(reader, buf_bytes(&token), 1060, &arena, &found));
        for (size_t at = 0; at < token.size; at += 7) { /* one letter is another one */
            uint8_t letter = token.data[at];
            token.data[at] = letter == 'A' ? 'B' : 'A';
            assert_false(jwt_read(reader, buf_bytes(&token), 1000, &arena, &found));
            token.data[at] = letter;
        }
        if (reader != jwt)
            jwt_free(reader);
        jwt_free(jwt);
        buf_release(&token);
    }
    arena_release(&arena);
}

static void test_key_forms(void **state)
{
    static const char *const forms[] = {
        "sign-method=RS256,priv-key=rsa,pub-key=rsa.crt",
        "sign-method=RS256,priv-key=pkcs1,pub-key=pkcs1.pub",
        "sign-method=ES256,priv-key=sec1,pub-key=P-256.crt",
        "sign-method=EdDSA,priv-key=ed,pub-key=ed.crt",
        "sign-method=PS256,priv-key=,pub-key=rsa.crt,ttl=",
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(forms); i++)
        jwt_free(jwt_of(forms[i]));
}

/* The method is not the token's to choose: "none", or the public key as the secret of an HMAC. */
static void test_forged(void **state)
{
    struct jwt *reader = jwt_of("sign-method=RS256,pub-key=rsa.pub"),
               *forger = jwt_of("sign-method=HS256,priv-key=rsa.pub");
    struct auth_client client = {B("root"), 1}, found;
    struct arena arena = {0};
    struct buf token = {0};
    (void)state;
    assert_true(jwt_make(forger, &client, 1000, &token));
    assert_false(jwt_read(reader, buf_bytes(&token), 1000, &arena, &found));
    buf_clear(&token);
    base64_encode_url(B("{\"alg\":\"none\"}"), &token);
    buf_append_u8(&token, '.');
    base64_encode_url(B("{\"username\":\"root\",\"revision\":1}"), &token);
    buf_append_u8(&token, '.');
    assert_false(jwt_read(reader, buf_bytes(&token), 1000, &arena, &found));
    assert_false(jwt_read(forger, buf_bytes(&token), 1000, &arena, &found));
    assert_false(jwt_read(reader, B("..."), 1000, &arena, &found));
    assert_false(jwt_read(reader, BYTES_EMPTY, 1000, &arena, &found));
    jwt_free(reader);
    jwt_free(forger);
    buf_release(&token);
    arena_release(&arena);
}

static void test_options(void **state)
{
    static const char *const wrong[][2] = {
        {"", "sign-method"},
        {"sign-method=XX,priv-key=rsa", "sign-method"},
        {"sign-method=RS256", "priv-key"},
        {"sign-method=HS256,pub-key=rsa.pub", "priv-key"},
        {"sign-method=RS256,priv-key=missing", "missing"},
        {"sign-method=RS256,priv-key=P-256", "P-256"},
        {"sign-method=RS256,priv-key=rsa.pub", "rsa.pub"},
        {"sign-method=ES256,priv-key=P-256,pub-key=P-384.pub", "are not a key pair"},
        {"sign-method=ES256,priv-key=P-384", "384 bits, too many"},
        {"sign-method=ES384,pub-key=P-521.pub", "521 bits, too many"},
        {"sign-method=PS512,priv-key=short", "1024 bits, too few"},
        {"sign-method=PS512,pub-key=short.pub", "1024 bits, too few"},
        {"sign-method=EdDSA,pub-key=rsa.crt", "has type RSA"},
        {"sign-method=ES256,priv-key=locked", "encrypted"},
        {"sign-method=HS256,priv-key=empty", "is empty"},
        {"sign-method=RS256,priv-key=rsa,ttl=5", "ttl"},
        {"sign-method=RS256,priv-key=rsa,ttl=0s", "ttl"},
        {"sign-method=RS256,sign-method=RS256,priv-key=rsa", "repeated"},
        {"sign-method=RS256,priv-key=rsa,color=red", "color=red"},
    };
    struct access *access;
    struct jwt *jwt;
    struct err err;
    (void)state;
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        assert_int_not_equal(jwt_new(&jwt, bytes_of_text(wrong[i][0]), &err), ERR_OK);
        if (!strstr(err.text, wrong[i][1]))
            fail_msg("%s: %s", wrong[i][0], err.text);
    }
    assert_err(access_new(&access, &(struct access_options){.token = "paper"}, &err), INVALID);
    assert_err(access_new(&access, &(struct access_options){.password_cost = 3}, &err), INVALID);
    assert_err(access_new(&access, &(struct access_options){.password_cost = 32}, &err), INVALID);
    assert_err(access_new(&access, &(struct access_options){.token_ttl_s = -1}, &err), INVALID);
}

/* A simple token is valid only after the entry with its digest was applied. */
static void test_access(void **state)
{
    struct access *access;
    struct auth_client client = {B("a"), 3}, found;
    struct arena arena = {0};
    struct bytes token, other, digest;
    (void)state;
    assert_ok(access_new(&access, &(struct access_options){.clock = clock_system()}, NULL));
    assert_true(access_make(access, &client, &arena, &token, &digest));
    assert_false(access_find(access, token, &arena, &found));
    struct store_token entry = {client, digest, clock_wall_ns(clock_system()) - 301 * NS_PER_S};
    access_given(access, &entry); /* it has expired before its entry is applied */
    assert_false(access_find(access, token, &arena, &found));
    access_issued(access, &entry);
    assert_true(access_find(access, token, &arena, &found));
    assert_bytes_equal(found.user, client.user);
    assert_true(access_make(access, &client, &arena, &other, &digest));
    assert_false(bytes_equal(token, other));
    for (int i = 0; i < ACCESS_HASHES_MAX; i++)
        assert_true(access_hash_begin(access));
    assert_false(access_hash_begin(access));
    access_hash_end(access);
    assert_true(access_hash_begin(access));
    arena_release(&arena);
    access_free(access);
}

int main(void)
{
    char *folder = test_folder_new();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_tokens),  cmocka_unit_test(test_passwords),
        cmocka_unit_test(test_claims),  cmocka_unit_test(test_key_forms),
        cmocka_unit_test(test_methods), cmocka_unit_test(test_forged),
        cmocka_unit_test(test_options), cmocka_unit_test(test_access),
    };
    if (chdir(folder) != 0)
        return 1;
    make_keys();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    test_folder_remove(folder);
    return failed;
}
