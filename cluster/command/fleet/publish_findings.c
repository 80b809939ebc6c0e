#include "cluster/command/fleet/publish_findings.h"

#include <stdio.h>

#include "cluster/command/fleet/publish_modes.h"
#include "cluster/command/history/undo_notices.h"
#include "proto/base/check.h"

/* Of a kind that has a summary, only so many warnings are printed, followed by their total. */
#define NAMED_MAX 20

/* ---- finding ---- */

static void add(struct publish_plan *plan, enum publish_finding_kind kind, struct bytes key,
                mode_t mode, mode_t other_mode)
{
    CHECK(plan->finding_count < plan->source->count + 2 * plan->current.count);
    plan->findings[plan->finding_count++] =
        (struct publish_finding){kind, key, mode & 0777, other_mode & 0777};
}

/* Returns true if only the owner can read entry, but mode lets others. The top of the source is
 * often a private temporary folder, and does not count. */
static bool opens_source(const struct source_entry *entry, mode_t mode)
{
    return entry->path[0] && !(entry->status.st_mode & (S_IRGRP | S_IROTH)) &&
           publish_modes_is_more_readable(mode, entry->status.st_mode,
                                          S_ISDIR(entry->status.st_mode));
}

static void judge_stated_mode(struct publish_plan *plan, const struct source_entry *entry,
                              const struct history_difference *difference, bool has_pattern)
{
    const struct history_state *before = &difference->before;
    mode_t mode = difference->after.meta.mode;
    bool is_kept = before->exists && before->meta.type == difference->after.meta.type;
    mode_t old = is_kept ? publish_plan_narrowest_mode(plan, difference->key, &before->meta) : mode;
    bool is_opened = publish_modes_is_more_readable(mode, old, difference->is_directory);
    if (!has_pattern && (is_opened || opens_source(entry, mode)))
        add(plan, PUBLISH_OPENED_WITHOUT_PATTERN, difference->key, mode, old);
    else if (is_opened)
        add(plan, PUBLISH_OPENED, difference->key, mode, old);
}

static void judge_other_mode(struct publish_plan *plan, const struct source_entry *entry,
                             const struct history_difference *difference)
{
    const struct meta *meta = &difference->after.meta;
    struct bytes key = difference->key;
    mode_t source_mode = entry->status.st_mode;
    bool is_closed = entry->path[0] && source_tree_is_closed(plan->source, entry, S_IROTH);
    /* A mode that is not stored costs a system call, and matters only for a closed source. */
    mode_t mode =
        is_closed ? publish_plan_mode(plan, key, meta, publish_modes_default(meta)) : meta->mode;
    if (is_closed && !difference->is_directory && (mode & S_IROTH) &&
        !publish_plan_is_in_closed_folder(plan, key))
        add(plan, PUBLISH_EXPOSED, key, mode, source_mode);
    else if (!entry->path[0] && !difference->before.exists && publish_modes_admits_only_owner(meta))
        add(plan, PUBLISH_NEW_TOP_IS_PRIVATE, key, mode, source_mode);
    else if (plan->preserves)
        return;
    else if (publish_modes_is_writable_by_all(meta))
        add(plan, PUBLISH_WRITABLE_BY_ALL, key, mode, source_mode);
    else if (opens_source(entry, mode))
        add(plan, PUBLISH_MORE_READABLE, key, mode, source_mode);
    else if (publish_modes_is_writable_without_team(meta) && !(source_mode & S_IWGRP))
        add(plan, PUBLISH_WRITABLE_BY_GROUP, key, mode, source_mode);
}

void publish_findings_add_for_entry(struct publish_plan *plan, const struct source_entry *entry,
                                    const struct history_difference *difference)
{
    const struct chmod_rule *rule = chmod_rules_find(&plan->stated, entry);
    if (difference->before.has_lease)
        return; /* it stays as it is, whatever the options */
    if (rule)
        judge_stated_mode(plan, entry, difference, rule->pattern != NULL);
    else if (!S_ISLNK(entry->status.st_mode))
        judge_other_mode(plan, entry, difference);
    else if (source_tree_link_leads_out(plan->source, entry))
        add(plan, PUBLISH_LINK_LEADS_OUT, difference->key, 0, 0);
}

