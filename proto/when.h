/* Names of points in history: revisions, times and pins. Mounts and commands share this grammar.
 *
 *     812                                      a revision
 *     2026-12-24T09:00:00Z_r000812             the same, as `ls .snapshot` prints it. Only the
 *                                              number counts
 *     2026-12-24  2026-12-24T09:00             a time. Seconds, a fraction and a zone (Z, +01:00,
 *     2026-12-24T09:00:30.25+01:00             +0100, +01) are optional. A date means its beginning
 *     @1798102800  @1798102800.25              seconds since 1970
 *     before-upgrade                           a pin: any other name that a file can have
 *
 * Commands also accept these, which depend on the caller's clock or zone:
 *
 *     now  15m  -15m  1h30m  2 days ago        as units_ms reads durations
 *     today  yesterday  yesterday 09:00  09:00 a day means its beginning
 *     2026-12-24 09:00:30 +0100                spaces between the parts
 *
 * They also accept phrases. Version 0.3 allows pins of such names, so a pin takes precedence:
 *
 *     an hour ago  1 month ago  last week      months are those of the calendar
 *     monday  last monday  9am  friday at noon the latest such day; "last" excludes today
 *     Thu Dec 24 09:00:30 CET 2026             date(1), with its parts in any order
 *     Dec 24 09:00:30                          syslog: the latest such day
 *     Thu 2026-12-24 09:00:30 CET              systemd
 *     revision 812  r812                       as log and .snapshot print it
 *
 * A time without a zone is UTC in a mount, and local time in a command. Any thread.
 */
#ifndef PROTO_WHEN_H
#define PROTO_WHEN_H

#include "proto/kv.h"

#define WHEN_NAME_SIZE 64 /* with the NUL */

enum when_kind {
    WHEN_INVALID, /* none of the forms, or an impossible time such as 2026-02-30 */
    WHEN_REVISION,
    WHEN_TIME,
    WHEN_NOW, /* the newest revision; only in commands */
    WHEN_PIN, /* the text is its name */
};

struct when {
    enum when_kind kind;
    kv_rev revision; /* at least 1 */
    kv_time time;
    /* If the text ends with whole seconds or milliseconds: the last instant of that second or
     * millisecond. Otherwise 0. */
    kv_time end;
    /* The text has a form in which commands print the time of a revision: "2026-12-24 09:00:30
     * +0100" or "2026-12-24T09:00:30.250Z". They cut off the further digits, so the revision that
     * is meant may have been made at any instant up to end. */
    bool is_printed;
    bool may_be_pin; /* a phrase, which is also a valid name of a pin */
};

/* Parses a name in .snapshot. It reads no clock and no file. */
struct when when_parse_name(struct bytes name);
/* Parses an argument of a command, in the zone of the process. */
struct when when_parse_argument(struct bytes text, kv_time now);
/* Returns true if a pin may have this name: it is no revision or time, except as a phrase, and does
 * not begin with '-', '@' or '.'. It reads no clock and no file. */
bool when_is_pin_name(struct bytes name);
/* Returns true if digits, which are a revision, look like a recent date or a time of day: 20261224,
 * 202612240900, 1798102800, 0900. Writes the argument that means this time. */
bool when_digits_resemble_time(struct bytes digits, kv_time now, char ret[WHEN_NAME_SIZE]);

/* Writes the name of revision in a listing. Such names sort by time, and then by revision. */
void when_format_name(kv_time time, kv_rev revision, char ret[WHEN_NAME_SIZE]);

#endif
