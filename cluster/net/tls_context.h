/* Loads certificates and keys for OpenSSL. The files are reloaded when they change, so a
 * certificate is renewed by replacing its file, or a symbolic link on its path. While the new files
 * cannot be used, as between the replacement of a key and of its certificate, the previous ones
 * stay in use. That is logged once, and loading is retried at most once a second.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_TLS_CONTEXT_H
#define CLUSTER_TLS_CONTEXT_H

#include <openssl/ssl.h>
#include <stdbool.h>
#include <time.h>

#include "cluster/net/key_tls.h"
#include "cluster/net/tls_check.h"
#include "proto/base/err.h"

/* Paths; copied. */
struct tls_files {
    const char *certificate, *key; /* of this side; a client may leave both NULL */
    /* The CA certificates that the other side's certificate is checked against. NULL: a server
     * requires no certificate, and a client uses the system's authorities. */
    const char *authority;
};

struct keyring;
struct tls_context;

/* What members show each other: the key pair alone, or a certificate from files and its key. Where
 * files name an authority, it must have signed the other side's certificate; else any is taken, and
 * the caller compares its key. Errors as tls_context_new. */
struct tls_member {
    const struct key_secret *secret; /* unused with files */
    struct keyring *ring;            /* it outlives the net. NULL: no lasting keys */
    struct tls_files files;          /* all NULL: none */
    /* Where the links in files led at an earlier time (tls_identity.h); all NULL: no links. */
    struct tls_files resolved;
};

/* Errors: INVALID a file that is no certificate or key, an encrypted key, a key of another
 * certificate, or a server's file that cannot work (tls_check.h); IO a file that cannot be read.
 * The text names the file. */
enum err_code tls_context_new(struct tls_context **ret, const struct tls_files *files,
                              bool is_server, void (*say)(void *context, const char *line),
                              void *say_context, struct err *err) MUST_USE;
/* With is_server, the context is for both directions. */
enum err_code tls_context_new_member(struct tls_context **ret, const struct tls_member *member,
                                     bool is_server, void (*say)(void *context, const char *line),
                                     void *say_context, struct err *err) MUST_USE;
/* NOT_CAPABLE: OpenSSL does not allow the keys of key_tls.h in TLS. After success, a member's
 * context without files cannot fail. */
enum err_code tls_require_own_keys(struct err *err) MUST_USE;
void tls_context_free(struct tls_context *context); /* NULL is fine */
/* The present one; borrowed until the next call. */
SSL_CTX *tls_context_get(struct tls_context *context);
/* Returns the validity of the files that the next handshake would use. */
struct tls_validity tls_context_validity(struct tls_context *context);

/* Wants the server's certificate to be that of the host. */
void tls_expect_host(SSL *ssl, const char *host);
/* Writes to to why OpenSSL has refused the peer's certificate, or else its last error. room is the
 * size of to. */
void tls_explain(const SSL *ssl, char *to, size_t room);
/* Tells which key the other side has proved. False: it has no certificate. */
bool tls_peer_key(const SSL *ssl, struct member_key *ret);
/* The key that this side proves. */
void tls_context_key(const struct tls_context *context, struct member_key *ret);
/* When the other side's certificate ends; INT64_MAX: it has none. */
time_t tls_peer_expires(const SSL *ssl);

#endif
