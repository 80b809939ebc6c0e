#include "proto/base/units.h"

#include <ctype.h>
#include <strings.h>

#include "proto/base/text.h"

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
    {365 * 86400000ULL, {"y", "year", "years"}},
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

static struct bytes take_while(struct bytes *from, int (*is_wanted)(int))
{
    struct bytes taken = {.data = from->data};
    while (taken.size < from->size && is_wanted(from->data[taken.size]))
        taken.size++;
    *from = bytes_skip(*from, taken.size);
    return taken;
}

/* The parts of "1.5 GiB". Each may be empty. */
struct amount {
    struct bytes whole, fraction, unit;
};

/* Takes an amount from the front. Returns false if there is no number. */
static bool take_amount(struct bytes *from, struct amount *ret)
{
    *from = units_trim(text_skip_bom(*from));
    *ret = (struct amount){.whole = take_while(from, isdigit)};
    if (bytes_starts_with(*from, BYTES_LITERAL("."))) {
        *from = bytes_skip(*from, 1);
        ret->fraction = take_while(from, isdigit);
    }
    *from = units_trim(*from);
    ret->unit = take_while(from, isalpha);
    return ret->whole.size || ret->fraction.size;
}

/* Returns the factor of the unit called word, or 0. */
static uint64_t find_factor(const struct unit *unit, struct bytes word)
{
    for (; unit->factor; unit++)
        for (const char *const *name = unit->names; *name; name++)
            if (strlen(*name) == word.size &&
                strncasecmp(*name, (const char *)word.data, word.size) == 0)
                return unit->factor;
    return 0;
}

/* Adds amount times factor to sum, rounded down. Returns false if factor is 0, if the sum
 * overflows, or if rounding gives 0, which often means "none" or "no limit". */
static bool add_amount(const struct amount *amount, uint64_t factor, uint64_t *sum)
{
    uint64_t whole = 0, part = 0;
    bool has_fraction = false;
    for (size_t i = 0; i < amount->whole.size; i++)
        if (__builtin_mul_overflow(whole, 10, &whole) ||
            __builtin_add_overflow(whole, amount->whole.data[i] - '0', &whole))
            return false;
    /* Computes fraction times factor in integers, from the last digit to the first. */
    for (size_t i = amount->fraction.size; i-- > 0;) {
        unsigned digit = (unsigned)amount->fraction.data[i] - '0';
        part = (part + digit * factor) / 10;
        has_fraction |= digit != 0;
    }
    return factor && (whole || part || !has_fraction) &&
           !__builtin_mul_overflow(whole, factor, &whole) &&
           !__builtin_add_overflow(*sum, whole, sum) && !__builtin_add_overflow(*sum, part, sum);
}

static bool has_point(struct bytes text)
{
    return text.size && memchr(text.data, '.', text.size);
}

bool units_count(struct bytes from, uint64_t *ret)
{
    struct amount amount;
    *ret = 0;
    return !has_point(from) && take_amount(&from, &amount) && !amount.unit.size && !from.size &&
           add_amount(&amount, 1, ret);
}

bool units_bytes(struct bytes from, uint64_t *ret)
{
    struct amount amount;
    *ret = 0;
    if (!take_amount(&from, &amount) || from.size)
        return false;
    uint64_t factor = amount.unit.size ? find_factor(sizes, amount.unit) : 1;
    return (factor > 1 || !amount.fraction.size) && add_amount(&amount, factor, ret);
}

/* systemd reads "M" as months, and programs that ignore case read it as minutes. */
static bool is_ambiguous_time(const struct amount *amount)
{
    return bytes_equal(amount->unit, BYTES_LITERAL("M"));
}

bool units_ms(struct bytes from, uint64_t bare_ms, uint64_t *ret)
{
    struct amount amount;
    *ret = 0;
    do {
        /* Only the last amount may lack a unit. It then counts in units of bare_ms. */
        if (!take_amount(&from, &amount) || is_ambiguous_time(&amount) ||
            (!amount.unit.size && from.size) ||
            !add_amount(&amount, amount.unit.size ? find_factor(times, amount.unit) : bare_ms, ret))
            return false;
    } while (from.size);
    return true;
}

bool units_whole_time(struct bytes from, uint64_t unit_ms, uint64_t *ret)
{
    uint64_t ms;
    /* A point needs a unit, because "3.000" may mean three thousand. */
    bool is_time = units_ms(from, has_point(from) ? 0 : unit_ms, &ms) && ms % unit_ms == 0;
    *ret = ms / unit_ms;
    return is_time;
}

const char *units_time_hint(struct bytes from)
{
    struct amount amount;
    while (take_amount(&from, &amount))
        if (is_ambiguous_time(&amount))
            return "; \"M\" is ambiguous: write minutes as 6m, and months as days, such as 180d";
    return "";
}
