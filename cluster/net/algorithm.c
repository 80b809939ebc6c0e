#include "cluster/net/algorithm.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

enum err_code algorithm_refuse(const char *what, struct err *err)
{
    ERR_clear_error();
    return err_set(err, ERR_NOT_CAPABLE,
                   "OpenSSL does not allow %s on this host: check FIPS mode and openssl.cnf", what);
}

enum err_code algorithm_require_digest(const char *name, struct err *err)
{
    EVP_MD *digest = EVP_MD_fetch(NULL, name, NULL);
    enum err_code code = digest ? ERR_OK : algorithm_refuse(name, err);
    EVP_MD_free(digest);
    return code;
}

enum err_code algorithm_require_key_type(const char *name, struct err *err)
{
    EVP_KEYMGMT *type = EVP_KEYMGMT_fetch(NULL, name, NULL);
    enum err_code code = type ? ERR_OK : algorithm_refuse(name, err);
    EVP_KEYMGMT_free(type);
    return code;
}

enum err_code algorithm_require_basics(struct err *err)
{
    unsigned char byte;
    enum err_code code = algorithm_require_digest("SHA256", err);
    if (!code && RAND_priv_bytes(&byte, 1) != 1)
        code = algorithm_refuse("random numbers", err);
    return code;
}
