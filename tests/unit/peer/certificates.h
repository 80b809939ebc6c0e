/* Generates test certificates on demand and writes them to files. */
#ifndef TESTS_UNIT_CERTIFICATES_H
#define TESTS_UNIT_CERTIFICATES_H

#include "tests/test.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>

struct certificate {
    EVP_PKEY *key;
    X509 *x509;
};

static inline void certificate_add(X509 *to, X509 *issuer, int kind, const char *value)
{
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, to, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, kind, value);
    assert_non_null(extension);
    assert_int_equal(X509_add_ext(to, extension, -1), 1);
    X509_EXTENSION_free(extension);
}

/* Returns a certificate with the common name name, valid from an hour ago until seconds from now.
 * hosts has its alternative names, such as "DNS:two"; NULL makes it a certificate authority. It is
 * signed by issuer, or by itself if that is NULL. */
static inline struct certificate certificate_make(const char *name, const char *hosts,
                                                  const struct certificate *issuer, long seconds)
{
    static long serial;
    struct certificate made = {EVP_EC_gen("P-256"), X509_new()};
    const struct certificate *by = issuer ? issuer : &made;
    X509_set_version(made.x509, 2);
    ASN1_INTEGER_set(X509_get_serialNumber(made.x509), ++serial);
    X509_gmtime_adj(X509_getm_notBefore(made.x509), -3600);
    X509_gmtime_adj(X509_getm_notAfter(made.x509), seconds);
    X509_set_pubkey(made.x509, made.key);
    X509_NAME *subject = X509_NAME_new();
    X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_ASC, (const unsigned char *)name, -1, -1, 0);
    X509_set_subject_name(made.x509, subject);
    X509_NAME_free(subject);
    X509_set_issuer_name(made.x509, X509_get_subject_name(by->x509));
    if (hosts)
        certificate_add(made.x509, by->x509, NID_subject_alt_name, hosts);
    else
        certificate_add(made.x509, by->x509, NID_basic_constraints, "critical,CA:TRUE");
    assert_true(X509_sign(made.x509, by->key, EVP_sha256()) > 0);
    return made;
}

/* Writes the certificate, or its key, to a file. */
static inline void certificate_write(const struct certificate *from, bool key, const char *path)
{
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    if (key)
        assert_int_equal(PEM_write_PrivateKey(file, from->key, NULL, NULL, 0, NULL, NULL), 1);
    else
        assert_int_equal(PEM_write_X509(file, from->x509), 1);
    fclose(file);
}

static inline void certificate_free(struct certificate *certificate)
{
    EVP_PKEY_free(certificate->key);
    X509_free(certificate->x509);
}

#endif
