/* Parses the names of when.h in two stages. parse tries the fixed forms, and needs no clock. If
 * none matches an argument of a command, parse_phrase reads it as a sequence of parts in any order,
 * such as a weekday, a time of day and a zone. The functions under "meaning" then apply the current
 * time and the zone. Text that is neither is the name of a pin.
 *
 * Phrases are separate because they may also be names of pins, whereas the fixed forms may not. */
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
#define DAY_S 86400
#define RECENT_S (5 * 365 * DAY_S) /* digits resemble a date that is this close to now */

/* What a text says, before a clock or a zone is applied. */
struct parsed {
    enum { FORM_NONE, FORM_REVISION, FORM_UNIX, FORM_DATE, FORM_DAY, FORM_AGO, FORM_NOW } form;
    int64_t number; /* the revision; seconds since 1970; days or milliseconds before now */
    struct tm civil;
    int64_t nanoseconds;
    int64_t unit_ns; /* of the last digit, if that is a second or a millisecond; or 0 */
    bool has_zone;
    int zone_s;
    bool is_impossible; /* a field is out of range */
    bool is_loose;      /* a spelling that only commands accept */
};

/* The same for a phrase, which has each part at most once. */
struct phrase {
    struct parsed parsed;
    enum part {
        PART_CLOCK = 1 << 0,
        PART_MERIDIEM = 1 << 1,
        PART_ZONE = 1 << 2,
        PART_YEAR = 1 << 3,
        PART_MONTH = 1 << 4,
        PART_DAY = 1 << 5,
        PART_WEEKDAY = 1 << 6,
        PART_LAST = 1 << 7,     /* before the weekday */
        PART_DAY_NAME = 1 << 8, /* today, yesterday */
        PART_AGO = 1 << 9,
    } parts;
    int weekday, days_ago, months_ago;
    int64_t seconds_ago;
    struct bytes zone_name;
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
    parsed->unit_ns = count == 3 ? NS_PER_MS : 0;
    return count > 0;
}

static bool parse_clock(struct bytes *text, struct parsed *parsed)
{
    struct tm *civil = &parsed->civil;
    if (!take_field(text, 0, 23, parsed, &civil->tm_hour) || !take_word(text, ":") ||
        !take_field(text, 0, 59, parsed, &civil->tm_min))
        return false;
    if (!take_word(text, ":"))
        return true;
    parsed->unit_ns = NS_PER_S;
    return take_field(text, 0, 60, parsed, &civil->tm_sec) && parse_fraction(text, parsed);
}

static bool parse_offset(struct bytes *text, struct parsed *parsed)
{
    int hours, minutes = 0;
    int sign = take_word(text, "-") ? -1 : take_word(text, "+") ? 1 : 0;
    if (!sign || !take_field(text, 0, 23, parsed, &hours))
        return false;
    if ((take_word(text, ":") || count_digits(*text)) && !take_field(text, 0, 59, parsed, &minutes))
        return false;
    parsed->zone_s = sign * (hours * 3600 + minutes * 60);
    return true;
}

static bool parse_zone(struct bytes *text, struct parsed *parsed)
{
    take_spaces(text, parsed);
    parsed->has_zone = text->size > 0;
    return !parsed->has_zone || take_word(text, "Z") || take_word(text, "UTC") ||
           parse_offset(text, parsed);
}

static bool day_exists(const struct tm *civil)
{
    int year = civil->tm_year + 1900;
    bool is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    if (civil->tm_mon == 1)
        return civil->tm_mday <= 28 + is_leap;
    /* Months alternate between 31 and 30 days, and the pattern restarts in August, which is 7. */
    return civil->tm_mday <= 31 - civil->tm_mon % 7 % 2;
}

