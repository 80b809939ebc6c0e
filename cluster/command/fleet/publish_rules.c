#include "cluster/command/fleet/publish_rules.h"

#include <stdio.h>

#include "cluster/command/terminal.h"
#include "cluster/fleet/publish_guard.h"
#include "proto/sync_rules.h"

#define NAMED_MAX 10 /* hosts in one line */
#define FIRST_WITH_SYNC "0.5"
#define FIRST_WITH_RULES "0.8"

/* Returns true if path, which may be a key, names rules. *ret_folder is what precedes the name. */
static bool is_rules_path(struct bytes path, struct bytes *ret_folder)
{
    const uint8_t *slash = path.size ? memrchr(path.data, '/', path.size) : NULL;
    *ret_folder = bytes_of(path.data, slash ? (size_t)(slash - path.data) + 1 : 0);
    return bytes_equal(bytes_skip(path, ret_folder->size), BYTES_LITERAL(SYNC_RULES_NAME));
}

/* ---- the text ---- */

static enum err_code validate_file(const struct source_tree *source,
                                   const struct source_entry *entry, struct err *err)
{
    struct sync_rules rules = {0};
    struct buf text = {0};
    if (!S_ISREG(entry->status.st_mode))
        return err_set(err, ERR_INVALID, SYNC_RULES_NAME " must be a regular file%s",
                       S_ISLNK(entry->status.st_mode) ? "; -L publishes the target of a link" : "");
    enum err_code code = sync_rules_check_size((uint64_t)entry->status.st_size, err);
    if (!code)
        code = source_tree_read(source, entry, 0, (size_t)entry->status.st_size, &text, err);
    if (!code)
        code = sync_rules_parse(buf_bytes(&text), &rules, err);
    sync_rules_release(&rules);
    buf_release(&text);
    return code;
}

enum err_code publish_rules_validate(const struct source_tree *source, struct err *err)
{
    bool is_valid = true;
    for (size_t i = 0; i < source->count; i++) {
        struct bytes folder;
        if (!is_rules_path(bytes_of_text(source->entries[i].path), &folder))
            continue;
        enum err_code code = validate_file(source, &source->entries[i], err);
        if (code == ERR_INVALID)
            terminal_print_line(stderr, "concordfs publish: %.*s%s", (int)folder.size,
                                (const char *)folder.data, err->text);
        else if (code)
            return code;
        is_valid = is_valid && !code;
    }
    return is_valid ? ERR_OK
                    : err_set(err, ERR_INVALID,
                              "nothing was changed, because sync clients would reject these rules");
}

/* ---- the hosts ---- */

static bool is_before(const struct host_report *report, const char *release)
{
    return strverscmp(report->version, release) < 0;
}

/* For a host whose record has no role. Only sync clients report output_changed, once they have
 * files. Members up to 0.4 drop that field, and takes_tests with it. */
static enum fleet_kind infer_kind(const struct survey_host *host)
{
    const struct host_report *report = host->presence.entry ? &host->presence.entry->report : NULL;
    if (host->presence.is_one_shot || (report && report->output_changed))
        return FLEET_KIND_SYNC;
    if (report && (is_before(report, FIRST_WITH_SYNC) || (report->revision && report->takes_tests)))
        return FLEET_KIND_MOUNT;
    return FLEET_KIND_UNKNOWN;
}

enum rules_obstacle publish_rules_obstacle(const struct survey_host *host, struct bytes folder)
{
    const struct report_entry *entry = host->presence.entry;
    bool is_older = entry && is_before(&entry->report, FIRST_WITH_RULES);
    /* After a downgrade, the record can still describe the newer program. */
    bool has_role = host->record.role.kind && !is_older;
    enum fleet_kind kind = has_role ? host->record.role.kind : infer_kind(host);
    struct bytes source = has_role ? fleet_host_source(&host->record) : host->record.prefix;
    if (host->member_id || kind == FLEET_KIND_MOUNT || !rollout_overlaps(folder, source))
        return RULES_OBSTACLE_NONE;
    if (kind == FLEET_KIND_UNKNOWN)
        return RULES_OBSTACLE_UNKNOWN;
    if (is_older)
        return RULES_OBSTACLE_OLDER;
    if (source.size != folder.size)
        return source.size < folder.size ? RULES_OBSTACLE_ABOVE : RULES_OBSTACLE_BELOW;
    return has_role || entry ? RULES_OBSTACLE_NONE : RULES_OBSTACLE_UNKNOWN;
}

