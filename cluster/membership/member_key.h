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

#include "proto/base/bytes.h"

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

/* Writes bytes in hexadecimal, with a NUL. to has room for two digits each. */
static inline void hex_format(struct bytes from, char *to)
{
    for (size_t i = 0; i < from.size; i++) {
        *to++ = "0123456789abcdef"[from.data[i] >> 4];
        *to++ = "0123456789abcdef"[from.data[i] & 15];
    }
    *to = '\0';
}

/* Reads exactly size bytes. Returns false if the text is anything else. */
static inline bool hex_parse(const char *text, uint8_t *to, size_t size)
{
    /* In both halves, a digit's place modulo 16 is its value. */
    static const char digits[] = "0123456789abcdef0123456789ABCDEF";
    if (strlen(text) != 2 * size)
        return false;
    for (size_t i = 0; i < 2 * size; i++) {
        const char *digit = strchr(digits, text[i]);
        if (!digit)
            return false;
        to[i / 2] = (uint8_t)(to[i / 2] << 4 | ((digit - digits) & 15));
    }
    return true;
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
