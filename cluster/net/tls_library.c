/* The context has one provider, which forwards to OpenSSL's default provider, but lists only the
 * algorithms in selections (tls_library.h). */
#include "cluster/net/tls_library.h"

#include <openssl/core_dispatch.h>
#include <openssl/evp.h>
#include <openssl/provider.h>
#include <pthread.h>
#include <string.h>

#include "proto/base/check.h"

#define PROVIDER_NAME "concordfs"
#define FIRST_VERSION_WITH_CACHE 0x30200000UL
#define SELECTED_MAX 16
#define SIGNING_KEYS "ED25519", "ED448", "EC", "RSA", "RSA-PSS"

/* Other operations keep all of their algorithms. */
static struct selection {
    int operation;
    const char *property;
    const char *names[SELECTED_MAX];
    OSSL_ALGORITHM algorithms[SELECTED_MAX + 1];
} selections[] = {
    {OSSL_OP_DECODER, "structure=SubjectPublicKeyInfo", .names = {SIGNING_KEYS}},
    {OSSL_OP_KEYMGMT, "", .names = {SIGNING_KEYS, "X25519", "X448", "DH", "HMAC"}},
    {OSSL_OP_CIPHER, "", .names = {"AES-128-GCM", "AES-256-GCM", "ChaCha20-Poly1305"}},
};

static OSSL_LIB_CTX *library;
static OSSL_PROVIDER *source; /* the default provider of the default context */

static bool is_selected(const struct selection *selection, const OSSL_ALGORITHM *algorithm)
{
    size_t size = strcspn(algorithm->algorithm_names, ":");
    for (const char *const *name = selection->names; *name; name++)
        if (strlen(*name) == size && strncmp(algorithm->algorithm_names, *name, size) == 0)
            return strstr(algorithm->property_definition, selection->property) != NULL;
    return false;
}

/* Returns false if it has found none. */
static bool select_algorithms(struct selection *selection)
{
    int no_cache;
    size_t count = 0;
    const OSSL_ALGORITHM *next =
        OSSL_PROVIDER_query_operation(source, selection->operation, &no_cache);
    for (; next && next->algorithm_names && count < SELECTED_MAX; next++)
        if (is_selected(selection, next))
            selection->algorithms[count++] = *next;
    return count > 0;
}

static const OSSL_ALGORITHM *list_algorithms(void *context, int operation, int *ret_no_cache)
{
    (void)context;
    *ret_no_cache = 0;
    for (size_t i = 0; i < ARRAY_COUNT(selections); i++)
        if (selections[i].operation == operation)
            return selections[i].algorithms;
    return OSSL_PROVIDER_query_operation(source, operation, ret_no_cache);
}

static int list_capabilities(void *context, const char *name, OSSL_CALLBACK *each, void *argument)
{
    (void)context;
    return OSSL_PROVIDER_get_capabilities(source, name, each, argument);
}

static int init_provider(const OSSL_CORE_HANDLE *handle, const OSSL_DISPATCH *core,
                         const OSSL_DISPATCH **ret_calls, void **ret_context)
{
    static const OSSL_DISPATCH calls[] = {
        {OSSL_FUNC_PROVIDER_QUERY_OPERATION, (void (*)(void))list_algorithms},
        {OSSL_FUNC_PROVIDER_GET_CAPABILITIES, (void (*)(void))list_capabilities},
        {0, NULL}};
    (void)handle, (void)core;
    *ret_calls = calls;
    *ret_context = OSSL_PROVIDER_get0_provider_ctx(source);
    return 1;
}

/* Returns 0, which ends the search, for any provider but the default one. */
static int note_provider(OSSL_PROVIDER *provider, void *argument)
{
    (void)argument;
    source = strcmp(OSSL_PROVIDER_get0_name(provider), "default") == 0 ? provider : NULL;
    return source != NULL;
}

static void open_library(void)
{
    if (OpenSSL_version_num() >= FIRST_VERSION_WITH_CACHE)
        return;
    (void)OSSL_PROVIDER_do_all(NULL, note_provider, NULL);
    if (!source || EVP_default_properties_is_fips_enabled(NULL))
        return;
    for (size_t i = 0; i < ARRAY_COUNT(selections); i++)
        if (!select_algorithms(&selections[i]))
            return;
    library = OSSL_LIB_CTX_new();
    CHECK(library);
    CHECK(OSSL_PROVIDER_add_builtin(library, PROVIDER_NAME, init_provider) == 1);
    CHECK(OSSL_PROVIDER_load(library, PROVIDER_NAME));
}

OSSL_LIB_CTX *tls_library_get(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, open_library);
    return library;
}
