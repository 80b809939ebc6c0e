/* Arguments of commands that name a point in history: a revision, a time or a pin (proto/when.h).
 *
 *     status = revision_argument_check("compact", "REVISION", text, 1);     before connecting
 *     status = revision_argument_resolve(&client, "compact", text, NULL, REVISION_NUMBER, &found);
 *
 * Functions that return int print their errors and return an exit status (cmd.h).
 */
#ifndef CLUSTER_COMMAND_REVISION_ARGUMENT_H
#define CLUSTER_COMMAND_REVISION_ARGUMENT_H

#include "cluster/client/client.h"
#include "cluster/command/options.h"
#include "proto/when.h"

#define REVISION_ARGUMENT_HELP                                                                     \
    "A revision can be a number, the name of a pin, or a time: 15m, \"an hour ago\", monday, "     \
    "9am,\n"                                                                                       \
    "\"yesterday 09:00\", 2026-12-24T09:00, @UNIX, now, or as log, date or journalctl print it.\n"

#define LOCAL_TIME_SIZE 40

/* A pin is a named copy of a folder. It has two revisions: the one that it has copied, and its own,
 * with which the copy is read. A printed time has the exact form in which log prints it. */
enum revision_use {
    /* A pin must contain the scope, and resolves to the revision that reads it. */
    REVISION_TO_READ,
    /* A pin resolves to the revision that it copied. If no pin of that name contains the scope, the
     * only pin of that name in the cluster is used. */
    REVISION_NUMBER,
    /* As REVISION_NUMBER, but a future time is INT64_MAX, and one before history begins is 0. */
    REVISION_BOUND,
    /* As REVISION_BOUND, but a printed time resolves to the revision before the changes that log
     * shows with that time, so that --since includes them. */
    REVISION_SINCE,
    /* As REVISION_NUMBER and REVISION_BOUND, but if a clock was wrong, a time resolves to a
     * revision that follows no younger one (wrong_clock.h), with a warning. */
    REVISION_TO_COMPACT,
    REVISION_TO_SCRUB,
};

struct revision_argument {
    kv_rev revision;
    kv_rev source; /* differs from revision only if that reads a pin: the revision that it copied */
    kv_time time;  /* at which source was made; 0 if it is unknown or the argument is a number */
    kv_time asked; /* the time that has selected it; 0 if the argument is no time */
    bool is_lowered; /* for REVISION_TO_SCRUB: the time would have selected a later revision */
};

/* Returns CMD_USAGE unless text is a time, a possible name of a pin, or a number of at least
 * minimum, which is 0 or 1. name is what the help calls the argument. */
int revision_argument_check(const char *command, const char *name, const char *text, int minimum);
/* For a row of options.h: stores a text that passes that check. */
#define OPTION_REVISION(type, field, least)                                                        \
    .take = revision_argument_take, OPTION_AT(type, field, const char *), .minimum = (least)
int revision_argument_take(const struct option_use *use);
/* As when_parse_argument, at the current time. */
struct when revision_argument_parse(const char *text);
/* Returns true if text is a plain number, which needs no member to be resolved. */
bool revision_argument_is_number(const char *text, kv_rev *ret);
/* Returns true if text is a number that looks like a date, and sets ret_warning. */
bool revision_argument_resembles_time(const char *text, struct err *ret_warning);
/* Resolves text. For a time or a pin it prints the result on standard error, and says if the scope
 * has other changes in the same second. A number is returned unchecked, with a warning if it looks
 * like a date. Except as a bound it needs no request, so it works with every server. scope may be
 * NULL, unless use is REVISION_TO_READ. Returns CMD_USAGE for an unknown pin, and CMD_FAILED for
 * other errors. */
int revision_argument_resolve(struct client *client, const char *command, const char *text,
                              const struct history_scope *scope, enum revision_use use,
                              struct revision_argument *ret);
/* As revision_argument_resolve, but without output, and from the member's own state: it needs no
 * quorum and adds no entry to the log. A recent time may therefore resolve to a later revision next
 * time. Every time with seconds counts as a printed time. */
enum err_code revision_argument_find(struct client *client, const char *text,
                                     const struct history_scope *scope, enum revision_use use,
                                     struct revision_argument *ret, struct err *err) MUST_USE;

/* Returns the scope of a key that a user has typed, with or without a final '/'. It borrows. */
struct history_scope revision_argument_scope(struct bytes key);

/* Writes "2026-12-24 09:00:30 +0100", which as an argument includes time. Returns ret. */
const char *local_time_format(kv_time time, char ret[LOCAL_TIME_SIZE]);

#endif
