/* The main facts of a status, with names and units. */
#include <inttypes.h>

#include "cluster/command/summary/summary_internal.h"
#include "cluster/platform/clock.h"
#include "proto/base/limits.h"
#include "proto/base/readable.h"

/* Adds the text of a field under label, if the status has it. */
static void add_line(struct summary *summary, const char *label, enum status_key key)
{
    const struct status_field *field = status_report_find(summary->status, key);
    if (field && field->text[0])
        summary_add_fact(summary, label, "%s", field->text);
}

/* As add_line, but shows a time as an age after prefix. A value without one, such as "never", is
 * shown as it is. */
static void add_age(struct summary *summary, const char *label, enum status_key key,
                    const char *prefix)
{
    kv_time time = (kv_time)status_report_number(summary->status, key);
    int64_t age_s = clock_wall_ns(clock_system()) / NS_PER_S - time / NS_PER_S;
    if (time)
        summary_add_fact(summary, label, "%s%s ago", prefix, readable_duration(age_s).text);
    else
        add_line(summary, label, key);
}

static void add_revision(struct summary *summary)
{
    uint64_t revision = status_report_number(summary->status, STATUS_REVISION);
    uint64_t keys = status_report_number(summary->status, STATUS_KEYS);
    if (keys)
        summary_add_fact(summary, "Revision", "%" PRIu64 ", with %" PRIu64 " key%s", revision, keys,
                         keys == 1 ? "" : "s");
    else
        summary_add_fact(summary, "Revision", "%" PRIu64, revision);
}

/* ---- a member ---- */

static const char *remark_on(const struct status_member *member)
{
    if (!member->has_joined)
        return " (not joined)";
    if (member->is_missing)
        return " (unreachable)";
    return member->is_leader ? " (leader)" : "";
}

static void add_members(struct summary *summary, const char *label, bool are_voters)
{
    struct buf names = {0};
    for (const struct status_member *member = summary->members; member; member = member->next)
        if (member->is_voter == are_voters)
            buf_append_format(&names, "%s%s%s", names.size ? ", " : "",
                              summary_string(summary, member->name), remark_on(member));
    if (names.size)
        summary_add_fact(summary, label, "%s", summary_string(summary, buf_bytes(&names)));
    buf_release(&names);
}

static void add_space(struct summary *summary)
{
    uint64_t used = status_report_number(summary->status, STATUS_QUOTA_USED);
    uint64_t limit = status_report_number(summary->status, STATUS_QUOTA_LIMIT);
    uint64_t disk = status_report_number(summary->status, STATUS_DISK_TOTAL);
    uint64_t history = status_report_number(summary->status, STATUS_HISTORY_BYTES);
    uint64_t files = used > history ? used - history : 0;
    if (limit)
        summary_add_fact(summary, "Quota", "%s of %s used (%" PRIu64 " %%)%s%s%s",
                         readable_size(files).text, readable_size(limit).text, 100 * files / limit,
                         history ? ", beside " : "", history ? readable_size(history).text : "",
                         history ? " of history" : "");
    else
        summary_add_fact(summary, "Size", "%s", readable_size(used).text);
    if (disk)
        summary_add_fact(
            summary, "Disk", "%s of %s free",
            readable_size(status_report_number(summary->status, STATUS_DISK_FREE)).text,
            readable_size(disk).text);
}

static void add_member_facts(struct summary *summary)
{
    for (const struct status_member *member = summary->members; member; member = member->next)
        if (member->is_self)
            summary_add_fact(summary, "Member", "%s", summary_string(summary, member->name));
    add_line(summary, "Endpoint", STATUS_ENDPOINT);
    add_members(summary, "Voters", true);
    add_members(summary, "Learners", false);
    add_revision(summary);
    add_line(summary, "Writable", STATUS_WRITABLE);
    add_space(summary);
    add_age(summary, "History", STATUS_HISTORY, "since ");
    add_age(summary, "Backup", STATUS_LAST_BACKUP, "");
}

/* ---- a client ---- */

static void add_hooks(struct summary *summary)
{
    static const enum status_key hooks[] = {STATUS_RENDER, STATUS_CHECK, STATUS_ON_CHANGE,
                                            STATUS_PROBE};
    struct buf results = {0};
    for (size_t i = 0; i < ARRAY_COUNT(hooks); i++) {
        const char *result = status_report_text(summary->status, hooks[i]);
        if (result)
            buf_append_format(&results, "%s--%s %s", results.size ? ", " : "",
                              status_table[hooks[i]].name, result);
    }
    if (results.size)
        summary_add_fact(summary, "Hooks", "%s", summary_string(summary, buf_bytes(&results)));
    buf_release(&results);
}

static void add_synced_files(struct summary *summary)
{
    bool is_current = status_report_number(summary->status, STATUS_UP_TO_DATE);
    summary_add_fact(summary, "Files", "%" PRIu64 " in %s%s",
                     status_report_number(summary->status, STATUS_FILES),
                     status_report_text(summary->status, STATUS_DIRECTORY),
                     is_current ? ", up to date" : ", not known to be up to date");
}

static void add_client_facts(struct summary *summary)
{
    bool is_sync = status_report_find(summary->status, STATUS_DIRECTORY);
    const char *kind = is_sync ? "sync client" : "client mount";
    const char *name = status_report_text(summary->status, STATUS_NAME),
               *group = status_report_text(summary->status, STATUS_GROUP);
    if (name && group)
        summary_add_fact(summary, "Host", "%s, a %s in the group %s", name, kind, group);
    else
        summary_add_fact(summary, "Host", "a %s", kind);
    /* The name of this line depends on how the client reaches its source. */
    add_line(summary, "Source", STATUS_SOURCE);
    add_line(summary, "Source", STATUS_ENDPOINTS);
    add_line(summary, "Prefix", STATUS_PREFIX);
    if (status_report_find(summary->status, STATUS_AGE_S))
        summary_add_fact(
            summary, "Copy", "revision %" PRIu64 ", %s, known to be current %s ago",
            status_report_number(summary->status, STATUS_REVISION),
            readable_size(status_report_number(summary->status, STATUS_BYTES)).text,
            readable_duration((int64_t)status_report_number(summary->status, STATUS_AGE_S)).text);
    add_line(summary, "Fetching", STATUS_FETCHING);
    if (is_sync)
        add_synced_files(summary);
    add_line(summary, "Rollout", STATUS_ROLLOUT);
    add_hooks(summary);
}

void summary_find_facts(struct summary *summary)
{
    if (status_is_of_backup(summary->status)) {
        add_line(summary, "Backup", STATUS_FILE);
        add_revision(summary);
    } else if (status_is_of_client(summary->status)) {
        add_client_facts(summary);
    } else {
        add_member_facts(summary);
    }
    add_line(summary, "Data", STATUS_DATA);
    add_line(summary, "Version", STATUS_VERSION);
}
