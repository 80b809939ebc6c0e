#include "cluster/api/auth/key_file.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>

#include "proto/base/limits.h"

#define FILE_SIZE_MAX_KIB 64

enum err_code key_file_read(const char *path, struct buf *ret, struct err *err)
{
    size_t size_max = FILE_SIZE_MAX_KIB * KIB;
    FILE *file = fopen(path, "re");
    if (!file)
        return err_set_errno(err, errno, "cannot read the key \"%s\"", path);
    /* The extra byte reveals a file that is too large. */
    ret->size = fread(buf_extend(ret, size_max + 1), 1, size_max + 1, file);
    enum err_code code =
        ferror(file) ? err_set_errno(err, errno, "cannot read the key \"%s\"", path) : ERR_OK;
    (void)fclose(file);
    if (!code && !ret->size)
        return err_set(err, ERR_INVALID, "the key \"%s\" is empty", path);
    if (!code && ret->size > size_max)
        return err_set(err, ERR_INVALID, "the key \"%s\" is larger than %d KiB", path,
                       FILE_SIZE_MAX_KIB);
    return code;
}

void key_file_erase(struct buf *text)
{
    if (text->data)
        explicit_bzero(text->data, text->size);
    buf_release(text);
}

/* ---- PEM: as in etcd, the content of a block counts and not its label ---- */

static EVP_PKEY *private_decode(const uint8_t *der, long size)
{
    return d2i_AutoPrivateKey(NULL, &der, size);
}

static EVP_PKEY *certificate_decode(const uint8_t *der, long size)
{
    X509 *certificate = d2i_X509(NULL, &der, size);
    EVP_PKEY *key = certificate ? X509_get_pubkey(certificate) : NULL;
    X509_free(certificate);
    return key;
}

/* Tries SubjectPublicKeyInfo, a certificate, and PKCS #1. The d2i functions advance the pointer
 * that they get, so the first attempt uses a copy. */
static EVP_PKEY *public_decode(const uint8_t *der, long size)
{
    const uint8_t *from = der;
    EVP_PKEY *key = d2i_PUBKEY(NULL, &from, size);
    if (!key)
        key = certificate_decode(der, size);
    return key ? key : d2i_PublicKey(EVP_PKEY_RSA, NULL, &der, size);
}

/* Returns the first key that decode finds, or NULL. Sets *ret_is_encrypted if it meets an encrypted
 * block, which PKCS #8 marks in the label, and the older formats in a header. */
static EVP_PKEY *pem_find(struct bytes text, EVP_PKEY *(*decode)(const uint8_t *der, long size),
                          bool *ret_is_encrypted)
{
    BIO *bio = BIO_new_mem_buf(text.data, (int)text.size);
    EVP_PKEY *key = NULL;
    char *label, *headers;
    uint8_t *der;
    long size;
    while (!key && bio && PEM_read_bio(bio, &label, &headers, &der, &size) == 1) {
        *ret_is_encrypted |= strstr(label, "ENCRYPTED") || strstr(headers, "ENCRYPTED");
        key = decode(der, size);
        OPENSSL_free(label);
        OPENSSL_free(headers);
        OPENSSL_clear_free(der, (size_t)size);
    }
    BIO_free(bio);
    ERR_clear_error();
    return key;
}

static enum err_code key_load(const char *path, bool is_private, EVP_PKEY **ret, struct err *err)
{
    struct buf text = {0};
    bool is_encrypted = false;
    enum err_code code = key_file_read(path, &text, err);
    EVP_PKEY *key = code ? NULL
                         : pem_find(buf_bytes(&text), is_private ? private_decode : public_decode,
                                    &is_encrypted);
    key_file_erase(&text);
    if (key)
        *ret = key;
    if (key || code)
        return code;
    if (is_encrypted && is_private)
        return err_set(err, ERR_INVALID,
                       "the key \"%s\" is encrypted: remove its passphrase with \"openssl pkey\"",
                       path);
    return err_set(err, ERR_INVALID, "\"%s\" has no %s in PEM format", path,
                   is_private ? "private key" : "public key or certificate");
}

enum err_code key_file_private(const char *path, EVP_PKEY **ret, struct err *err)
{
    return key_load(path, true, ret, err);
}

enum err_code key_file_public(const char *path, EVP_PKEY **ret, struct err *err)
{
    return key_load(path, false, ret, err);
}
