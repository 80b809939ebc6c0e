#include "cluster/net/tls_context.h"

#include <errno.h>
#include <openssl/core_dispatch.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/provider.h>
#include <openssl/types.h>
#include <openssl/x509_vfy.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/net/algorithm.h"
#include "cluster/net/tls_check.h"
#include "proto/base/bytes.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

/* ---- what the library offers ---- */

/* An OpenSSL library context in which certificates are decoded quickly.
 *
 * Before 3.2, OpenSSL searches all of its algorithms several times for the key of each certificate,
 * which is a third of a handshake. This context uses the default provider, but has only the ciphers
 * and key types of TLS 1.3. It cannot read private keys from files.
 *
 * Any thread.
 */

/* The context has one provider, which forwards to OpenSSL's default provider, but lists only the
 * algorithms in selections. */

/* Returns the context, which lives as long as the process. Returns NULL, which is OpenSSL's default
 * context, if OpenSSL is newer or is configured for FIPS or for other providers. */
OSSL_LIB_CTX *tls_library_get(void);

#define PROVIDER_NAME "concordfs"
#define FIRST_VERSION_WITH_CACHE 0x30200000UL
#define SELECTED_MAX 16
#define SIGNING_KEYS "ED25519", "ED448", "EC", "RSA", "RSA-PSS"

/* Other operations keep all of their algorithms. */
static struct selection {
    int operation;
    const char *property;
    const char *names[SELECTED_MAX];
    OSSL_ALGORITHM algorithms[SELECTED_MAX + 1];
} selections[] = {
    {OSSL_OP_DECODER, "structure=SubjectPublicKeyInfo", .names = {SIGNING_KEYS}},
    {OSSL_OP_KEYMGMT, "", .names = {SIGNING_KEYS, "X25519", "X448", "DH", "HMAC"}},
    {OSSL_OP_CIPHER, "", .names = {"AES-128-GCM", "AES-256-GCM", "ChaCha20-Poly1305"}},
};

static OSSL_LIB_CTX *library;
static OSSL_PROVIDER *source; /* the default provider of the default context */

static bool is_selected(const struct selection *selection, const OSSL_ALGORITHM *algorithm)
{
    size_t size = strcspn(algorithm->algorithm_names, ":");
    for (const char *const *name = selection->names; *name; name++)
        if (strlen(*name) == size && strncmp(algorithm->algorithm_names, *name, size) == 0)
            return strstr(algorithm->property_definition, selection->property) != NULL;
    return false;
}

/* Returns false if it has found none. */
static bool select_algorithms(struct selection *selection)
{
    int no_cache;
    size_t count = 0;
    const OSSL_ALGORITHM *next =
        OSSL_PROVIDER_query_operation(source, selection->operation, &no_cache);
    for (; next && next->algorithm_names && count < SELECTED_MAX; next++)
        if (is_selected(selection, next))
            selection->algorithms[count++] = *next;
    return count > 0;
}

static const OSSL_ALGORITHM *list_algorithms(void *context, int operation, int *ret_no_cache)
{
    (void)context;
    *ret_no_cache = 0;
    for (size_t i = 0; i < ARRAY_COUNT(selections); i++)
        if (selections[i].operation == operation)
            return selections[i].algorithms;
    return OSSL_PROVIDER_query_operation(source, operation, ret_no_cache);
}

static int list_capabilities(void *context, const char *name, OSSL_CALLBACK *each, void *argument)
{
    (void)context;
    return OSSL_PROVIDER_get_capabilities(source, name, each, argument);
}

static int init_provider(const OSSL_CORE_HANDLE *handle, const OSSL_DISPATCH *core,
                         const OSSL_DISPATCH **ret_calls, void **ret_context)
{
    static const OSSL_DISPATCH calls[] = {
        {OSSL_FUNC_PROVIDER_QUERY_OPERATION, (void (*)(void))list_algorithms},
        {OSSL_FUNC_PROVIDER_GET_CAPABILITIES, (void (*)(void))list_capabilities},
        {0, NULL}};
    (void)handle, (void)core;
    *ret_calls = calls;
    *ret_context = OSSL_PROVIDER_get0_provider_ctx(source);
    return 1;
}

/* Returns 0, which ends the search, for any provider but the default one. */
static int note_provider(OSSL_PROVIDER *provider, void *argument)
{
    (void)argument;
    source = strcmp(OSSL_PROVIDER_get0_name(provider), "default") == 0 ? provider : NULL;
    return source != NULL;
}

