/* The fingerprint of a member's public key: the first half of its SHA-256. Impersonating the member
 * would require finding another key with the same 128 bits.
 *
 * Pure. Only cluster/net/key_tls.h handles the key pair itself.
 */
#ifndef CLUSTER_MEMBER_KEY_H
#define CLUSTER_MEMBER_KEY_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "proto/base/text.h"

#define MEMBER_KEY_SIZE 16
#define MEMBER_KEY_TEXT_SIZE (2 * MEMBER_KEY_SIZE + 1) /* hexadecimal, with the NUL */

/* Zeros: none is known. */
struct member_key {
    uint8_t bytes[MEMBER_KEY_SIZE];
};

static inline bool member_key_equal(const struct member_key *a, const struct member_key *b)
{
    return memcmp(a->bytes, b->bytes, sizeof a->bytes) == 0;
}

static inline bool member_key_is_set(const struct member_key *key)
{
    return !member_key_equal(key, &(struct member_key){0});
}

static inline void member_key_format(const struct member_key *key, char to[MEMBER_KEY_TEXT_SIZE])
{
    hex_format(bytes_of(key->bytes, sizeof key->bytes), to);
}

static inline bool member_key_parse(const char *text, struct member_key *ret)
{
    return hex_parse(text, ret->bytes, sizeof ret->bytes) && member_key_is_set(ret);
}

#endif
