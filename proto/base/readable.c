#include "proto/base/readable.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "proto/base/check.h"

struct readable readable_size(uint64_t bytes)
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
    struct readable result;
    double value = (double)bytes;
    size_t unit = 0;
    /* From 1023.5 on, the value would be rounded to 1024. */
    for (; value >= 1023.5 && unit + 1 < ARRAY_COUNT(units); unit++)
        value /= 1024;
    (void)snprintf(result.text, sizeof result.text, value < 10 ? "%.2g %s" : "%.0f %s", value,
                   units[unit]);
    return result;
}

struct readable readable_duration(int64_t seconds)
{
    static const struct {
        int64_t seconds;
        const char *name;
    } units[] = {{86400, "d"}, {3600, "h"}, {60, "min"}, {1, "s"}};
    struct readable result;
    size_t i = 0;
    while (i + 1 < ARRAY_COUNT(units) && seconds < 2 * units[i].seconds)
        i++;
    (void)snprintf(result.text, sizeof result.text, "%" PRId64 " %s",
                   seconds > 0 ? seconds / units[i].seconds : 0, units[i].name);
    return result;
}

struct readable readable_utc(int64_t seconds)
{
    struct readable result;
    struct tm parts;
    if (!gmtime_r(&(time_t){(time_t)seconds}, &parts) ||
        !strftime(result.text, sizeof result.text, "%FT%TZ", &parts))
        return (struct readable){"?"};
    return result;
}
