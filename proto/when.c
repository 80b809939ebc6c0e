#include "proto/when.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>
#include <time.h>

#include "proto/base/limits.h"
#include "proto/base/units.h"

#define REVISION_DIGITS_MAX 18
#define SECONDS_MAX (INT64_MAX / NS_PER_S - 1)

/* What a text says, before a clock or a zone is applied. */
struct parsed {
    enum { FORM_NONE, FORM_REVISION, FORM_UNIX, FORM_DATE, FORM_DAY, FORM_AGO, FORM_NOW } form;
    int64_t number; /* the revision; seconds since 1970; days or milliseconds before now */
    struct tm civil;
    int64_t nanoseconds;
    bool has_zone;
    int zone_s;
    bool is_impossible; /* a field is out of range */
    bool is_loose;      /* a spelling that only commands accept */
};

/* ---- tokens; each advances text only if it matches ---- */

static bool take_word(struct bytes *text, const char *word)
{
    size_t size = strlen(word);
    if (text->size < size || strncasecmp((const char *)text->data, word, size) != 0)
        return false;
    *text = bytes_skip(*text, size);
    return true;
}

static size_t count_digits(struct bytes text)
{
    size_t count = 0;
    while (count < text.size && isdigit(text.data[count]))
        count++;
    return count;
}

static bool take_digits(struct bytes *text, size_t least, size_t most, int64_t *ret)
{
    size_t count = count_digits(*text);
    if (count < least)
        return false;
    count = count < most ? count : most;
    *ret = 0;
    for (size_t i = 0; i < count; i++)
        *ret = *ret * 10 + (text->data[i] - '0');
    *text = bytes_skip(*text, count);
    return true;
}

/* Reads a field of one or two digits. */
static bool take_field(struct bytes *text, int lowest, int highest, struct parsed *parsed, int *ret)
{
    int64_t value;
    parsed->is_loose |= count_digits(*text) == 1;
    if (!take_digits(text, 1, 2, &value))
        return false;
    parsed->is_impossible |= value < lowest || value > highest;
    *ret = (int)value;
    return true;
}

static bool take_spaces(struct bytes *text, struct parsed *parsed)
{
    size_t size = text->size;
    while (take_word(text, " "))
        parsed->is_loose = true;
    return text->size < size;
}

/* ---- parts of a time ---- */

/* Digits beyond nanoseconds are dropped. */
static bool parse_fraction(struct bytes *text, struct parsed *parsed)
{
    if (!take_word(text, ".") && !take_word(text, ","))
        return true;
    size_t count = count_digits(*text);
    for (size_t i = 0; i < 9; i++)
        parsed->nanoseconds = parsed->nanoseconds * 10 + (i < count ? text->data[i] - '0' : 0);
    *text = bytes_skip(*text, count);
    return count > 0;
}

static bool parse_clock(struct bytes *text, struct parsed *parsed)
{
    struct tm *civil = &parsed->civil;
    if (!take_field(text, 0, 23, parsed, &civil->tm_hour) || !take_word(text, ":") ||
        !take_field(text, 0, 59, parsed, &civil->tm_min))
        return false;
    return !take_word(text, ":") ||
           (take_field(text, 0, 60, parsed, &civil->tm_sec) && parse_fraction(text, parsed));
}

static bool parse_zone(struct bytes *text, struct parsed *parsed)
{
    int hours, minutes = 0;
    take_spaces(text, parsed);
    parsed->has_zone = text->size > 0;
    if (!parsed->has_zone || take_word(text, "Z") || take_word(text, "UTC"))
        return true;
    int sign = take_word(text, "-") ? -1 : take_word(text, "+") ? 1 : 0;
    if (!sign || !take_field(text, 0, 23, parsed, &hours))
        return false;
    if ((take_word(text, ":") || count_digits(*text)) && !take_field(text, 0, 59, parsed, &minutes))
        return false;
    parsed->zone_s = sign * (hours * 3600 + minutes * 60);
    return true;
}

static bool day_exists(const struct tm *civil)
{
    int year = civil->tm_year + 1900;
    bool is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    if (civil->tm_mon == 1)
        return civil->tm_mday <= 28 + is_leap;
    return civil->tm_mday <= 31 - civil->tm_mon % 7 % 2;
}

/* ---- forms; each returns true if it matches the whole text ---- */

static bool parse_revision(struct bytes text, struct parsed *parsed)
{
    parsed->form = FORM_REVISION;
    if (text.size == 0 || count_digits(text) != text.size)
        return false;
    parsed->is_impossible |= !take_digits(&text, 1, REVISION_DIGITS_MAX, &parsed->number) ||
                             text.size > 0 || parsed->number == 0;
    return true;
}

static bool parse_bare_revision(struct bytes text, struct parsed *parsed)
{
    parsed->is_loose = text.size && text.data[0] == '0';
    return parse_revision(text, parsed);
}

static bool parse_unix(struct bytes text, struct parsed *parsed)
{
    parsed->form = FORM_UNIX;
    return take_word(&text, "@") && take_digits(&text, 1, REVISION_DIGITS_MAX, &parsed->number) &&
           parse_fraction(&text, parsed) && text.size == 0;
}