/* Appends "web1, web2 and 3 more", and returns the number of hosts. */
static size_t list_hosts(const struct survey *survey, struct bytes folder,
                         enum rules_obstacle obstacle, struct buf *ret)
{
    size_t count = 0, named = 0;
    for (size_t i = 0; i < survey->host_count; i++) {
        const struct survey_host *host = &survey->hosts[i];
        if (publish_rules_obstacle(host, folder) != obstacle)
            continue;
        count++;
        if (named < NAMED_MAX && !publish_guard_has_hidden(&host->record))
            buf_append_format(ret, "%s%s", named++ ? ", " : "", host->record.name);
    }
    if (named == 0)
        buf_append_format(ret, "%zu that this credential may not see", count);
    else if (named < count)
        buf_append_format(ret, " and %zu more", count - named);
    return count;
}

/* Prints the hosts that would not follow the rules at key, and returns true if there are any. */
static bool print_obstacles(const struct invocation *invocation, const struct survey *survey,
                            struct bytes key, struct bytes folder)
{
    static const char *const texts[RULES_OBSTACLE_NONE] = {
        [RULES_OBSTACLE_OLDER] = "needs an upgrade of the sync clients that are older than 0.8",
        [RULES_OBSTACLE_ABOVE] = "would not be followed by the sync clients of a folder above it",
        [RULES_OBSTACLE_BELOW] = "would not be followed by the sync clients of a folder below it",
        [RULES_OBSTACLE_UNKNOWN] =
            "needs a report from the hosts that may be older sync clients (start "
            "them, or use \"concordfs host forget\")"};
    struct buf line = {0};
    bool has_any = false;
    for (enum rules_obstacle obstacle = 0; obstacle < RULES_OBSTACLE_NONE; obstacle++) {
        buf_clear(&line);
        buf_append_format(&line, "%s: ", texts[obstacle]);
        if (!list_hosts(survey, folder, obstacle, &line))
            continue;
        buf_append_u8(&line, '\0');
        invocation_warn(invocation, key, (const char *)line.data);
        has_any = true;
    }
    buf_release(&line);
    return has_any;
}

static enum err_code find_hosts(const struct publish_plan *plan, struct survey **ret,
                                struct err *err)
{
    struct survey_options options = {.folder = &plan->location->scope, .change_limit = 1};
    enum err_code code = survey_open(ret, plan->client, &options, err);
    if (code == ERR_DENIED && !plan->client->publisher)
        return err_set(err, ERR_INVALID,
                       "nothing was changed: only root and the member's user can check that all "
                       "hosts would follow " SYNC_RULES_NAME "; --force-rules publishes anyway");
    if (!code)
        code = survey_complete(*ret, err);
    if (!code)
        survey_sort(*ret);
    return code;
}

static bool writes_content(const struct history_difference *change)
{
    return !change->is_directory && change->after.exists &&
           (change->aspects & (HISTORY_EXISTENCE | HISTORY_TYPE | HISTORY_CONTENT));
}

enum err_code publish_rules_check_hosts(const struct invocation *invocation,
                                        const struct publish_plan *plan, struct err *err)
{
    struct survey *survey = NULL;
    enum err_code code = ERR_OK;
    bool is_refused = false;
    for (size_t i = 0; i < plan->changes.count && !code; i++) {
        const struct history_difference *change = &plan->changes.items[i].difference;
        struct bytes folder;
        if (!writes_content(change) || !is_rules_path(change->key, &folder))
            continue;
        if (!survey)
            code = find_hosts(plan, &survey, err);
        if (!code && print_obstacles(invocation, survey, change->key, folder))
            is_refused = true;
    }
    survey_free(survey);
    if (!is_refused)
        return code;
    return err_set(err, ERR_INVALID,
                   "nothing was changed, because these hosts could reject every change, or replace "
                   "and delete seeds; --force-rules publishes anyway");
}
