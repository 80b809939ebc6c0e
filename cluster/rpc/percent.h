/* Decodes percent escapes in paths and gRPC messages. Anything that is not a valid escape is left
 * unchanged. */
#ifndef CLUSTER_RPC_PERCENT_H
#define CLUSTER_RPC_PERCENT_H

#include <ctype.h>
#include <stddef.h>
#include <stdint.h>

static inline uint8_t percent_digit(uint8_t digit)
{
    return (uint8_t)(isdigit(digit) ? digit - '0' : tolower(digit) - 'a' + 10);
}

/* In place. Returns the new size. */
static inline size_t percent_decode(uint8_t *text, size_t size)
{
    size_t done = 0;
    for (size_t i = 0; i < size; i++) {
        if (text[i] == '%' && i + 2 < size && isxdigit(text[i + 1]) && isxdigit(text[i + 2])) {
            text[done++] = (uint8_t)(percent_digit(text[i + 1]) * 16 + percent_digit(text[i + 2]));
            i += 2;
        } else {
            text[done++] = text[i];
        }
    }
    return done;
}

#endif
