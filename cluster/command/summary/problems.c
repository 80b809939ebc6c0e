/* The problems in a status, and their remedies, for a terminal and for the web page. */
#include <ctype.h>
#include <inttypes.h>

#include "cluster/command/summary/summary_internal.h"
#include "cluster/fleet/expiry_list.h"
#include "proto/base/limits.h"
#include "proto/base/readable.h"
#include "proto/status.h"

#define QUOTA_COMMAND "config set quota SIZE"
#define QUOTA_LOW_PARTS 5 /* less than a fifth is left */
#define DISK_LOW_BYTES (1024 * MIB)

/* Lines that are warnings. Those without advice name their remedy themselves, or need none. */
static const struct notice {
    const char *name, *title, *advice;
} notices[] = {
    {"advice", "", ""},
    {"warning", "", ""},
    {STATUS_SYNC_EXPOSED, "", ""},
    {STATUS_SYNC_LOCKOUT, "", ""},
    {STATUS_SYNC_COPIES, "", ""},
    {STATUS_SYNC_OUTSIDE, "", ""},
    {STATUS_JOIN_IGNORED, "", ""},
    {EXPIRY_LIST_FIELD, "", ""},
    {STATUS_CERTIFICATE, "", ""},
    {"locked out", "", ""},
    {"callers", "", ""},
    {"no address", "", ""},
    {"low on disk", "members with a nearly full disk: ", " Free space there."},
    {"damaged file", "this file is damaged: ", " Replace it from a backup, or delete it."},
    {"damaged members", "members with damaged data: ",
     " They repair themselves; \"concordfs verify\" waits for that."},
    {"damaged history", "", ""},
    {"slow disk", "slow disk: ", " Saves take longer."},
    {"slow link", "slow link: ", " Saves take longer."},
    {"slow reads", "slow reads: ", ""},
    {"older disk", "older disk: ", ""},
    {"waiting", "waiting: ", ""},
    {"refused", "refused: ", ""},
    {"transfer", "transfer: ", ""},
    {"backup", "backup: ", ""},
    {"starting", "starting: ", ""},
    {"scrub", "old history is not erased yet on ", ""},
    {"rewrites", "rewrites: ", ""},
    {"unfinished", "unfinished files: ", ""},
    {"edits saved in", "local edits were replaced, and are kept in ",
     " Make changes in the cluster instead."},
};

/* Adds title and the text of field as a sentence. */
static void add_sentence(struct summary *summary, enum summary_level level, const char *title,
                         const struct status_field *field, const char *advice)
{
    struct buf text = {0};
    buf_append_format(&text, "%s%s", title, summary_string(summary, field->text));
    if (!text.size || !strchr(".?", text.data[text.size - 1]))
        buf_append_u8(&text, '.');
    text.data[0] = (uint8_t)toupper(text.data[0]);
    summary_add_problem(summary, level, "%s%s", summary_string(summary, buf_bytes(&text)), advice);
    buf_release(&text);
}

/* ---- fields ---- */

static void advise_on_quota(struct summary *summary)
{
    /* The server behind an endpoint may be etcd, which has no such setting. */
    if (summary_line(summary, "endpoint"))
        summary_add_remedy(summary, "Raise the quota, or delete keys and then their history:",
                           "compact REVISION", NULL);
    else
        summary_add_remedy(summary, "Delete files, which can cost the history, or raise the quota:",
                           QUOTA_COMMAND, NULL);
}

/* Returns true if the port for etcd's clients admits nobody, or everybody. */
static bool needs_attention(struct bytes client_access)
{
    return bytes_starts_with(client_access, BYTES_LITERAL("closed:")) ||
           bytes_starts_with(client_access, BYTES_LITERAL("open:"));
}

