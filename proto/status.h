/* How a member is, as one screen of text: what .fs/status holds and "concordfs status" prints. One line
 * for each fact, "name: value", so that a person reads it and a script greps it. */
#ifndef PROTO_STATUS_H
#define PROTO_STATUS_H

#include "proto/kv.h"
#include "proto/status_report.h"

/* In the status and in the log. */
#define STATUS_NO_INODES " (no inodes)" /* after the name of a member that is low on disk */
#define STATUS_QUOTA_FULL "quota full: delete files, or raise the setting \"quota\", which also keeps the history"
#define STATUS_FMASK "fmask" /* lines of a mount whose mask keeps other users out */
#define STATUS_DMASK "dmask"
#define STATUS_KEEPER_LOST "off, because the keeper has ended" /* begins the line "restart" */
#define STATUS_LOST_LOCKS "lost locks"   /* they make the mount refuse changes */
#define STATUS_CERTIFICATE "certificate" /* the name of a warning about the --peer-* options */
#define STATUS_CLIENT_KEYS "client keys" /* the name of a line that kv_status.is_guarded adds */
#define STATUS_EXPOSED                                                                             \
    "clients need a certificate, but every local user can read their keys on a mount: "            \
    "run \"concordfs put .concordfs/config/client_keys private\""

/* A format, for the number of values. */
#define STATUS_DAMAGED_HISTORY \
    "%" PRIu64 " of the old values cannot be read; backups fail until \"concordfs compact\" has deleted that history"

/* A line "scrub: NAME: PHASE" stands for each member that has not finished a scrub. In these phases it makes no progress. */
#define STATUS_SCRUB_ABSENT "not reachable"
#define STATUS_SCRUB_NO_SPACE "waiting for disk space"

/* A member that was not heard for so long is named as missing, by one that should have heard it: many
 * heartbeats, and longer than an election. */
#define STATUS_MISSING_NS INT64_C(2000000000)

/* Appends the screen. data_folder: where the member keeps its data (an absolute path; a newline in it
 * is printed as '?'), NULL for a mount without a member: the line is left out. Any thread. */
void status_format(struct buf *ret, const struct kv_status *status, const char *data_folder);
/* The same as text and as data. */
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

/* Appends how many conflicts there are, and the command for them; nothing when there are none. */
void status_format_conflicts(struct buf *ret, size_t count);
void status_write_conflicts(const struct status_writer *to, size_t count);

/* Appends a time as "2026-11-24T03:51:37.123Z"; "-" for 0. */
void status_format_time(struct buf *ret, kv_time time);

/* The value of a line, cut out of the text: borrowed from it, empty when there is no such line. */
struct bytes status_find(struct bytes text, const char *name);

/* The status of a client mount has other lines, and among them "role: client". */
#define STATUS_ROLE_CLIENT "client"
static inline bool status_is_of_client(struct bytes text)
{
    return bytes_equal(status_find(text, "role"), BYTES_LITERAL(STATUS_ROLE_CLIENT));
}

/* A sync client has that role too, and this line. */
#define STATUS_SYNCED "directory"
#define STATUS_SYNCED_ID "directory id" /* these two are absent up to release 0.5 */
#define STATUS_UP_TO_DATE "up to date"
#define STATUS_SYNC_EXPOSED "exposure warning"
#define STATUS_SYNC_LOCKOUT "access warning"
#define STATUS_SYNC_COPIES "space warning"
#define STATUS_SYNC_OUTSIDE "paths warning"
#define STATUS_JOIN_IGNORED "join warning" /* of a client mount too */
static inline bool status_is_of_sync_client(struct bytes text)
{
    return status_is_of_client(text) && status_find(text, STATUS_SYNCED).size;
}

/* A mounted backup has "role: backup". */
#define STATUS_ROLE_BACKUP "backup"
static inline bool status_is_of_backup(struct bytes text)
{
    return bytes_equal(status_find(text, "role"), BYTES_LITERAL(STATUS_ROLE_BACKUP));
}

/* Adds the numbers by which a client checks a large change in advance. They have no line of text. */
void status_add_write_limits(struct status_report *report, const struct kv_status *status);

#endif
