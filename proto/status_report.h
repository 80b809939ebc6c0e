/* The status of a daemon and the list of members as data. A daemon sends it beside the text
 * (proto/status.h). A writer produces both at once, so they cannot differ. Commands only print the
 * text, and take every value from the report.
 *
 * A report lives in its arena. Its functions copy their arguments. Any thread.
 */
#ifndef PROTO_STATUS_REPORT_H
#define PROTO_STATUS_REPORT_H

#include <sys/types.h>

#include "proto/base/arena.h"
#include "proto/base/bytes.h"
#include "proto/status_table.h"

/* What is wrong, where the name of a field does not tell. These numbers are sent. */
enum status_problem {
    STATUS_PROBLEM_NONE,
    STATUS_PROBLEM_DISK_FULL,
    STATUS_PROBLEM_QUOTA_FULL,
    STATUS_PROBLEM_CLIENT_ALARM,
    STATUS_PROBLEM_NO_SPACE, /* one of those three: etcd's API does not tell which */
    STATUS_PROBLEM_STORE_DAMAGED,
    STATUS_PROBLEM_HISTORY_QUOTA, /* history was shortened */
    STATUS_PROBLEM_HISTORY_DISK,
    STATUS_PROBLEM_KEEPER_LOST,
    STATUS_PROBLEM_CLIENT_PORT,   /* it admits nobody, or everybody */
    STATUS_PROBLEM_SCRUB_STALLED, /* that member makes no progress */
    STATUS_PROBLEM_COUNT
};

struct status_field {
    struct status_field *next;
    enum status_key key;
    const char *name;
    enum status_type type;
    const char *text; /* also the words for a flag or an absent value; never NULL in a report */
    uint64_t number;  /* also of a flag, and the time in a text (status_write_time) */
    enum status_problem problem;
};

struct status_member {
    struct status_member *next;
    uint64_t id;
    struct bytes name, address; /* empty: unknown */
    bool is_voter, has_joined, is_leader, is_self, is_encrypted, is_low_on_disk;
    bool is_missing; /* only in a status, where a member lists just these */
    bool has_match, was_heard;
    uint64_t match_index, heard_ms; /* its last replicated entry; the time since its last message */
};

struct status_report {
    struct arena *arena;
    struct status_field *fields, *last_field; /* a name may occur more than once */
    struct status_member *members, *last_member;
};

struct status_report *status_report_new(struct arena *arena);
struct status_report *status_report_copy(const struct status_report *report, struct arena *arena);
/* These do nothing if report is NULL. */
void status_report_add(struct status_report *report, const struct status_field *field);
void status_report_add_member(struct status_report *report, const struct status_member *member);
/* Sets the problem of the field that was added last. */
void status_report_mark(struct status_report *report, enum status_problem problem);

/* ---- reading ---- */

/* Returns the first field with that key, or NULL. */
const struct status_field *status_report_find(const struct status_report *report,
                                              enum status_key key);
/* Returns its text; NULL if that is empty, or the value is absent. */
const char *status_report_text(const struct status_report *report, enum status_key key);
/* Returns its number or flag, or 0. */
uint64_t status_report_number(const struct status_report *report, enum status_key key);
bool status_report_has_text(const struct status_report *report, enum status_key key,
                            const char *text);
bool status_report_has_problem(const struct status_report *report, enum status_problem problem);
/* Returns the severity of the table, except that the last error of a client is only a warning: a
 * client stays healthy while its copy is recent. */
enum severity status_report_severity(const struct status_report *report, enum status_key key);

#define STATUS_ROLE_CLIENT "client" /* the values of STATUS_ROLE, which a member lacks */
#define STATUS_ROLE_BACKUP "backup"
bool status_is_of_member(const struct status_report *report); /* or of etcd */
bool status_is_of_client(const struct status_report *report); /* a client mount or sync client */
bool status_is_of_backup(const struct status_report *report);

/* Returns the key for a name that was received. */
enum status_key status_key_of(const char *name);
/* Returns the value of a line, borrowed from text; empty if there is no such line. It is for text
 * that comes without a report, such as .fs/status. */
struct bytes status_find(struct bytes text, const char *name);

/* ---- writing ---- */

/* Each function appends a line to text, and a field to report, as the row of its key says. Control
 * characters become '?'. */
struct status_writer {
    struct buf *text; /* either may be NULL */
    struct status_report *report;
    uid_t uid; /* of the reader. The socket uses 0: only root and the daemon's user can reach it */
};

/* The type comes from the table, and so does the name if field has none. */
void status_write_field(const struct status_writer *to, struct status_field field);
void status_write_text(const struct status_writer *to, enum status_key key, const char *value);
void status_write_format(const struct status_writer *to, enum status_key key, const char *format,
                         ...) __attribute__((format(printf, 3, 4)));
void status_write_number(const struct status_writer *to, enum status_key key, uint64_t value);
/* A value that is absent; the text has word in its place. */
void status_write_none(const struct status_writer *to, enum status_key key, const char *word);
/* A value that is true or false; the text has words in its place. */
void status_write_flag(const struct status_writer *to, enum status_key key, bool value,
                       const char *words);
/* Three lines. leader_id 0: there is none. */
void status_write_ids(const struct status_writer *to, uint64_t cluster_id, uint64_t member_id,
                      uint64_t leader_id);
void status_write_quota(const struct status_writer *to, uint64_t used, uint64_t files,
                        uint64_t limit);
/* Four lines: term, index, applied and lag. The lag is the distance from applied to newest, the
 * last entry that any member is known to have. */
void status_write_log(const struct status_writer *to, uint64_t term, uint64_t index,
                      uint64_t applied, uint64_t newest);
/* A line of "member list". It needs to->text. */
void status_write_member(const struct status_writer *to, const struct status_member *member);

#endif
