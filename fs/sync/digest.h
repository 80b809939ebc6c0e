/* SHA-256, which the program checks at its start (algorithm_require_basics). Pure; any thread. */
#ifndef FS_SYNC_DIGEST_H
#define FS_SYNC_DIGEST_H

#include "proto/base/bytes.h"

#define FILE_DIGEST_SIZE 32

struct file_digest {
    uint8_t bytes[FILE_DIGEST_SIZE];
};

struct file_digest file_digest_of(struct bytes content);
bool file_digest_equal(const struct file_digest *left, const struct file_digest *right);

/* Computes a digest in pieces. file_hasher_end releases the hasher. */
struct file_hasher {
    struct evp_md_ctx_st *context;
    uint64_t size; /* so far */
};
struct file_hasher file_hasher_begin(void);
void file_hasher_append(struct file_hasher *hasher, struct bytes piece);
struct file_digest file_hasher_end(struct file_hasher *hasher);

#endif
