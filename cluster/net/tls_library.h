/* An OpenSSL library context in which certificates are decoded quickly.
 *
 * Before 3.2, OpenSSL searches all of its algorithms several times for the key of each certificate,
 * which is a third of a handshake. This context uses the default provider, but has only the ciphers
 * and key types of TLS 1.3. It cannot read private keys from files.
 *
 * Any thread.
 */
#ifndef CLUSTER_NET_TLS_LIBRARY_H
#define CLUSTER_NET_TLS_LIBRARY_H

#include <openssl/types.h>

/* Returns the context, which lives as long as the process. Returns NULL, which is OpenSSL's default
 * context, if OpenSSL is newer or is configured for FIPS or for other providers. */
OSSL_LIB_CTX *tls_library_get(void);

#endif