/* Handles a field that has no problem code, by its name. */
static void add_uncoded(struct summary *summary, const struct status_field *field)
{
    const char *name = summary_string(summary, field->name);
    bool is_client = status_is_of_client(summary->text);
    if (field->type != STATUS_TEXT)
        return;
    /* The last error may only repeat the alarm. On a client it is just a warning, because a client
     * stays healthy while its copy is recent (health_check.h). */
    bool is_further_error = strcmp(name, "last error") == 0 &&
                            !bytes_equal(field->text, status_find(summary->text, "alarm"));
    if (strcmp(name, "alarm") == 0 || is_further_error) {
        bool is_tolerated = is_client && is_further_error;
        add_sentence(summary, is_tolerated ? SUMMARY_WARNING : SUMMARY_ERROR, "", field,
                     " The daemon's log has the details.");
    }
    if (strcmp(name, STATUS_LOST_LOCKS) == 0)
        add_sentence(summary, SUMMARY_ERROR, "locks have expired while they were held: ", field,
                     "");
    if (bytes_starts_with(field->name, BYTES_LITERAL("peer ")))
        summary_add_problem(summary, SUMMARY_WARNING, "Member %s: %s", name + strlen("peer "),
                            summary_string(summary, field->text));
    for (size_t i = 0; i < ARRAY_COUNT(notices); i++)
        if (strcmp(name, notices[i].name) == 0)
            add_sentence(summary, SUMMARY_WARNING, notices[i].title, field, notices[i].advice);
    if (strcmp(name, "client access") == 0 && needs_attention(field->text))
        add_sentence(summary, SUMMARY_WARNING, "client access is ", field, "");
    if (strcmp(name, "damaged members") == 0)
        summary_repeat_remedy(summary, "", "verify");
}

/* Shortened history is reported for weeks, but it is a problem only while space is still scarce. */
static void add_field(struct summary *summary, const struct status_field *field)
{
    switch (field->problem) {
    case STATUS_PROBLEM_DISK_FULL:
        add_sentence(summary, SUMMARY_ERROR, "saves are refused: ", field, "");
        summary_add_remedy(
            summary, "Free space on that disk, or delete older history:", "compact TIME", NULL);
        break;
    case STATUS_PROBLEM_QUOTA_FULL:
        summary_add_problem(summary, SUMMARY_ERROR, "The quota is full, so saves are refused.");
        advise_on_quota(summary);
        break;
    case STATUS_PROBLEM_CLIENT_ALARM:
        summary_add_problem(summary, SUMMARY_ERROR,
                            "A client has raised an alarm, so saves are refused.");
        summary_add_remedy(summary, "When its cause is gone:", "alarm disarm", NULL);
        break;
    case STATUS_PROBLEM_NO_SPACE:
        summary_add_problem(summary, SUMMARY_ERROR,
                            "The quota or a disk is full, so saves are refused.");
        summary_add_remedy(
            summary, "Delete data, or raise the quota. If the alarm stays:", "alarm disarm", NULL);
        break;
    case STATUS_PROBLEM_STORE_DAMAGED:
        add_sentence(summary, SUMMARY_ERROR, "", field,
                     " Run \"concordfs verify\" on a member to check and repair all of them.");
        summary_repeat_remedy(summary, "", "verify");
        break;
    case STATUS_PROBLEM_HISTORY_QUOTA:
        if (summary_number(summary, "quota_used") <= summary_number(summary, "quota_limit") / 2)
            break;
        summary_add_problem(summary, SUMMARY_WARNING,
                            "History is deleted early, because of the quota.");
        advise_on_quota(summary);
        break;
    case STATUS_PROBLEM_HISTORY_DISK:
        if (summary_number(summary, "disk_free") < DISK_LOW_BYTES)
            summary_add_problem(summary, SUMMARY_WARNING,
                                "History was deleted early, because a disk was nearly full. Free "
                                "space on the members' disks.");
        break;
    case STATUS_PROBLEM_KEEPER_LOST:
        summary_add_problem(summary, SUMMARY_WARNING,
                            "The process that restarts the daemon after a crash has ended. Run "
                            "\"concordfs upgrade\" on the mount to start another one.");
        break;
    case STATUS_PROBLEM_NONE:
    case STATUS_PROBLEM_COUNT:
        add_uncoded(summary, field);
    }
}

