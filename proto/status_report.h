/* The status of a member and the list of members as data, for "--json". A member sends it beside
 * the text (proto/status.h). A writer produces both at once, so they cannot differ.
 *
 * A report lives in its arena. Its functions copy their arguments. Any thread.
 */
#ifndef PROTO_STATUS_REPORT_H
#define PROTO_STATUS_REPORT_H

#include "proto/base/arena.h"
#include "proto/base/bytes.h"

/* The numbers are sent over the local socket. */
enum status_type { STATUS_NONE, STATUS_TEXT, STATUS_NUMBER, STATUS_FLAG };

/* What is wrong, where the name of a field does not tell. These numbers are sent too. */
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
    STATUS_PROBLEM_COUNT
};

struct status_field {
    struct status_field *next;
    struct bytes name;
    enum status_type type;
    struct bytes text;
    uint64_t number; /* also of a flag */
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
    /* The fields problem and is_missing are set. That is false for a report from a member up to
     * version 0.4, and for one that was read through etcd's API. */
    bool has_codes;
};

struct status_report *status_report_new(struct arena *arena);
/* These do nothing if report is NULL. */
void status_report_add(struct status_report *report, const struct status_field *field);
void status_report_add_number(struct status_report *report, const char *name, uint64_t number);
void status_report_add_member(struct status_report *report, const struct status_member *member);
/* Sets the problem of the field that was added last. */
void status_report_mark(struct status_report *report, enum status_problem problem);
/* Returns the first field of that name, or NULL. */
const struct status_field *status_report_find(const struct status_report *report, const char *name);

/* Each function appends one line to text, and its values to report. */
struct status_writer {
    struct buf *text;
    struct status_report *report; /* NULL: only text is wanted */
};

/* Control characters in value become '?'. */
void status_write_text(const struct status_writer *to, const char *name, const char *value);
void status_write_number(const struct status_writer *to, const char *name, uint64_t value);
/* A value that is absent; the text has word in its place. */
void status_write_none(const struct status_writer *to, const char *name, const char *word);
/* A value that is true or false; the text has words in its place. */
void status_write_flag(const struct status_writer *to, const char *name, bool value,
                       const char *words);
/* Three lines. leader_id 0: there is none. */
void status_write_ids(const struct status_writer *to, uint64_t cluster_id, uint64_t member_id,
                      uint64_t leader_id);
void status_write_quota(const struct status_writer *to, uint64_t used, uint64_t limit);
/* Four lines: term, index, applied and lag. The lag is the distance from applied to newest, the
 * last entry that any member is known to have. */
void status_write_log(const struct status_writer *to, uint64_t term, uint64_t index,
                      uint64_t applied, uint64_t newest);
/* A line of "member list". */
void status_write_member(const struct status_writer *to, const struct status_member *member);

#endif
