/* Checks that OpenSSL provides an algorithm. Its configuration may withhold any, as in FIPS mode.
 *
 * The configuration is read once, so a result holds for the life of the process. Code that cannot
 * report an error, such as key_tls.h, relies on a check at the start of its daemon or command.
 *
 * Errors: NOT_CAPABLE, with the name of the algorithm. Stateless; any thread.
 */
#ifndef CLUSTER_NET_ALGORITHM_H
#define CLUSTER_NET_ALGORITHM_H

#include "proto/base/err.h"

/* name is OpenSSL's, such as "SHA256" or "ED25519". */
enum err_code algorithm_require_digest(const char *name, struct err *err) MUST_USE;
enum err_code algorithm_require_key_type(const char *name, struct err *err) MUST_USE;
/* Requires SHA-256 and random numbers. */
enum err_code algorithm_require_basics(struct err *err) MUST_USE;
/* Reports that what cannot be used, and returns NOT_CAPABLE. */
enum err_code algorithm_refuse(const char *what, struct err *err);

#endif
