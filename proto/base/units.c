#include "proto/base/units.h"

#include <ctype.h>
#include <strings.h>

/* A table ends with a row without names. */
struct unit {
    uint64_t factor;
    const char *names[5];
};

static const struct unit times[] = {
    {1, {"ms", "millisecond", "milliseconds"}},
    {1000, {"s", "sec", "second", "seconds"}},
    {60000, {"m", "min", "minute", "minutes"}},
    {3600000, {"h", "hour", "hours"}},
    {86400000, {"d", "day", "days"}},
    {604800000, {"w", "week", "weeks"}},
    {0},
};

static const struct unit sizes[] = {
    {1, {"b", "byte", "bytes"}},
    {1ULL << 10, {"k", "ki", "kib"}},
    {1000, {"kb"}},
    {1ULL << 20, {"m", "mi", "mib"}},
    {1000000, {"mb"}},
    {1ULL << 30, {"g", "gi", "gib"}},
    {1000000000, {"gb"}},
    {1ULL << 40, {"t", "ti", "tib"}},
    {1000000000000, {"tb"}},
    {0},
};

struct bytes units_trim(struct bytes from)
{
    while (from.size && isspace(from.data[0]))
        from = bytes_skip(from, 1);
    while (from.size && isspace(from.data[from.size - 1]))
        from.size--;
    return from;
}

static bool take_number(struct bytes *from, uint64_t *ret)
{
    size_t digits = 0;
    *from = units_trim(*from);
    for (*ret = 0; digits < from->size && isdigit(from->data[digits]); digits++) {
        unsigned digit = (unsigned)from->data[digits] - '0';
        if (*ret > (UINT64_MAX - digit) / 10)
            return false;
        *ret = *ret * 10 + digit;
    }
    *from = units_trim(bytes_skip(*from, digits));
    return digits > 0;
}

/* Takes a unit from the front, and returns its factor; 0: there is none. */
static uint64_t take_unit(struct bytes *from, const struct unit *unit)
{
    const char *word = (const char *)from->data;
    size_t letters = 0;
    while (letters < from->size && isalpha(from->data[letters]))
        letters++;
    *from = bytes_skip(*from, letters);
    for (; unit->factor; unit++)
        for (const char *const *name = unit->names; *name; name++)
            if (strlen(*name) == letters && strncasecmp(*name, word, letters) == 0)
                return unit->factor;
    return 0;
}

/* Takes a number with its unit from the front, and adds it to sum. */
static bool add_amount(struct bytes *from, const struct unit *units, uint64_t bare, uint64_t *sum)
{
    uint64_t number;
    if (!take_number(from, &number))
        return false;
    uint64_t factor = from->size ? take_unit(from, units) : bare;
    if (!factor || number > (UINT64_MAX - *sum) / factor)
        return false;
    *sum += number * factor;
    return true;
}

bool units_count(struct bytes from, uint64_t *ret)
{
    return take_number(&from, ret) && !from.size;
}

bool units_bytes(struct bytes from, uint64_t *ret)
{
    *ret = 0;
    return add_amount(&from, sizes, 1, ret) && !from.size;
}

bool units_ms(struct bytes from, uint64_t bare_ms, uint64_t *ret)
{
    *ret = 0;
    while (add_amount(&from, times, bare_ms, ret))
        if (!from.size)
            return true;
    return false;
}