static void open_library(void)
{
    if (OpenSSL_version_num() >= FIRST_VERSION_WITH_CACHE)
        return;
    (void)OSSL_PROVIDER_do_all(NULL, note_provider, NULL);
    if (!source || EVP_default_properties_is_fips_enabled(NULL))
        return;
    for (size_t i = 0; i < ARRAY_COUNT(selections); i++)
        if (!select_algorithms(&selections[i]))
            return;
    library = OSSL_LIB_CTX_new();
    CHECK(library);
    CHECK(OSSL_PROVIDER_add_builtin(library, PROVIDER_NAME, init_provider) == 1);
    CHECK(OSSL_PROVIDER_load(library, PROVIDER_NAME));
}

OSSL_LIB_CTX *tls_library_get(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, open_library);
    return library;
}

/* ---- contexts ---- */

enum { FILE_CERTIFICATE, FILE_KEY, FILE_AUTHORITY, FILE_COUNT };

/* What tells a file from the one before it. */
struct stamp {
    struct timespec changed;
    off_t size;
    ino_t inode;
};

struct tls_context {
    char *paths[FILE_COUNT]; /* NULL: not given */
    struct stamp stamps[FILE_COUNT];
    time_t failed_at; /* of the last reload; 0: it has succeeded */
    struct err reload_error;
    bool is_server, is_member;
    struct key_secret secret; /* of a member */
    SSL_CTX *openssl;
    struct err flaw; /* of a member's certificate in openssl */
    void (*say)(void *context, const char *line);
    void *say_context;
};

/* ---- the files ---- */

static void take_stamps(const struct tls_context *context, struct stamp *ret)
{
    struct stat found;
    memset(ret, 0, FILE_COUNT * sizeof(*ret));
    for (int i = 0; i < FILE_COUNT; i++)
        if (context->paths[i] && stat(context->paths[i], &found) == 0) {
            ret[i].changed = found.st_mtim;
            ret[i].size = found.st_size;
            ret[i].inode = found.st_ino;
        }
}

static bool is_same(const struct stamp *a, const struct stamp *b)
{
    for (int i = 0; i < FILE_COUNT; i++)
        if (a[i].changed.tv_sec != b[i].changed.tv_sec ||
            a[i].changed.tv_nsec != b[i].changed.tv_nsec || a[i].size != b[i].size ||
            a[i].inode != b[i].inode)
            return false;
    return true;
}

static const char *reason(void)
{
    const char *text = ERR_reason_error_string(ERR_peek_last_error());
    return text ? text : "it cannot be used";
}

static enum err_code refuse(const struct tls_context *context, int file, const char *what,
                            struct err *err)
{
    const char *path = context->paths[file];
    if (access(path, R_OK) != 0)
        return err_set(err, ERR_IO, "no %s in \"%s\": %s", what, path, strerror(errno));
    return err_set(err, ERR_INVALID, "no %s in \"%s\": %s", what, path, reason());
}

/* Replaces OpenSSL's prompt on the terminal. */
static int refuse_password(char *to, int room, int is_writing, void *ret_is_encrypted)
{
    (void)is_writing;
    if (room > 0)
        to[0] = '\0';
    *(bool *)ret_is_encrypted = true;
    return -1;
}

static enum err_code load_key(const struct tls_context *context, SSL_CTX *openssl, struct err *err)
{
    const char *path = context->paths[FILE_KEY];
    bool is_encrypted = false;
    SSL_CTX_set_default_passwd_cb(openssl, refuse_password);
    SSL_CTX_set_default_passwd_cb_userdata(openssl, &is_encrypted);
    int result = SSL_CTX_use_PrivateKey_file(openssl, path, SSL_FILETYPE_PEM);
    SSL_CTX_set_default_passwd_cb(openssl, NULL);
    SSL_CTX_set_default_passwd_cb_userdata(openssl, NULL);
    if (is_encrypted)
        return err_set(err, ERR_INVALID,
                       "the key in \"%s\" is encrypted: remove its password with \"openssl pkey\"",
                       path);
    if (result != 1)
        return refuse(context, FILE_KEY, "key for the certificate", err);
    if (SSL_CTX_check_private_key(openssl) != 1)
        return err_set(err, ERR_INVALID,
                       "no key for the certificate in \"%s\": the key is of another type", path);
    return ERR_OK;
}

