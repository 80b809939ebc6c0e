/* Formats sizes, durations and times for people; units.h parses them. Pure.
 *
 * A result can be used within the expression of its call: printf("%s", readable_size(n).text).
 */
#ifndef PROTO_BASE_READABLE_H
#define PROTO_BASE_READABLE_H

#include <stdint.h>

struct readable {
    char text[32];
};

/* Returns a rounded size such as "512 B", "1.5 KiB" or "20 GiB". */
struct readable readable_size(uint64_t bytes);
/* Returns a duration that is rounded down, such as "90 s", "3 min", "5 h" or "12 d". A negative one
 * is "0 s". */
struct readable readable_duration(int64_t seconds);
/* Returns seconds since 1970 as "2026-01-31T12:00:00Z", or "?" if they are out of range. */
struct readable readable_utc(int64_t seconds);

#endif