/* ---- members ---- */

static void check_quorum(struct summary *summary)
{
    if (!summary_line(summary, "quorum") || summary_number(summary, "quorum"))
        return;
    summary_add_problem(summary, SUMMARY_ERROR,
                        "There is no quorum, so nothing can be saved here. %s",
                        summary_line(summary, "no address")
                            ? "First correct the address of this member."
                            : "Start the other members, and check the network. Only if most voters "
                              "are lost for good, see \"concordfs recover --help\".");
    if (!summary_line(summary, "no address"))
        summary_repeat_remedy(summary, "In that case, stop this member and run:", "recover");
}

static void add_missing(struct summary *summary, const struct status_member *member)
{
    const char *name = summary_string(summary, member->name);
    if (!member->has_joined)
        summary_add_problem(summary, SUMMARY_WARNING,
                            "Member %s has not joined yet. Start it with its invitation.", name);
    else
        summary_add_problem(
            summary, SUMMARY_WARNING,
            "Member %s has not responded %s%s. Check that it runs, and that %s can be reached.",
            name, member->was_heard ? "for " : "yet",
            member->was_heard ? readable_duration((int64_t)(member->heard_ms / 1000)).text : "",
            summary_string(summary, member->address));
    if (summary_number(summary, "quorum"))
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
    if (voters != 2 || !follower || !summary_number(summary, "quorum"))
        return;
    summary_add_problem(summary, SUMMARY_WARNING,
                        "With two voters, nothing can be saved while either one is down.");
    if (!summary_line(summary, "endpoint")) /* etcd's API cannot demote */
        summary_add_remedy(summary,
                           "Add a third member, or make one of the two a learner:", "member demote",
                           summary_string(summary, follower->name));
}

/* ---- numbers ---- */

/* Warns if little of the quota is left. History is deleted to make space for new files, so it
 * counts as used only if the server does not report quota_available. */
static void check_quota(struct summary *summary)
{
    const struct status_field *available = status_report_find(summary->status, "quota_available");
    uint64_t limit = summary_number(summary, "quota_limit"),
             used = summary_number(summary, "quota_used");
    uint64_t unused = limit > used ? limit - used : 0,
             left = available ? available->number : unused;
    for (const struct status_field *field = summary->status->fields; field; field = field->next)
        if (field->problem == STATUS_PROBLEM_QUOTA_FULL)
            return;
    if (left >= limit / QUOTA_LOW_PARTS)
        return;
    summary_add_problem(summary, SUMMARY_WARNING, "Only %s of the quota is left.",
                        readable_size(left).text);
    advise_on_quota(summary);
}

static void check_conflicts(struct summary *summary)
{
    uint64_t count = summary_number(summary, "conflicts");
    if (!count)
        return;
    summary_add_problem(summary, SUMMARY_WARNING,
                        "%" PRIu64 " file%s could not be saved on this mount.", count,
                        count == 1 ? "" : "s");
    summary_add_remedy(summary, "List the kept content, and then restore or drop it:", "conflicts",
                       NULL);
}

static void check_clock(struct summary *summary)
{
    uint64_t behind_s = summary_number(summary, "clock_behind_s");
    if (behind_s)
        summary_add_problem(summary, SUMMARY_WARNING,
                            "The clock of this host is %s behind, or a leader's clock was ahead. "
                            "If \"date\" is right here and on the leader, this warning ends by "
                            "itself. Otherwise run \"timedatectl set-ntp true\" there.",
                            readable_duration((int64_t)behind_s).text);
}

static void check_connection(struct summary *summary)
{
    if (status_is_of_client(summary->text) && !summary_number(summary, "connected"))
        summary_add_problem(summary, SUMMARY_WARNING,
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
