/* An OpenSSL provider that offers the default provider's algorithms, except for those whose names
 * contain $WITHHOLD. Preloaded, it also removes bcrypt from crypt(3). */
#include <openssl/core_dispatch.h>
#include <openssl/crypto.h>
#include <openssl/provider.h>
#include <stdlib.h>
#include <string.h>

#define ALGORITHMS_MAX 256

static OSSL_PROVIDER *whole;
static OSSL_ALGORITHM offered[OSSL_OP__HIGHEST + 1][ALGORITHMS_MAX];

static const OSSL_ALGORITHM *query(void *context, int operation, int *ret_no_cache)
{
    (void)context;
    *ret_no_cache = 0;
    return operation <= OSSL_OP__HIGHEST ? offered[operation] : NULL;
}

static int get_capabilities(void *context, const char *name, OSSL_CALLBACK *each, void *argument)
{
    (void)context;
    return OSSL_PROVIDER_get_capabilities(whole, name, each, argument);
}

static void offer(int operation, const char *withheld)
{
    int no_cache, count = 0;
    const OSSL_ALGORITHM *next = OSSL_PROVIDER_query_operation(whole, operation, &no_cache);
    for (; next && next->algorithm_names && count < ALGORITHMS_MAX - 1; next++)
        if (!strstr(next->algorithm_names, withheld))
            offered[operation][count++] = *next;
}

int OSSL_provider_init(const OSSL_CORE_HANDLE *handle, const OSSL_DISPATCH *in,
                       const OSSL_DISPATCH **out, void **ret_context)
{
    static const OSSL_DISPATCH functions[] = {
        {OSSL_FUNC_PROVIDER_QUERY_OPERATION, (void (*)(void))query},
        {OSSL_FUNC_PROVIDER_GET_CAPABILITIES, (void (*)(void))get_capabilities},
        {0, NULL}};
    const char *withheld = getenv("WITHHOLD");
    (void)handle, (void)in;
    whole = OSSL_PROVIDER_load(OSSL_LIB_CTX_new(), "default");
    if (!whole || !withheld)
        return 0;
    for (int operation = 1; operation <= OSSL_OP__HIGHEST; operation++)
        offer(operation, withheld);
    *ret_context = OSSL_PROVIDER_get0_provider_ctx(whole);
    *out = functions;
    return 1;
}

/* Fails as crypt_r does for a method that it lacks. */
const char *crypt_r(const char *password, const char *setting, void *data);
const char *crypt_r(const char *password, const char *setting, void *data)
{
    (void)password, (void)setting, (void)data;
    return "*0";
}
