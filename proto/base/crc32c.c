#include "proto/base/crc32c.h"

#if defined(__x86_64__)
#include <nmmintrin.h>
#endif

#define CRC32C_POLYNOMIAL UINT32_C(0x82f63b78) /* reflected */

static uint32_t crc_table[8][256];

__attribute__((constructor)) static void crc_table_fill(void)
{
    for (uint32_t i = 0; i < 256; i++) {
        uint32_t crc = i;
        for (int bit = 0; bit < 8; bit++)
            crc = crc & 1 ? (crc >> 1) ^ CRC32C_POLYNOMIAL : crc >> 1;
        crc_table[0][i] = crc;
    }
    for (uint32_t i = 0; i < 256; i++)
        for (int slice = 1; slice < 8; slice++)
            crc_table[slice][i] =
                (crc_table[slice - 1][i] >> 8) ^ crc_table[0][crc_table[slice - 1][i] & 0xff];
}

uint32_t crc32c_portable(uint32_t crc, struct bytes from)
{
    crc = ~crc;
    const uint8_t *at = from.data;
    size_t size = from.size;
    for (; size >= 8; size -= 8, at += 8) {
        uint32_t low = crc ^ get_le32(at), high = get_le32(at + 4);
        crc = crc_table[7][low & 0xff] ^ crc_table[6][low >> 8 & 0xff] ^
              crc_table[5][low >> 16 & 0xff] ^ crc_table[4][low >> 24] ^
              crc_table[3][high & 0xff] ^ crc_table[2][high >> 8 & 0xff] ^
              crc_table[1][high >> 16 & 0xff] ^ crc_table[0][high >> 24];
    }
    for (; size > 0; size--, at++)
        crc = (crc >> 8) ^ crc_table[0][(crc ^ *at) & 0xff];
    return ~crc;
}

#if defined(__x86_64__)
/* The instruction takes three cycles, but one can begin in each. So three lanes of the input are summed at once. */
#define LANE_SIZE ((size_t)336)         /* 4 KiB are four rounds and a short rest */

/* What each byte of a state becomes after LANE_SIZE zeros. */
static uint32_t lane_table[4][256];

/* Each entry is the sum of those of its bits. */
__attribute__((constructor)) static void lane_table_fill(void)
{
    for (unsigned bit = 0; bit < 32; bit++) {
        uint32_t crc = UINT32_C(1) << bit, *table = lane_table[bit / 8];
        for (size_t i = 0; i < 8 * LANE_SIZE; i++)
            crc = (crc >> 1) ^ (CRC32C_POLYNOMIAL & (0 - (crc & 1)));
        for (unsigned low = 0, high = 1U << bit % 8; low < high; low++)
            table[high | low] = crc ^ table[low];
    }
}

static uint32_t lane_skip(uint64_t state)
{
    return lane_table[0][state & 0xff] ^ lane_table[1][state >> 8 & 0xff] ^
           lane_table[2][state >> 16 & 0xff] ^ lane_table[3][state >> 24 & 0xff];
}

__attribute__((target("sse4.2"))) static uint32_t crc32c_sse42(uint32_t crc, struct bytes from)
{
    uint64_t state = ~crc;
    const uint8_t *at = from.data;
    size_t size = from.size;
    for (; size >= 3 * LANE_SIZE; size -= 3 * LANE_SIZE, at += 3 * LANE_SIZE) {
        uint64_t second = 0, third = 0;
        for (size_t i = 0; i < LANE_SIZE; i += 8) {
            state = _mm_crc32_u64(state, get_le64(at + i));
            second = _mm_crc32_u64(second, get_le64(at + LANE_SIZE + i));
            third = _mm_crc32_u64(third, get_le64(at + 2 * LANE_SIZE + i));
        }
        state = lane_skip(lane_skip(state) ^ second) ^ third;
    }
    for (; size >= 8; size -= 8, at += 8)
        state = _mm_crc32_u64(state, get_le64(at));
    for (; size > 0; size--, at++)
        state = _mm_crc32_u8((uint32_t)state, *at);
    return ~(uint32_t)state;
}
#endif

uint32_t crc32c(uint32_t crc, struct bytes from)
{
#if defined(__x86_64__)
    if (__builtin_cpu_supports("sse4.2"))
        return crc32c_sse42(crc, from);
#endif
    return crc32c_portable(crc, from);
}
