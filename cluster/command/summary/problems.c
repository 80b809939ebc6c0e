/* The problems in a status, and their remedies, for a terminal and for the web page. */
#include <ctype.h>
#include <inttypes.h>

#include "cluster/command/summary/summary_internal.h"
#include "proto/base/limits.h"
#include "proto/base/readable.h"
#include "proto/quota_room.h"

#define QUOTA_COMMAND "config set quota SIZE"
#define QUOTA_LOW_PARTS 5 /* less than a fifth is left */
#define DISK_LOW_BYTES (1024 * MIB)

/* Adds title and text as a sentence, and then advice. Those two may be NULL. */
static void add_sentence(struct summary *summary, enum severity level, const char *title,
                         const char *text, const char *advice)
{
    struct buf sentence = {0};
    buf_append_format(&sentence, "%s%s", title ? title : "", text);
    if (!sentence.size || !strchr(".?", sentence.data[sentence.size - 1]))
        buf_append_u8(&sentence, '.');
    sentence.data[0] = (uint8_t)toupper(sentence.data[0]);
    if (advice)
        buf_append_format(&sentence, " %s", advice);
    summary_add_problem(summary, level, "%s", summary_string(summary, buf_bytes(&sentence)));
    buf_release(&sentence);
}

/* ---- fields ---- */

static void advise_on_quota(struct summary *summary)
{
    /* The server behind an endpoint may be etcd, which has no such setting. */
    if (status_report_text(summary->status, STATUS_ENDPOINT))
        summary_add_remedy(summary, "Raise the quota, or delete keys and then their history:",
                           "compact REVISION", NULL);
    else
        summary_add_remedy(summary, "Delete files or pins, or raise the quota:", QUOTA_COMMAND,
                           NULL);
}

/* Handles a field as its row in the table says. */
static void add_by_row(struct summary *summary, const struct status_field *field)
{
    const struct status_row *row = &status_table[field->key];
    enum severity level = status_report_severity(summary->status, field->key);
    bool repeats_alarm = field->key == STATUS_LAST_ERROR &&
                         status_report_has_text(summary->status, STATUS_ALARM, field->text);
    if (field->type != STATUS_TEXT || level == SEVERITY_INFO || repeats_alarm)
        return;
    if (field->key == STATUS_PEER)
        summary_add_problem(summary, level, "Member %s: %s", field->name + strlen(row->name),
                            field->text);
    else
        add_sentence(summary, level, row->title, field->text, row->advice);
    if (field->key == STATUS_DAMAGED_MEMBERS)
        summary_repeat_remedy(summary, "", "verify");
}

/* Shortened history is reported for weeks, but it is a problem only while space is still scarce. */
static void add_field(struct summary *summary, const struct status_field *field)
{
    switch (field->problem) {
    case STATUS_PROBLEM_DISK_FULL:
        add_sentence(summary, SEVERITY_ERROR, "saves are refused: ", field->text, NULL);
        summary_add_remedy(
            summary, "Free space on that disk, or delete older history:", "compact TIME", NULL);
        break;
    case STATUS_PROBLEM_QUOTA_FULL:
        summary_add_problem(summary, SEVERITY_ERROR,
                            "The quota is full, so saves are refused if they add data. A mistaken "
                            "copy can be removed, and then erased with \"concordfs erase\".");
        advise_on_quota(summary);
        break;
    case STATUS_PROBLEM_CLIENT_ALARM:
        summary_add_problem(summary, SEVERITY_ERROR,
                            "A client has raised an alarm, so saves are refused.");
        summary_add_remedy(summary, "When its cause is gone:", "alarm disarm", NULL);
        break;
    case STATUS_PROBLEM_NO_SPACE:
        summary_add_problem(summary, SEVERITY_ERROR,
                            "The quota or a disk is full, so saves are refused.");
        summary_add_remedy(
            summary, "Delete data, or raise the quota. If the alarm stays:", "alarm disarm", NULL);
        break;
    case STATUS_PROBLEM_STORE_DAMAGED:
        add_sentence(summary, SEVERITY_ERROR, NULL, field->text,
                     "Run \"concordfs verify\" on a member to check and repair all of them.");
        summary_repeat_remedy(summary, "", "verify");
        break;
    case STATUS_PROBLEM_HISTORY_QUOTA:
        if (2 * status_report_number(summary->status, STATUS_QUOTA_USED) <=
            quota_ceiling(status_report_number(summary->status, STATUS_QUOTA_LIMIT),
                          (unsigned)status_report_number(summary->status, STATUS_LEVEL)))
            break;
        summary_add_problem(summary, SEVERITY_WARNING,
                            "History is deleted early, because of the quota.");
        advise_on_quota(summary);
        break;
    case STATUS_PROBLEM_HISTORY_DISK:
        if (status_report_number(summary->status, STATUS_DISK_FREE) < DISK_LOW_BYTES)
            summary_add_problem(summary, SEVERITY_WARNING,
                                "History was deleted early, because a disk was nearly full. Free "
                                "space on the members' disks.");
        break;
    case STATUS_PROBLEM_KEEPER_LOST:
        summary_add_problem(summary, SEVERITY_WARNING,
                            "The process that restarts the daemon after a crash has ended. Run "
                            "\"concordfs upgrade\" on the mount to start another one.");
        break;
    case STATUS_PROBLEM_CLIENT_PORT:
        add_sentence(summary, SEVERITY_WARNING, "client access is ", field->text, NULL);
        break;
    case STATUS_PROBLEM_SCRUB_STALLED:
    case STATUS_PROBLEM_NONE:
    case STATUS_PROBLEM_COUNT:
        add_by_row(summary, field);
    }
}