static bool parse_calendar(struct bytes *text, struct parsed *parsed)
{
    struct tm *civil = &parsed->civil;
    int64_t year;
    if (!take_digits(text, 4, 4, &year) || !take_word(text, "-") ||
        !take_field(text, 1, 12, parsed, &civil->tm_mon) || !take_word(text, "-") ||
        !take_field(text, 1, 31, parsed, &civil->tm_mday))
        return false;
    civil->tm_year = (int)year - 1900;
    civil->tm_mon--;
    parsed->is_impossible |= !day_exists(civil);
    return true;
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
    parsed->form = FORM_DATE;
    if (!parse_calendar(&text, parsed))
        return false;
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

/* ---- the parts of phrases; a failure may leave text and phrase changed ---- */

static void skip_separators(struct bytes *text)
{
    while (text->size && (isspace(text->data[0]) || text->data[0] == ','))
        *text = bytes_skip(*text, 1);
}

static struct bytes take_letters(struct bytes *text)
{
    struct bytes word = {.data = text->data};
    while (word.size < text->size && isalpha(text->data[word.size]))
        word.size++;
    *text = bytes_skip(*text, word.size);
    return word;
}

static bool is_word(struct bytes text, const char *word)
{
    return take_word(&text, word) && text.size == 0;
}

/* Returns the index of word in names, or -1. It may be cut to least letters; 0: it must be whole.
 */
static int find_name(struct bytes word, const char *const *names, size_t count, size_t least)
{
    for (size_t i = 0; i < count; i++)
        if (word.size >= (least ? least : strlen(names[i])) && word.size <= strlen(names[i]) &&
            strncasecmp((const char *)word.data, names[i], word.size) == 0)
            return (int)i;
    return -1;
}

static bool add_parts(struct phrase *phrase, enum part parts)
{
    bool is_new = !(phrase->parts & parts);
    phrase->parts |= parts;
    return is_new;
}

/* Reads a unit of time, and adds halves / 2 of it to the time before now; counting in halves allows
 * "half an hour". Months have no fixed length, and are counted apart. Other units are looked up by
 * passing "1UNIT" to units_ms. */
static bool parse_unit(struct bytes *text, int64_t halves, struct phrase *phrase)
{
    char one[24];
    uint64_t ms;
    skip_separators(text);
    struct bytes unit = take_letters(text);
    if (is_word(unit, "month") || is_word(unit, "months")) {
        phrase->months_ago += (int)(halves / 2);
        return halves % 2 == 0 && phrase->months_ago <= 12 * 1000;
    }
    if (is_word(unit, "mins") || is_word(unit, "secs"))
        unit.size--;
    if (is_word(unit, "hr") || is_word(unit, "hrs"))
        unit.size = 1;
    if (unit.size == 0 || unit.size > sizeof(one) - 2)
        return false;
    one[0] = '1';
    memcpy(one + 1, unit.data, unit.size);
    if (!units_ms(bytes_of(one, unit.size + 1), 0, &ms) || ms < 1000)
        return false;
    phrase->seconds_ago += (int64_t)(ms / 1000) * halves / 2;
    return phrase->seconds_ago <= SECONDS_MAX;
}

/* "3 days", "an hour", "half an hour" */
static bool parse_amount(struct bytes *text, struct phrase *phrase)
{
    static const char *const numbers[] = {"one",   "two",   "three", "four", "five",   "six",
                                          "seven", "eight", "nine",  "ten",  "eleven", "twelve"};
    int64_t count;
    if (take_digits(text, 1, 6, &count))
        return parse_unit(text, 2 * count, phrase);
    bool is_half = take_word(text, "half ");
    struct bytes word = take_letters(text);
    if (is_word(word, "a") || is_word(word, "an"))
        return parse_unit(text, is_half ? 1 : 2, phrase);
    count = find_name(word, numbers, ARRAY_COUNT(numbers), 0) + 1;
    return count && !is_half && parse_unit(text, 2 * count, phrase);
}

/* "last week", "1 month 2 days ago", "-1 month" */
static bool parse_part_ago(struct bytes *text, struct phrase *phrase)
{
    if (take_word(text, "last "))
        return parse_unit(text, 2, phrase) && add_parts(phrase, PART_AGO);
    (void)take_word(text, "-");
    do {
        if (!parse_amount(text, phrase))
            return false;
        skip_separators(text);
        (void)take_word(text, "and ");
    } while (text->size && !take_word(text, "ago"));
    return add_parts(phrase, PART_AGO);
}

static bool parse_part_calendar(struct bytes *text, struct phrase *phrase)
{
    if (!parse_calendar(text, &phrase->parsed))
        return false;
    if (count_digits(bytes_skip(*text, text->size > 0)))
        (void)take_word(text, "T");
    return add_parts(phrase, PART_YEAR | PART_MONTH | PART_DAY);
}

static bool parse_part_clock(struct bytes *text, struct phrase *phrase)
{
    return parse_clock(text, &phrase->parsed) && add_parts(phrase, PART_CLOCK);
}

/* "9am", or "PM" after a clock. */
static bool parse_part_meridiem(struct bytes *text, struct phrase *phrase)
{
    int *hour = &phrase->parsed.civil.tm_hour;
    if (take_field(text, 1, 12, &phrase->parsed, hour) && !add_parts(phrase, PART_CLOCK))
        return false;
    skip_separators(text);
    struct bytes word = take_letters(text);
    bool is_late = is_word(word, "pm");
    if ((!is_late && !is_word(word, "am")) || *hour < 1 || *hour > 12)
        return false;
    *hour = *hour % 12 + (is_late ? 12 : 0);
    return add_parts(phrase, PART_MERIDIEM);
}

/* A year, or a day of the month. */
static bool parse_part_number(struct bytes *text, struct phrase *phrase)
{
    static const char *const endings[] = {"st", "nd", "rd", "th"};
    struct tm *civil = &phrase->parsed.civil;
    int64_t year;
    if (count_digits(*text) == 4 && take_digits(text, 4, 4, &year)) {
        civil->tm_year = (int)year - 1900;
        return add_parts(phrase, PART_YEAR);
    }
    if (count_digits(*text) > 2 || !take_field(text, 1, 31, &phrase->parsed, &civil->tm_mday))
        return false;
    struct bytes ending = take_letters(text);
    return (ending.size == 0 || find_name(ending, endings, ARRAY_COUNT(endings), 0) >= 0) &&
           add_parts(phrase, PART_DAY);
}

static bool parse_part_offset(struct bytes *text, struct phrase *phrase)
{
    phrase->parsed.has_zone = true;
    return phrase->parts & PART_CLOCK && parse_offset(text, &phrase->parsed) &&
           add_parts(phrase, PART_ZONE);
}

static bool parse_part_word(struct bytes *text, struct phrase *phrase)
{
    static const char *const weekdays[] = {"sunday",   "monday", "tuesday", "wednesday",
                                           "thursday", "friday", "saturday"};
    static const char *const months[] = {"january",   "february", "march",    "april",
                                         "may",       "june",     "july",     "august",
                                         "september", "october",  "november", "december"};
    struct tm *civil = &phrase->parsed.civil;
    bool is_last = take_word(text, "last ");
    struct bytes word = take_letters(text);
    int weekday = find_name(word, weekdays, ARRAY_COUNT(weekdays), 3);
    int month = find_name(word, months, ARRAY_COUNT(months), 3);
    if (weekday >= 0) {
        phrase->weekday = weekday;
        return add_parts(phrase, is_last ? PART_WEEKDAY | PART_LAST : PART_WEEKDAY);
    }
    if (is_last || word.size == 0)
        return false;
    if (month >= 0) {
        civil->tm_mon = month;
        return add_parts(phrase, PART_MONTH);
    }
    if (is_word(word, "today") || is_word(word, "yesterday")) {
        phrase->days_ago = is_word(word, "yesterday");
        return add_parts(phrase, PART_DAY_NAME);
    }
    if (is_word(word, "noon") || is_word(word, "midnight")) {
        civil->tm_hour = is_word(word, "noon") ? 12 : 0;
        return add_parts(phrase, PART_CLOCK | PART_MERIDIEM);
    }
    if (is_word(word, "at") || is_word(word, "on"))
        return text->size > 0;
    /* Any other word after a time of day may be a zone; choose_zone checks it. */
    phrase->zone_name = word;
    return phrase->parts & PART_CLOCK && add_parts(phrase, PART_ZONE);
}

static bool parse_part(struct bytes *text, struct phrase *phrase)
{
    static bool (*const parts[])(struct bytes *, struct phrase *) = {
        parse_part_calendar, parse_part_clock,  parse_part_ago, parse_part_meridiem,
        parse_part_number,   parse_part_offset, parse_part_word};
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++) {
        struct bytes rest = *text;
        struct phrase tried = *phrase;
        if (parts[i](&rest, &tried)) {
            *text = rest;
            *phrase = tried;
            return true;
        }
    }
    return false;
}

