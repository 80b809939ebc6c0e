/* Finds out how long the loaded certificates of a TLS context will work.
 *
 * A file may have several certificates, and the one that is due first (validity.h) stands for it.
 * Of an authority's file, these do not count:
 *   - one for which the file has a successor, with the same subject and a later end;
 *   - between members, one that the member's own certificate does not depend on;
 *   - otherwise one that has expired, unless all have.
 */
#ifndef CLUSTER_NET_TLS_VALIDITY_H
#define CLUSTER_NET_TLS_VALIDITY_H

#include <openssl/types.h>
#include <stdbool.h>

#include "cluster/platform/validity.h"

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