/* ---- members ---- */

static void check_quorum(struct summary *summary)
{
    if (!status_report_text(summary->status, STATUS_QUORUM) ||
        status_report_number(summary->status, STATUS_QUORUM))
        return;
    summary_add_problem(summary, SEVERITY_ERROR,
                        "There is no quorum, so nothing can be saved here. %s",
                        status_report_text(summary->status, STATUS_NO_ADDRESS)
                            ? "First correct the address of this member."
                            : "Start the other members, and check the network. Only if most voters "
                              "are lost for good, see \"concordfs recover --help\".");
    if (!status_report_text(summary->status, STATUS_NO_ADDRESS))
        summary_repeat_remedy(summary, "In that case, stop this member and run:", "recover");
}

static void add_missing(struct summary *summary, const struct status_member *member)
{
    const char *name = summary_string(summary, member->name);
    if (!member->has_joined)
        summary_add_problem(summary, SEVERITY_WARNING,
                            "Member %s has not joined yet. Start it with its invitation.", name);
    else
        summary_add_problem(
            summary, SEVERITY_WARNING,
            "Member %s has not responded %s%s. Check that it runs, and that %s can be reached.",
            name, member->was_heard ? "for " : "yet",
            member->was_heard ? readable_duration((int64_t)(member->heard_ms / 1000)).text : "",
            summary_string(summary, member->address));
    if (status_report_number(summary->status, STATUS_QUORUM))
        summary_add_remedy(summary, "If it is gone for good:", "member remove", name);
}

static void check_members(struct summary *summary)
{
    const struct status_member *follower = NULL;
    size_t voters = 0;
    for (const struct status_member *member = summary->members; member; member = member->next) {
        if (member->is_missing || !member->has_joined)
            add_missing(summary, member);
        voters += member->is_voter;
        if (member->is_voter && !member->is_leader)
            follower = member;
    }
    if (voters != 2 || !follower || !status_report_number(summary->status, STATUS_QUORUM))
        return;
    summary_add_problem(summary, SEVERITY_WARNING,
                        "With two voters, nothing can be saved while either one is down.");
    if (!status_report_text(summary->status, STATUS_ENDPOINT)) /* etcd's API cannot demote */
        summary_add_remedy(summary,
                           "Add a third member, or make one of the two a learner:", "member demote",
                           summary_string(summary, follower->name));
}

/* ---- numbers ---- */

/* Warns if little of the quota is left. */
static void check_quota(struct summary *summary)
{
    uint64_t limit = status_report_number(summary->status, STATUS_QUOTA_LIMIT);
    uint64_t files = quota_left(status_report_number(summary->status, STATUS_QUOTA_USED),
                                status_report_number(summary->status, STATUS_HISTORY_BYTES));
    uint64_t left = quota_left(limit, files);
    if (left >= limit / QUOTA_LOW_PARTS ||
        status_report_has_problem(summary->status, STATUS_PROBLEM_QUOTA_FULL))
        return;
    summary_add_problem(summary, SEVERITY_WARNING, "Only %s of the quota is left.",
                        readable_size(left).text);
    advise_on_quota(summary);
}

static void check_conflicts(struct summary *summary)
{
    uint64_t count = status_report_number(summary->status, STATUS_CONFLICTS);
    if (!count)
        return;
    summary_add_problem(summary, SEVERITY_WARNING,
                        "%" PRIu64 " file%s could not be saved on this mount.", count,
                        count == 1 ? "" : "s");
    summary_add_remedy(summary, "List the kept content, and then restore or drop it:", "conflicts",
                       NULL);
}

static void check_clock(struct summary *summary)
{
    uint64_t behind_s = status_report_number(summary->status, STATUS_CLOCK_BEHIND_S);
    if (behind_s)
        summary_add_problem(summary, SEVERITY_WARNING,
                            "The clock of this host is %s behind, or a leader's clock was ahead. "
                            "If \"date\" is right here and on the leader, this warning ends by "
                            "itself. Otherwise run \"timedatectl set-ntp true\" there.",
                            readable_duration((int64_t)behind_s).text);
}

static void check_connection(struct summary *summary)
{
    if (status_is_of_client(summary->status) &&
        !status_report_number(summary->status, STATUS_CONNECTED))
        summary_add_problem(summary, SEVERITY_WARNING,
                            "This host is not connected, so it gets no changes. Check that the "
                            "members run and can be reached.");
}

void summary_find_problems(struct summary *summary)
{
    check_quorum(summary);
    check_connection(summary);
    check_members(summary);
    for (const struct status_field *field = summary->status->fields; field; field = field->next)
        add_field(summary, field);
    check_quota(summary);
    check_conflicts(summary);
    check_clock(summary);
}