/* Returns true if the parts name a day in exactly one way, or only a time of day. The ways are: a
 * time ago, in whole days if there is a time of day too; today or yesterday; a weekday; or month
 * and day, with an optional year and weekday. */
static bool is_coherent(const struct phrase *phrase)
{
    unsigned day = phrase->parts & ~(unsigned)(PART_CLOCK | PART_MERIDIEM | PART_ZONE);
    bool has_clock = phrase->parts & PART_CLOCK;
    if (day == PART_AGO)
        return !has_clock || phrase->seconds_ago % DAY_S == 0;
    return (day == 0 && has_clock) || day == PART_DAY_NAME ||
           (day & ~(unsigned)PART_LAST) == PART_WEEKDAY ||
           (day & ~(unsigned)(PART_YEAR | PART_WEEKDAY)) == (PART_MONTH | PART_DAY);
}

static bool parse_phrase(struct bytes text, struct phrase *phrase)
{
    for (skip_separators(&text); text.size; skip_separators(&text))
        if (!parse_part(&text, phrase))
            return false;
    return !phrase->parsed.is_impossible && is_coherent(phrase);
}

/* ---- meaning ---- */

/* Times that a kv_time cannot hold become the earliest or the latest one. */
static struct when time_of(int64_t seconds, int64_t nanoseconds)
{
    seconds = seconds < 0 ? 0 : seconds > SECONDS_MAX ? SECONDS_MAX : seconds;
    return (struct when){.kind = WHEN_TIME, .time = seconds * NS_PER_S + nanoseconds};
}