static enum err_code use_own_key(const struct tls_context *context, SSL_CTX *openssl,
                                 struct err *err)
{
    EVP_PKEY *key;
    X509 *certificate;
    SSL_CTX_set_mode(openssl, SSL_MODE_NO_AUTO_CHAIN); /* it has no issuer to search for */
    bool is_used = key_certify(&context->secret, &key, &certificate) &&
                   SSL_CTX_use_certificate(openssl, certificate) == 1 &&
                   SSL_CTX_use_PrivateKey(openssl, key) == 1;
    EVP_PKEY_free(key);
    X509_free(certificate);
    return is_used ? ERR_OK : algorithm_refuse("ED25519", err);
}

static enum err_code load(const struct tls_context *context, SSL_CTX *openssl, struct err *err)
{
    const char *const *paths = (const char *const *)context->paths;
    ERR_clear_error();
    if (paths[FILE_CERTIFICATE] &&
        SSL_CTX_use_certificate_chain_file(openssl, paths[FILE_CERTIFICATE]) != 1)
        return refuse(context, FILE_CERTIFICATE, "certificate", err);
    enum err_code code = paths[FILE_KEY] ? load_key(context, openssl, err) : ERR_OK;
    if (code != ERR_OK)
        return code;
    if (paths[FILE_AUTHORITY] &&
        SSL_CTX_load_verify_locations(openssl, paths[FILE_AUTHORITY], NULL) != 1)
        return refuse(context, FILE_AUTHORITY, "CA certificate", err);
    if (context->is_member && !paths[FILE_CERTIFICATE])
        return use_own_key(context, openssl, err);
    if (!paths[FILE_AUTHORITY] && !context->is_server && !context->is_member)
        SSL_CTX_set_default_verify_paths(openssl);
    return ERR_OK;
}

/* Without an authority, members compare keys and ignore the rest of a certificate. */
static enum err_code check(const struct tls_context *context, SSL_CTX *openssl, struct err *err)
{
    const char *certificate = context->paths[FILE_CERTIFICATE];
    const char *authority = context->paths[FILE_AUTHORITY];
    if (!context->is_server || !certificate || (context->is_member && !authority))
        return ERR_OK;
    enum err_code code = tls_check_certificate(openssl, context->is_member, certificate, err);
    return code == ERR_OK && authority ? tls_check_authority(openssl, authority, err) : code;
}

/* A client whose certificate has expired since its ticket was issued needs a full handshake. */
static SSL_TICKET_RETURN check_ticket(SSL *ssl, SSL_SESSION *session, const unsigned char *name,
                                      size_t name_size, SSL_TICKET_STATUS status, void *argument)
{
    (void)ssl, (void)name, (void)name_size, (void)argument;
    if (status != SSL_TICKET_SUCCESS && status != SSL_TICKET_SUCCESS_RENEW)
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    const X509 *certificate = SSL_SESSION_get0_peer(session);
    return certificate && tls_has_expired(certificate) ? SSL_TICKET_RETURN_IGNORE_RENEW
                                                       : SSL_TICKET_RETURN_USE_RENEW;
}