void publish_findings_add_for_excluded(struct publish_plan *plan,
                                       const struct history_difference *found,
                                       bool differs_from_skipped)
{
    if (differs_from_skipped)
        add(plan, PUBLISH_SKIPPED_DIFFERS, found->key, 0, 0);
    if (!plan->preserves && publish_modes_is_writable_by_all(&found->after.meta))
        add(plan, PUBLISH_EXCLUDED_WRITABLE_BY_ALL, found->key, found->after.meta.mode, 0);
}

/* ---- printing ---- */

static void warn_of_hard_links(const struct invocation *invocation,
                               const struct change_list *changes)
{
    for (size_t i = 0; i < changes->count; i++) {
        const struct history_difference *difference = &changes->items[i].difference;
        if (!difference->is_directory && difference->before.meta.links > 1)
            invocation_warn(invocation, difference->key,
                            "is separated from its other hard links; a rollback or restore joins "
                            "only those within the folder again");
    }
}

static void describe(const struct publish_finding *finding, struct buf *ret)
{
    unsigned mode = finding->mode, other_mode = finding->other_mode;
    switch (finding->kind) {
    case PUBLISH_OPENED:
        buf_append_format(ret, "is opened by --chmod, from the mode %04o to %04o", other_mode,
                          mode);
        break;
    case PUBLISH_SKIPPED_DIFFERS:
        buf_append_format(ret, "stays as it is, because git ignores it, although its source is "
                               "different or unreadable; --ignored PATTERN sends it");
        break;
    case PUBLISH_LINK_LEADS_OUT:
        buf_append_format(ret, "is a link that leads out of the folder, so hosts may lack its "
                               "target; -L publishes the target");
        break;
    case PUBLISH_NEW_TOP_IS_PRIVATE:
        buf_append_format(ret,
                          "is created with the mode %04o, so only its owner can enter it; if other "
                          "users need its files, run \"chmod 755\" on it in a member's mount",
                          mode);
        break;
    case PUBLISH_MORE_READABLE:
        buf_append_format(ret,
                          "keeps the mode %04o, which is more readable than its source (%04o); "
                          "state its mode with --chmod PATTERN=MODE",
                          mode, other_mode);
        break;
    default:
        buf_append_format(ret, "keeps the mode %04o, so it is writable by %s; %s", mode,
                          finding->kind == PUBLISH_WRITABLE_BY_GROUP ? "its group" : "all users",
                          finding->kind == PUBLISH_EXCLUDED_WRITABLE_BY_ALL
                              ? "SOURCE does not have it, so use chmod in a member's mount"
                              : "--modes takes that away");
    }
}

static void print_finding(const struct invocation *invocation,
                          const struct publish_finding *finding)
{
    struct buf text = {0};
    CHECK(finding->kind != PUBLISH_EXPOSED && finding->kind != PUBLISH_OPENED_WITHOUT_PATTERN);
    describe(finding, &text);
    buf_append_u8(&text, '\0');
    invocation_warn(invocation, finding->key, (const char *)text.data);
    buf_release(&text);
}

void publish_findings_print(const struct invocation *invocation, const struct publish_plan *plan)
{
    /* The other kinds have no summary, so each file is named: any of them may be a secret, or may
     * have been tampered with. */
    static const char *const summaries[PUBLISH_FINDING_KIND_COUNT] = {
        [PUBLISH_LINK_LEADS_OUT] = "links that lead out of the folder",
        [PUBLISH_MORE_READABLE] = "files that stay more readable than their source",
        [PUBLISH_WRITABLE_BY_GROUP] = "files that stay writable by their group"};
    size_t counts[PUBLISH_FINDING_KIND_COUNT] = {0};
    notice_obstacles(invocation, &plan->leased); /* keys that stay because they have a lease */
    warn_of_hard_links(invocation, &plan->changes);
    for (size_t i = 0; i < plan->finding_count; i++) {
        enum publish_finding_kind kind = plan->findings[i].kind;
        if (!summaries[kind] || ++counts[kind] <= NAMED_MAX)
            print_finding(invocation, &plan->findings[i]);
    }
    for (size_t kind = 0; kind < PUBLISH_FINDING_KIND_COUNT; kind++)
        if (counts[kind] > NAMED_MAX)
            fprintf(stderr, "concordfs publish: there are %zu %s; only the first %d are named\n",
                    counts[kind], summaries[kind], NAMED_MAX);
}