static struct when civil_time_of(const struct parsed *parsed, bool is_local)
{
    struct tm civil = parsed->civil;
    civil.tm_isdst = -1;
    struct when when =
        time_of(is_local && !parsed->has_zone ? mktime(&civil) : timegm(&civil) - parsed->zone_s,
                parsed->nanoseconds);
    when.end = parsed->unit_ns ? when.time + parsed->unit_ns - 1 : 0;
    return when;
}

static struct tm local_time_of(kv_time time)
{
    struct tm civil = {0};
    time_t seconds = time / NS_PER_S;
    tzset();
    localtime_r(&seconds, &civil);
    return civil;
}

static void set_date(struct tm *civil, const struct tm *from, int days_before)
{
    civil->tm_year = from->tm_year;
    civil->tm_mon = from->tm_mon;
    civil->tm_mday = from->tm_mday - days_before;
}

/* A day that the earlier month lacks becomes its last one. */
static void subtract_months(struct tm *civil, int count)
{
    int months = (civil->tm_year + 1900) * 12 + civil->tm_mon - count;
    civil->tm_year = months / 12 - 1900;
    civil->tm_mon = months % 12;
    while (!day_exists(civil))
        civil->tm_mday--;
}

/* Takes the latest year in which the date is not after tomorrow, which it may be in another zone.
 */
static void choose_year(struct tm *civil, kv_time now)
{
    struct tm limit = local_time_of(now + DAY_S * (kv_time)NS_PER_S);
    bool is_later = civil->tm_mon * 32 + civil->tm_mday > limit.tm_mon * 32 + limit.tm_mday;
    civil->tm_year = limit.tm_year - is_later;
    /* For February 29, go back to a leap year. They are at most eight years apart. */
    for (int i = 0; i < 8 && !day_exists(civil); i++)
        civil->tm_year--;
}

/* Returns false if there is no such day. */
static bool choose_day(struct phrase *phrase, kv_time now)
{
    struct tm *civil = &phrase->parsed.civil, today = local_time_of(now);
    if (phrase->parts & PART_MONTH) {
        if (!(phrase->parts & PART_YEAR))
            choose_year(civil, now);
        struct tm normal = *civil;
        normal.tm_sec = 0; /* a leap second would begin the next day */
        (void)timegm(&normal);
        return day_exists(civil) &&
               (!(phrase->parts & PART_WEEKDAY) || normal.tm_wday == phrase->weekday);
    }
    if (phrase->parts & PART_WEEKDAY)
        phrase->days_ago = (today.tm_wday - phrase->weekday + 7) % 7;
    if (phrase->parts & PART_LAST && phrase->days_ago == 0)
        phrase->days_ago = 7;
    subtract_months(&today, phrase->months_ago);
    set_date(civil, &today, phrase->days_ago + (int)(phrase->seconds_ago / DAY_S));
    return true;
}

/* Sets the offset of a named zone: the local one, or one whose name has a single meaning. */
static bool choose_zone(struct parsed *parsed, struct bytes name)
{
    static const struct {
        const char *name;
        int hours;
    } zones[] = {{"Z", 0},    {"UTC", 0},  {"GMT", 0},  {"WET", 0},  {"WEST", 1},
                 {"CET", 1},  {"CEST", 2}, {"EET", 2},  {"EEST", 3}, {"JST", 9},
                 {"EST", -5}, {"EDT", -4}, {"MST", -7}, {"MDT", -6}, {"PDT", -7}};
    parsed->has_zone = true;
    for (int is_summer = 0; is_summer < 2; is_summer++) {
        struct tm civil = parsed->civil;
        civil.tm_isdst = is_summer;
        if (mktime(&civil) != -1 && civil.tm_zone && is_word(name, civil.tm_zone)) {
            parsed->zone_s = (int)civil.tm_gmtoff;
            return true;
        }
    }
    for (size_t i = 0; i < ARRAY_COUNT(zones); i++) {
        if (is_word(name, zones[i].name)) {
            parsed->zone_s = zones[i].hours * 3600;
            return true;
        }
    }
    return false;
}

