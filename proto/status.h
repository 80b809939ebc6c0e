/* How a member is, as one screen of text: what .fs/status holds and "concordfs status" prints. One line
 * for each fact, "name: value", so that a person reads it and a script greps it. */
#ifndef PROTO_STATUS_H
#define PROTO_STATUS_H

#include "proto/kv.h"
#include "proto/status_report.h"

/* In the status and in the log. */
#define STATUS_NO_INODES " (no inodes)" /* after the name of a member that is low on disk */
#define STATUS_QUOTA_FULL \
    "quota full: delete files, or raise the setting \"quota\"; pins count too; a mistaken copy can be removed, and then erased with \"concordfs erase\""
#define STATUS_EXPOSED                                                                             \
    "clients need a certificate, but every local user can read their keys on a mount: "            \
    "run \"concordfs put .concordfs/config/client_keys private\""

/* A format, for the number of values. */
#define STATUS_DAMAGED_HISTORY_TEXT \
    "%" PRIu64 " of the old values cannot be read; backups fail until \"concordfs compact\" has deleted that history"

/* A member that was not heard for so long is named as missing, by one that should have heard it: many
 * heartbeats, and longer than an election. */
#define STATUS_MISSING_NS INT64_C(2000000000)

/* Writes the screen. data_folder: where the member keeps its data (an absolute path; a newline in it
 * is printed as '?'), NULL for a mount without a member: the line is left out. Any thread. */
void status_write(const struct status_writer *to, const struct kv_status *status, const char *data_folder);

/* Describes whom the port for etcd's clients admits, for the status and the log. */
const char *status_client_access(enum kv_client_access access);

/* Returns true if a cluster with that many voters has more than are advisable, and writes the advice to ret. */
bool status_advise_on_voters(size_t voters, char ret[ERR_TEXT_SIZE]);
/* Returns a warning about the member that is the last of so many voters, if it adds a risk and no
 * tolerance; else NULL. */
const char *status_even_voters_warning(size_t voters);
/* Returns either of these for the user who has added that voter, or NULL. The result may point into
 * room. */
const char *status_new_voter_warning(size_t voters, char room[ERR_TEXT_SIZE]);

/* Writes how many conflicts there are, and the command for them; nothing when there are none. */
void status_write_conflicts(const struct status_writer *to, size_t count);

/* Appends a time as "2026-11-24T03:51:37.123Z"; "-" for 0. */
void status_format_time(struct buf *ret, kv_time time);
/* Writes a text with such a time between before and after. The field's number is that time. */
void status_write_time(const struct status_writer *to, enum status_key key, const char *before, kv_time time, const char *after);

/* Writes the quota, the disk and the limits, by which a client checks a large change in advance. */
void status_write_limits(const struct status_writer *to, const struct kv_status *status);

#endif
