#include "fs/sync/digest.h"

#include <openssl/evp.h>
#include <pthread.h>

#include "proto/base/check.h"

/* Fetched only once, because looking the algorithm up costs more than hashing a small file. */
static EVP_MD *algorithm;

static void fetch_algorithm(void)
{
    algorithm = EVP_MD_fetch(NULL, "SHA256", NULL);
    CHECK(algorithm);
}

struct file_hasher file_hasher_begin(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, fetch_algorithm);
    struct file_hasher hasher = {.context = EVP_MD_CTX_new()};
    CHECK(hasher.context && EVP_DigestInit_ex(hasher.context, algorithm, NULL));
    return hasher;
}

void file_hasher_append(struct file_hasher *hasher, struct bytes piece)
{
    CHECK(EVP_DigestUpdate(hasher->context, piece.data, piece.size));
    hasher->size += piece.size;
}

struct file_digest file_hasher_end(struct file_hasher *hasher)
{
    struct file_digest digest;
    CHECK(EVP_DigestFinal_ex(hasher->context, digest.bytes, NULL));
    EVP_MD_CTX_free(hasher->context);
    hasher->context = NULL;
    return digest;
}

struct file_digest file_digest_of(struct bytes content)
{
    struct file_hasher hasher = file_hasher_begin();
    file_hasher_append(&hasher, content);
    return file_hasher_end(&hasher);
}

bool file_digest_equal(const struct file_digest *left, const struct file_digest *right)
{
    return memcmp(left->bytes, right->bytes, FILE_DIGEST_SIZE) == 0;
}