static struct when time_ago(const struct phrase *phrase, kv_time now)
{
    struct tm civil = local_time_of(now);
    subtract_months(&civil, phrase->months_ago);
    civil.tm_isdst = -1;
    return time_of((phrase->months_ago ? mktime(&civil) : now / NS_PER_S) - phrase->seconds_ago,
                   now % NS_PER_S);
}

static struct when resolve_phrase(struct bytes text, kv_time now)
{
    struct phrase phrase = {0};
    struct parsed number = {0};
    struct bytes rest = units_trim(text);
    if ((take_word(&rest, "revision ") || take_word(&rest, "r")) && parse_revision(rest, &number) &&
        !number.is_impossible)
        return (struct when){.kind = WHEN_REVISION, .revision = number.number};
    if (!parse_phrase(text, &phrase))
        return (struct when){.kind = WHEN_INVALID};
    if (phrase.parts == PART_AGO)
        return time_ago(&phrase, now);
    if (!choose_day(&phrase, now) ||
        (phrase.zone_name.size && !choose_zone(&phrase.parsed, phrase.zone_name)))
        return (struct when){.kind = WHEN_INVALID};
    return civil_time_of(&phrase.parsed, true);
}

/* In shape, '0' stands for a digit and '+' for a sign. */
static bool has_shape(struct bytes text, const char *shape)
{
    bool fits = text.size == strlen(shape);
    for (size_t i = 0; fits && i < text.size; i++)
        fits = text.data[i] == (uint8_t)shape[i] || (shape[i] == '0' && isdigit(text.data[i])) ||
               (shape[i] == '+' && text.data[i] == '-');
    return fits;
}

static struct when resolve_date(struct bytes text, const struct parsed *parsed, bool is_argument)
{
    struct when when = civil_time_of(parsed, is_argument);
    when.is_printed = is_argument && (has_shape(units_trim(text), "0000-00-00 00:00:00 +0000") ||
                                      has_shape(units_trim(text), "0000-00-00T00:00:00.000Z"));
    return when;
}

static struct when resolve_day(struct parsed *parsed, kv_time now)
{
    struct tm today = local_time_of(now);
    set_date(&parsed->civil, &today, (int)parsed->number);
    return civil_time_of(parsed, true);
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
        return resolve_day(&parsed, now);
    case FORM_DATE:
        return resolve_date(text, &parsed, is_argument);
    case FORM_AGO:
        return (struct when){.kind = WHEN_TIME, .time = now - parsed.number * NS_PER_MS};
    case FORM_NOW:
        return (struct when){.kind = WHEN_NOW, .time = now};
    case FORM_NONE:
        break;
    }
    struct when when = is_argument ? resolve_phrase(text, now) : (struct when){0};
    if (when.kind == WHEN_INVALID)
        return (struct when){.kind = can_name_pin(text) ? WHEN_PIN : WHEN_INVALID};
    when.may_be_pin = can_name_pin(text);
    return when;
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

bool when_digits_resemble_time(struct bytes digits, kv_time now, char ret[WHEN_NAME_SIZE])
{
    /* By the number of digits. */
    static const char *const shapes[] = {[4] = "##:##",
                                         [8] = "####-##-##",
                                         [10] = "@##########",
                                         [12] = "####-##-##T##:##",
                                         [14] = "####-##-##T##:##:##"};
    const char *shape = digits.size < ARRAY_COUNT(shapes) ? shapes[digits.size] : NULL;
    /* Four digits are a likely revision, unless they begin with 0. */
    if (!shape || count_digits(digits) != digits.size ||
        (digits.size == 4 && digits.data[0] != '0'))
        return false;
    size_t size = 0, used = 0;
    for (const char *at = shape; *at; at++)
        ret[size++] = (char)(*at == '#' ? digits.data[used++] : *at);
    ret[size] = '\0';
    struct when when = when_parse_argument(bytes_of(ret, size), now);
    return when.kind == WHEN_TIME && imaxabs((when.time - now) / NS_PER_S) < RECENT_S;
}

void when_format_name(kv_time time, kv_rev revision, char ret[WHEN_NAME_SIZE])
{
    struct tm civil;
    time_t seconds = time / NS_PER_S;
    gmtime_r(&seconds, &civil);
    size_t size = strftime(ret, WHEN_NAME_SIZE, "%Y-%m-%dT%H:%M:%SZ", &civil);
    snprintf(ret + size, WHEN_NAME_SIZE - size, "_r%06" PRId64, revision);
}