static bool parse_date(struct bytes text, struct parsed *parsed)
{
    struct tm *civil = &parsed->civil;
    int64_t year;
    parsed->form = FORM_DATE;
    if (!take_digits(&text, 4, 4, &year) || !take_word(&text, "-") ||
        !take_field(&text, 1, 12, parsed, &civil->tm_mon) || !take_word(&text, "-") ||
        !take_field(&text, 1, 31, parsed, &civil->tm_mday))
        return false;
    civil->tm_year = (int)year - 1900;
    civil->tm_mon--;
    parsed->is_impossible |= !day_exists(civil);
    bool has_clock = take_word(&text, "T") || (take_spaces(&text, parsed) && count_digits(text));
    if (has_clock && !parse_clock(&text, parsed))
        return false;
    /* "2026-12-24-2" is a name, not a date in a zone. */
    if (!has_clock && text.size && text.data[0] == '-' && !parsed->is_loose)
        return false;
    if (!parse_zone(&text, parsed))
        return false;
    return text.size == 0 || (take_word(&text, "_r") && parse_revision(text, parsed));
}

static bool parse_day(struct bytes text, struct parsed *parsed)
{
    parsed->form = FORM_DAY;
    parsed->is_loose = true;
    parsed->number = take_word(&text, "yesterday");
    if (parsed->number || take_word(&text, "today")) {
        if (text.size == 0)
            return true;
        if (!take_spaces(&text, parsed))
            return false;
        if (take_word(&text, "at"))
            take_spaces(&text, parsed);
    }
    return parse_clock(&text, parsed) && text.size == 0;
}

static bool parse_ago(struct bytes text, struct parsed *parsed)
{
    uint64_t ms;
    parsed->form = FORM_AGO;
    parsed->is_loose = true;
    struct bytes end = bytes_skip(text, text.size > 3 ? text.size - 3 : 0);
    if (!take_word(&text, "-") && take_word(&end, "ago"))
        text.size -= 3;
    if (!units_ms(text, 0, &ms))
        return false;
    parsed->is_impossible = ms / 1000 > SECONDS_MAX;
    parsed->number = parsed->is_impossible ? 0 : (int64_t)ms;
    return true;
}

static bool parse_now(struct bytes text, struct parsed *parsed)
{
    parsed->form = FORM_NOW;
    parsed->is_loose = true;
    return take_word(&text, "now") && text.size == 0;
}

static struct parsed parse(struct bytes text)
{
    static bool (*const forms[])(struct bytes, struct parsed *) = {
        parse_bare_revision, parse_unix, parse_date, parse_day, parse_ago, parse_now};
    struct bytes trimmed = units_trim(text);
    for (size_t i = 0; i < ARRAY_COUNT(forms); i++) {
        struct parsed parsed = {0};
        if (forms[i](trimmed, &parsed)) {
            parsed.is_loose |= trimmed.size != text.size;
            return parsed;
        }
    }
    return (struct parsed){.form = FORM_NONE};
}

/* ---- meaning ---- */

/* Times that a kv_time cannot hold become the earliest or the latest one. */
static struct when time_of(int64_t seconds, int64_t nanoseconds)
{
    seconds = seconds < 0 ? 0 : seconds > SECONDS_MAX ? SECONDS_MAX : seconds;
    return (struct when){.kind = WHEN_TIME, .time = seconds * NS_PER_S + nanoseconds};
}

static struct when civil_time_of(struct parsed *parsed, bool is_local)
{
    parsed->civil.tm_isdst = -1;
    if (is_local && !parsed->has_zone)
        return time_of(mktime(&parsed->civil), parsed->nanoseconds);
    return time_of(timegm(&parsed->civil) - parsed->zone_s, parsed->nanoseconds);
}

static void set_day(struct parsed *parsed, kv_time now)
{
    struct tm today;
    time_t seconds = now / NS_PER_S;
    tzset();
    localtime_r(&seconds, &today);
    parsed->civil.tm_year = today.tm_year;
    parsed->civil.tm_mon = today.tm_mon;
    parsed->civil.tm_mday = today.tm_mday - (int)parsed->number;
}

static bool can_name_pin(struct bytes name)
{
    return name.size > 0 && name.size <= NAME_SIZE_MAX && !strchr("-@.", name.data[0]) &&
           !memchr(name.data, '/', name.size) && !memchr(name.data, 0, name.size);
}

static struct when resolve(struct bytes text, bool is_argument, kv_time now)
{
    struct parsed parsed = parse(text);
    if (parsed.is_impossible || (parsed.is_loose && !is_argument))
        return (struct when){.kind = WHEN_INVALID};
    switch (parsed.form) {
    case FORM_REVISION:
        return (struct when){.kind = WHEN_REVISION, .revision = parsed.number};
    case FORM_UNIX:
        return time_of(parsed.number, parsed.nanoseconds);
    case FORM_DAY:
        set_day(&parsed, now);
        return civil_time_of(&parsed, true);
    case FORM_DATE:
        return civil_time_of(&parsed, is_argument);
    case FORM_AGO:
        return (struct when){.kind = WHEN_TIME, .time = now - parsed.number * NS_PER_MS};
    case FORM_NOW:
        return (struct when){.kind = WHEN_NOW, .time = now};
    case FORM_NONE:
        break;
    }
    return (struct when){.kind = can_name_pin(text) ? WHEN_PIN : WHEN_INVALID};
}

struct when when_parse_name(struct bytes name)
{
    return resolve(name, false, 0);
}

struct when when_parse_argument(struct bytes text, kv_time now)
{
    return resolve(text, true, now);
}

bool when_is_pin_name(struct bytes name)
{
    return can_name_pin(name) && parse(name).form == FORM_NONE;
}

void when_format_name(kv_time time, kv_rev revision, char ret[WHEN_NAME_SIZE])
{
    struct tm civil;
    time_t seconds = time / NS_PER_S;
    gmtime_r(&seconds, &civil);
    size_t size = strftime(ret, WHEN_NAME_SIZE, "%Y-%m-%dT%H:%M:%SZ", &civil);
    snprintf(ret + size, WHEN_NAME_SIZE - size, "_r%06" PRId64, revision);
}