/* Prefers HTTP/2, which serves both gRPC and plain requests. */
static int choose_protocol(SSL *ssl, const unsigned char **ret, unsigned char *ret_size,
                           const unsigned char *offered, unsigned offered_size, void *argument)
{
    static const unsigned char known[] = "\x02h2\x08http/1.1";
    (void)ssl;
    (void)argument;
    int found = SSL_select_next_proto((unsigned char **)(uintptr_t)ret, ret_size, known,
                                      sizeof(known) - 1, offered, offered_size);
    return found == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

/* Sessions are resumed from tickets, which cost no memory here. Each context has its own ticket
 * key, so a changed authority invalidates them. */
static void set_up_server(SSL_CTX *openssl)
{
    static const unsigned char name[] = "concordfs";
    SSL_CTX_set_alpn_select_cb(openssl, choose_protocol, NULL);
    SSL_CTX_set_options(openssl, SSL_OP_NO_RENEGOTIATION);
    SSL_CTX_set_session_cache_mode(openssl, SSL_SESS_CACHE_OFF);
    CHECK(SSL_CTX_set_session_id_context(openssl, name, sizeof(name) - 1) == 1);
    CHECK(SSL_CTX_set_session_ticket_cb(openssl, NULL, check_ticket, NULL) == 1);
}

/* Accepts any certificate. The handshake still proves its key, which the caller compares. */
static int take_any(X509_STORE_CTX *store, void *argument)
{
    (void)store;
    (void)argument;
    return 1;
}

/* Both sides know TLS 1.3, whose fastest cipher is enough; nobody resumes a session. Members are
 * few and always talk, so their buffers stay. */
static void set_up_member(const struct tls_context *context, SSL_CTX *openssl)
{
    SSL_CTX_clear_mode(openssl, SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_min_proto_version(openssl, TLS1_3_VERSION);
    SSL_CTX_set_ciphersuites(openssl, "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256");
    SSL_CTX_set_session_cache_mode(openssl, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(openssl, 0);
    SSL_CTX_set_verify(openssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    if (!context->paths[FILE_AUTHORITY])
        SSL_CTX_set_cert_verify_callback(openssl, take_any, NULL);
}

/* A flaw does not prevent the use of a certificate, because the other members may trust other
 * authorities, or require none. */
static void install(struct tls_context *context, SSL_CTX *openssl)
{
    const char *certificate = context->paths[FILE_CERTIFICATE];
    SSL_CTX_free(context->openssl);
    context->openssl = openssl;
    context->flaw = (struct err){0};
    if (context->is_member && context->is_server && certificate)
        (void)!tls_check_member(openssl, certificate, context->paths[FILE_AUTHORITY],
                                &context->flaw);
}

/* Loads the files. After an error, context is unchanged. */
static enum err_code make(struct tls_context *context, struct err *err)
{
    enum err_code code = algorithm_require_basics(err);
    if (code != ERR_OK)
        return code;
    bool has_only_keys =
        context->is_member && !context->paths[FILE_CERTIFICATE] && !context->paths[FILE_AUTHORITY];
    SSL_CTX *openssl = SSL_CTX_new_ex(has_only_keys ? tls_library_get() : NULL, NULL,
                                      context->is_server ? TLS_method() : TLS_client_method());
    if (!openssl)
        return algorithm_refuse("TLS", err);
    SSL_CTX_set_min_proto_version(openssl, TLS1_2_VERSION);
    SSL_CTX_set_mode(openssl, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE);
    if (context->is_member)
        set_up_member(context, openssl);
    else if (!context->is_server)
        SSL_CTX_set_verify(openssl, SSL_VERIFY_PEER, NULL);
    else if (context->paths[FILE_AUTHORITY])
        SSL_CTX_set_verify(openssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    if (context->is_server && !context->is_member)
        set_up_server(openssl);
    else if (!context->is_member)
        CHECK(SSL_CTX_set_alpn_protos(openssl, (const unsigned char *)"\x02h2", 3) == 0);
    /* Each certificate in the authority's file is trusted, even if it is not a root. */
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(openssl), X509_V_FLAG_PARTIAL_CHAIN);
    code = load(context, openssl, err);
    if (code == ERR_OK)
        code = check(context, openssl, err);
    if (code == ERR_OK)
        install(context, openssl);
    else
        SSL_CTX_free(openssl);
    return code;
}

/* ---- life ---- */

static enum err_code open_context(struct tls_context **ret, const struct tls_context *with,
                                  const struct tls_files *files, struct err *err)
{
    const char *const paths[] = {files->certificate, files->key, files->authority};
    struct tls_context *context = mem_xzalloc(sizeof(*context));
    *context = *with;
    for (int i = 0; i < FILE_COUNT; i++)
        context->paths[i] = paths[i] ? mem_xstrdup(paths[i]) : NULL;
    take_stamps(context, context->stamps);
    enum err_code code =
        !files->certificate == !files->key
            ? make(context, err)
            : err_set(err, ERR_INVALID, "a certificate and its key must be given together");
    if (code == ERR_OK)
        *ret = context;
    else
        tls_context_free(context);
    return code;
}

enum err_code tls_context_new(struct tls_context **ret, const struct tls_files *files,
                              bool is_server, void (*say)(void *context, const char *line),
                              void *say_context, struct err *err)
{
    const struct tls_context with = {
        .is_server = is_server, .say = say, .say_context = say_context};
    return open_context(ret, &with, files, err);
}

enum err_code tls_context_new_member(struct tls_context **ret, const struct tls_member *member,
                                     bool is_server, void (*say)(void *context, const char *line),
                                     void *say_context, struct err *err)
{
    const struct tls_context with = {.is_server = is_server,
                                     .is_member = true,
                                     .secret = member->secret ? *member->secret
                                                              : (struct key_secret){{0}},
                                     .say = say,
                                     .say_context = say_context};
    return open_context(ret, &with, &member->files, err);
}

enum err_code tls_require_own_keys(struct err *err)
{
    const struct tls_member member = {.secret = &(struct key_secret){{0}}};
    struct tls_context *context = NULL;
    enum err_code code = tls_context_new_member(&context, &member, true, NULL, NULL, err);
    tls_context_free(context);
    return code;
}

void tls_context_free(struct tls_context *context)
{
    if (!context)
        return;
    for (int i = 0; i < FILE_COUNT; i++)
        free(context->paths[i]);
    SSL_CTX_free(context->openssl);
    free(context);
}

SSL_CTX *tls_context_get(struct tls_context *context)
{
    struct stamp stamps[FILE_COUNT];
    struct err err = {0};
    take_stamps(context, stamps);
    bool has_changed = !is_same(stamps, context->stamps);
    /* The cause may end without a change: a wrong owner, or a lack of descriptors. */
    bool is_retry_due = context->failed_at && context->failed_at != time(NULL);
    if (!has_changed && !is_retry_due)
        return context->openssl;
    memcpy(context->stamps, stamps, sizeof(stamps));
    bool is_loaded = make(context, &err) == ERR_OK;
    context->failed_at = is_loaded ? 0 : time(NULL);
    context->reload_error = err;
    if (!is_loaded && has_changed && context->say) {
        char line[sizeof(err.text) + 80];
        snprintf(line, sizeof(line),
                 "cannot reload the TLS files, so the previous certificate is still used: %s",
                 err.text);
        context->say(context->say_context, line);
    }
    return context->openssl;
}

struct tls_validity tls_context_validity(struct tls_context *context)
{
    SSL_CTX *openssl = tls_context_get(context);
    struct tls_validity validity = {.certificate_path = context->paths[FILE_CERTIFICATE],
                                    .authority_path = context->paths[FILE_AUTHORITY],
                                    .flaw = context->flaw.code ? context->flaw.text : NULL};
    if (context->failed_at)
        validity.reload_error = context->reload_error.text;
    if (context->paths[FILE_CERTIFICATE])
        validity.certificate = tls_validity_of_certificate(openssl);
    if (context->paths[FILE_AUTHORITY])
        validity.authority = tls_validity_of_authority(openssl, context->is_member);
    return validity;
}

/* ---- the other side ---- */

void tls_expect_host(SSL *ssl, const char *host)
{
    X509_VERIFY_PARAM *wanted = SSL_get0_param(ssl);
    if (X509_VERIFY_PARAM_set1_ip_asc(wanted, host) == 1)
        return;
    X509_VERIFY_PARAM_set1_host(wanted, host, 0);
    SSL_set_tlsext_host_name(ssl, host);
}

void tls_explain(const SSL *ssl, char *to, size_t room)
{
    /* A certificate that was accepted despite its verdict does not explain a later error. */
    bool is_rejected = ERR_GET_REASON(ERR_peek_last_error()) == SSL_R_CERTIFICATE_VERIFY_FAILED;
    long verdict = is_rejected ? SSL_get_verify_result(ssl) : X509_V_OK;
    snprintf(to, room, "%s",
             verdict == X509_V_OK ? reason() : X509_verify_cert_error_string(verdict));
}

bool tls_peer_key(const SSL *ssl, struct member_key *ret)
{
    X509 *certificate = SSL_get1_peer_certificate(ssl);
    if (certificate)
        key_of_public(X509_get0_pubkey(certificate), ret);
    X509_free(certificate);
    return certificate != NULL;
}

void tls_context_key(const struct tls_context *context, struct member_key *ret)
{
    key_of_public(X509_get0_pubkey(SSL_CTX_get0_certificate(context->openssl)), ret);
}

time_t tls_peer_expires(const SSL *ssl)
{
    X509 *certificate = SSL_get1_peer_certificate(ssl);
    struct tm ends;
    if (!certificate)
        return INT64_MAX;
    time_t expires =
        ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &ends) == 1 ? timegm(&ends) : 0;
    X509_free(certificate);
    return expires;
}
