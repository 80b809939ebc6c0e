/* Writes the daemon's log messages to standard error. Any thread. Allocates no memory, so it also
 * works when memory is exhausted.
 *
 * Each line has the form "concordfs: TEXT". If standard error is connected to the systemd journal
 * (JOURNAL_STREAM, systemd.exec(5)), the line is prefixed with the log level as "<N>", which the
 * journal strips (sd-daemon(3)).
 */
#ifndef PROTO_BASE_LOG_H
#define PROTO_BASE_LOG_H

#include <stdbool.h>

#include "proto/base/bytes.h"

/* The numbers are syslog's. */
enum log_level {
    LOG_LEVEL_ERROR = 3,   /* something failed; this member stops, or does not serve */
    LOG_LEVEL_WARNING = 4, /* it serves, and someone should look */
    LOG_LEVEL_NOTICE = 5,  /* a change that an operator wants to find later */
    LOG_LEVEL_INFO = 6,    /* the normal course of a start */
    LOG_LEVEL_DEBUG = 7,
};

/* Writes text as one line. Control characters in it, line ends included, and bytes that are not
 * UTF-8 are written as "\xHH". with_time: the line begins with the time in UTC, unless the journal
 * takes it. */
void log_write(enum log_level level, bool with_time, const char *text);

/* Takes the first character off text, which is not empty, and returns it as a log line shows it. If
 * that is an escape sequence, the result points into room. */
struct bytes log_take_character(struct bytes *text, char room[5]);

#endif
