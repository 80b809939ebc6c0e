#include "cluster/net/tls_validity.h"

#include <openssl/x509v3.h>
#include <time.h>

#include "cluster/net/tls_check.h"
#include "proto/base/check.h"

#define DAY_S INT64_C(86400)

/* Avoids time_t, which may have 32 bits. */
static int64_t seconds_of(const ASN1_TIME *time)
{
    static const struct tm epoch = {.tm_year = 70, .tm_mday = 1};
    struct tm parts;
    int days, seconds;
    if (ASN1_TIME_to_tm(time, &parts) != 1 || !OPENSSL_gmtime_diff(&days, &seconds, &epoch, &parts))
        return 0;
    return days * DAY_S + seconds;
}

static struct validity validity_of(const X509 *certificate)
{
    return (struct validity){seconds_of(X509_get0_notBefore(certificate)),
                             seconds_of(X509_get0_notAfter(certificate))};
}

static bool has_successor(const X509 *certificate, const STACK_OF(X509) * all)
{
    for (int i = 0; i < sk_X509_num(all); i++) {
        const X509 *other = sk_X509_value(all, i);
        if (X509_subject_name_cmp(certificate, other) == 0 &&
            validity_of(other).end_s > validity_of(certificate).end_s)
            return true;
    }
    return false;
}

static void keep_first_due(struct validity *first, const X509 *certificate)
{
    struct validity validity = validity_of(certificate);
    if (!first->end_s || validity_due_s(validity) < validity_due_s(*first))
        *first = validity;
}

static STACK_OF(X509) * chain_of(SSL_CTX *context)
{
    STACK_OF(X509) *chain = NULL;
    (void)SSL_CTX_get0_chain_certs(context, &chain);
    return chain;
}

struct validity tls_validity_of_certificate(SSL_CTX *context)
{
    const STACK_OF(X509) *chain = chain_of(context);
    struct validity first = validity_of(SSL_CTX_get0_certificate(context));
    for (int i = 0; i < sk_X509_num(chain); i++)
        keep_first_due(&first, sk_X509_value(chain, i));
    return first;
}

/* Adds the direct and indirect issuers of subject that are among trusted. ret also serves as the
 * queue of the search: each certificate that is added becomes the subject in turn, until
 * sk_X509_value returns NULL at the end. */
static void add_issuers(X509 *subject, const STACK_OF(X509) * trusted, STACK_OF(X509) * ret)
{
    for (int next = sk_X509_num(ret); subject; subject = sk_X509_value(ret, next++))
        for (int i = 0; i < sk_X509_num(trusted); i++)
            if (X509_check_issued(sk_X509_value(trusted, i), subject) == X509_V_OK)
                CHECK(X509_add_cert(ret, sk_X509_value(trusted, i), X509_ADD_FLAG_NO_DUP));
}

static void add_own_issuers(SSL_CTX *context, const STACK_OF(X509) * trusted, STACK_OF(X509) * ret)
{
    const STACK_OF(X509) *chain = chain_of(context);
    add_issuers(SSL_CTX_get0_certificate(context), trusted, ret);
    for (int i = 0; i < sk_X509_num(chain); i++)
        add_issuers(sk_X509_value(chain, i), trusted, ret);
}

static void add_unexpired(const STACK_OF(X509) * trusted, STACK_OF(X509) * ret)
{
    for (int i = 0; i < sk_X509_num(trusted); i++)
        if (!tls_has_expired(sk_X509_value(trusted, i)))
            CHECK(sk_X509_push(ret, sk_X509_value(trusted, i)));
}

struct validity tls_validity_of_authority(SSL_CTX *context, bool is_member)
{
    STACK_OF(X509) *trusted = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context));
    STACK_OF(X509) *needed = sk_X509_new_null();
    struct validity first = {0};
    CHECK(trusted && needed);
    if (is_member)
        add_own_issuers(context, trusted, needed);
    if (sk_X509_num(needed) == 0)
        add_unexpired(trusted, needed);
    const STACK_OF(X509) *counted = sk_X509_num(needed) ? needed : trusted;
    for (int i = 0; i < sk_X509_num(counted); i++)
        if (!has_successor(sk_X509_value(counted, i), counted))
            keep_first_due(&first, sk_X509_value(counted, i));
    sk_X509_free(needed);
    sk_X509_pop_free(trusted, X509_free);
    return first;
}
