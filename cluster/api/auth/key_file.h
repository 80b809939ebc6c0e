/* Files with the keys that sign tokens, in the forms that etcd accepts. Never prompts for a
 * passphrase. Stateless; any thread. */
#ifndef CLUSTER_KEY_FILE_H
#define CLUSTER_KEY_FILE_H

#include <openssl/evp.h>

#include "proto/base/bytes.h"
#include "proto/base/err.h"

/* Reads the whole file into the empty ret, to be released with key_file_erase. IO: it cannot be
 * read. INVALID: it is empty or too large. */
enum err_code key_file_read(const char *path, struct buf *ret, struct err *err) MUST_USE;
/* Overwrites and releases text. */
void key_file_erase(struct buf *text);

/* These two return the first such key of a PEM file, which the caller frees. Errors as above, and
 * INVALID: there is no such key, or it is encrypted. */
/* PKCS #8, PKCS #1 or SEC 1. */
enum err_code key_file_private(const char *path, EVP_PKEY **ret, struct err *err) MUST_USE;
/* SubjectPublicKeyInfo, PKCS #1, or a certificate, whose dates and issuer are not checked. */
enum err_code key_file_public(const char *path, EVP_PKEY **ret, struct err *err) MUST_USE;

#endif
