/* The main facts of a status, with names and units. */
#include <inttypes.h>

#include "cluster/command/summary/summary_internal.h"
#include "cluster/platform/clock.h"
#include "proto/base/limits.h"
#include "proto/base/readable.h"
#include "proto/status.h"
#include "proto/when.h"

/* Adds the value of the status line name under label, if the status has that line. */
static void add_line(struct summary *summary, const char *label, const char *name)
{
    const char *value = summary_line(summary, name);
    if (value)
        summary_add_fact(summary, label, "%s", value);
}

/* As add_line, but shows a time as an age. The time follows prefix, and ends at a comma. A value
 * without one, such as "never", is shown as it is. */
static void add_age(struct summary *summary, const char *label, const char *name,
                    const char *prefix)
{
    const char *value = summary_line(summary, name);
    struct when when = {0};
    if (value && strncmp(value, prefix, strlen(prefix)) == 0)
        when = when_parse_name(bytes_skip(bytes_of(value, strcspn(value, ",")), strlen(prefix)));
    int64_t age_s = clock_wall_ns(clock_system()) / NS_PER_S - when.time / NS_PER_S;
    if (when.kind == WHEN_TIME)
        summary_add_fact(summary, label, "%s%s ago", prefix, readable_duration(age_s).text);
    else
        add_line(summary, label, name);
}

static void add_revision(struct summary *summary)
{
    uint64_t keys = summary_number(summary, "keys");
    if (keys)
        summary_add_fact(summary, "Revision", "%" PRIu64 ", with %" PRIu64 " key%s",
                         summary_number(summary, "revision"), keys, keys == 1 ? "" : "s");
    else
        add_line(summary, "Revision", "revision");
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
    uint64_t used = summary_number(summary, "quota_used");
    uint64_t limit = summary_number(summary, "quota_limit");
    uint64_t disk = summary_number(summary, "disk_total");
    if (limit)
        summary_add_fact(summary, "Quota", "%s of %s used (%" PRIu64 " %%)",
                         readable_size(used).text, readable_size(limit).text, 100 * used / limit);
    else
        summary_add_fact(summary, "Size", "%s", readable_size(used).text);
    if (disk)
        summary_add_fact(summary, "Disk", "%s of %s free",
                         readable_size(summary_number(summary, "disk_free")).text,
                         readable_size(disk).text);
}

static void add_member_facts(struct summary *summary)
{
    for (const struct status_member *member = summary->members; member; member = member->next)
        if (member->is_self)
            summary_add_fact(summary, "Member", "%s", summary_string(summary, member->name));
    add_line(summary, "Endpoint", "endpoint");
    add_members(summary, "Voters", true);
    add_members(summary, "Learners", false);
    add_revision(summary);
    add_line(summary, "Writable", "writable");
    add_space(summary);
    add_age(summary, "History", "history", "since ");
    add_age(summary, "Backup", "last backup", "");
}

/* ---- a client ---- */

static void add_hooks(struct summary *summary)
{
    static const char *const hooks[] = {"render", "check", "on-change", "probe"};
    struct buf results = {0};
    for (size_t i = 0; i < ARRAY_COUNT(hooks); i++) {
        const char *result = summary_line(summary, hooks[i]);
        if (result)
            buf_append_format(&results, "%s--%s %s", results.size ? ", " : "", hooks[i], result);
    }
    if (results.size)
        summary_add_fact(summary, "Hooks", "%s", summary_string(summary, buf_bytes(&results)));
    buf_release(&results);
}

static void add_synced_files(struct summary *summary)
{
    const struct status_field *is_current = status_report_find(summary->status, STATUS_UP_TO_DATE);
    const char *state = "";
    if (is_current)
        state = is_current->number ? ", up to date" : ", not known to be up to date";
    summary_add_fact(summary, "Files", "%" PRIu64 " in %s%s", summary_number(summary, "files"),
                     summary_line(summary, STATUS_SYNCED), state);
}

static void add_client_facts(struct summary *summary)
{
    bool is_sync = status_is_of_sync_client(summary->text);
    const char *kind = is_sync ? "sync client" : "client mount";
    const char *name = summary_line(summary, "name"), *group = summary_line(summary, "group");
    if (name && group)
        summary_add_fact(summary, "Host", "%s, a %s in the group %s", name, kind, group);
    else
        summary_add_fact(summary, "Host", "a %s", kind);
    /* The name of this line depends on how the client reaches its source. */
    add_line(summary, "Source", "source");
    add_line(summary, "Source", "endpoints");
    add_line(summary, "Prefix", "prefix");
    if (summary_line(summary, "age"))
        summary_add_fact(summary, "Copy", "revision %" PRIu64 ", %s, known to be current %s ago",
                         summary_number(summary, "revision"),
                         readable_size(summary_number(summary, "bytes")).text,
                         readable_duration((int64_t)summary_number(summary, "age_s")).text);
    add_line(summary, "Fetching", "fetching");
    if (is_sync)
        add_synced_files(summary);
    add_line(summary, "Rollout", "rollout");
    add_hooks(summary);
}

void summary_find_facts(struct summary *summary)
{
    if (status_is_of_backup(summary->text)) {
        add_line(summary, "Backup", "file");
        add_revision(summary);
    } else if (status_is_of_client(summary->text)) {
        add_client_facts(summary);
    } else {
        add_member_facts(summary);
    }
    add_line(summary, "Data", "data");
    add_line(summary, "Version", "version");
}
