/* Detects a server's certificates and keys with which no handshake could succeed.
 *
 * A certificate that is not valid yet is accepted, because the clock may still be wrong at boot.
 * Errors are INVALID; their text names path and the reason.
 */
#ifndef CLUSTER_TLS_CHECK_H
#define CLUSTER_TLS_CHECK_H

#include <openssl/ssl.h>
#include <openssl/types.h>
#include <stdbool.h>

#include "cluster/platform/validity.h"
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

/* ---- how long certificates work ---- */

/* Finds out how long the loaded certificates of a TLS context will work.
 *
 * A file may have several certificates, and the one that is due first (validity.h) stands for it.
 * Of an authority's file, these do not count:
 *   - one for which the file has a successor, with the same subject and a later end;
 *   - between members, one that the member's own certificate does not depend on;
 *   - otherwise one that has expired, unless all have.
 */

/* Zeros stand for a file that was not given. */
struct tls_validity {
    struct validity certificate, authority;
    const char *certificate_path, *authority_path; /* borrowed from the context */
    /* Why members would refuse this member's certificate (tls_check_member); NULL: they would not.
     * Borrowed until the context is used again. */
    const char *flaw;
    /* Why the files on disk cannot be loaded, in which case the other fields describe the previous
     * ones; NULL: they are loaded. Borrowed like flaw. */
    const char *reload_error;
};

/* context must have a certificate. Its chain counts too. */
struct validity tls_validity_of_certificate(SSL_CTX *context);
struct validity tls_validity_of_authority(SSL_CTX *context, bool is_member);

#endif
