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
};

/* Parses a name in .snapshot. It reads no clock and no file. */
struct when when_parse_name(struct bytes name);
/* Parses an argument of a command, in the zone of the process. */
struct when when_parse_argument(struct bytes text, kv_time now);
/* Returns true if a pin may have this name: neither parser takes it for anything else, and it does
 * not begin with '-', '@' or '.'. It reads no clock and no file. */
bool when_is_pin_name(struct bytes name);

/* Writes the name of revision in a listing. Such names sort by time, and then by revision. */
void when_format_name(kv_time time, kv_rev revision, char ret[WHEN_NAME_SIZE]);

#endif
