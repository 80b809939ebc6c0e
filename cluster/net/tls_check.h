/* Detects a server's certificates and keys with which no handshake could succeed.
 *
 * A certificate that is not valid yet is accepted, because the clock may still be wrong at boot.
 * Errors are INVALID; their text names path and the reason.
 */
#ifndef CLUSTER_TLS_CHECK_H
#define CLUSTER_TLS_CHECK_H

#include <openssl/ssl.h>
#include <stdbool.h>

#include "proto/base/err.h"

bool tls_has_expired(const X509 *certificate);
/* Checks the certificate and key of context. is_client_too: it also authenticates a client. */
enum err_code tls_check_certificate(SSL_CTX *context, bool is_client_too, const char *path,
                                    struct err *err) MUST_USE;
/* Checks that context trusts a certificate that has not expired. */
enum err_code tls_check_authority(SSL_CTX *context, const char *path, struct err *err) MUST_USE;
/* Checks that members would accept the certificate of context in both directions, if they trust the
 * same authorities. authority_path names those. If it is NULL, any issuer passes. */
enum err_code tls_check_member(SSL_CTX *context, const char *path, const char *authority_path,
                               struct err *err) MUST_USE;

#endif
