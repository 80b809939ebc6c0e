/* Finds out, for commands such as "host list" and "wait", which hosts exist and how far each is
 * with the last change of its prefix (survey.h). survey_open reads the hosts' records and the
 * history of their prefixes once. Each poll then fetches the new reports, and has verdict.h judge
 * them. */
#include "cluster/command/hosts/survey.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>

#include "cluster/client/patience.h"
#include "cluster/command/hosts/rollout_view.h"
#include "proto/base/hash.h"

#define HOSTS_FIRST 64
#define ROLLOUTS_POLL_MS 200
#define COMPLETE_POLL_MS 5
#define DOWN_PATIENCE_MS 200 /* the wait for a member that has long been silent */

static_assert(REPORT_NAME_SIZE == FLEET_NAME_SIZE, "reports have the names of records");
static_assert(REPORT_ADDRESS_SIZE == FLEET_ADDRESS_SIZE, "and their addresses");

/* ---- prefixes ---- */

/* Finds the last changes of prefix that its hosts are expected to have. If history has none, its
 * oldest revision is a lower bound for what they need. */
static enum err_code find_changes(struct survey *survey, struct survey_prefix *prefix,
                                  struct err *err)
{
    const struct survey_options *options = &survey->options;
    struct history_query query = {
        .kind = HISTORY_LOG,
        .scope = history_scope_of_directory(prefix->key),
        .revision = rollout_overview_expected(&survey->rollouts, prefix->key, options->revision),
        .limit = options->change_limit,
        .serializable = true};
    struct history_result found;
    for (;;) {
        enum err_code code = client_query_history(survey->client, &query, &found, err);
        if (code == ERR_COMPACTED && query.revision < options->revision) {
            query.revision = options->revision;
            continue;
        }
        if (code)
            return code;
        if (found.count || !found.next || (options->only_changed && found.next < options->revision))
            break;
        query.revision = found.next;
    }
    if (options->only_changed && options->revision <= found.floor)
        return err_set(err, ERR_COMPACTED,
                       "the changes of revision %" PRId64
                       " have been compacted; wait without a revision",
                       options->revision);
    prefix->change_count = found.count;
    prefix->changes = ARENA_NEW_ARRAY(&survey->arena, struct history_point, found.count);
    for (size_t i = 0; i < found.count; i++)
        prefix->changes[i] = found.points[i];
    prefix->judged.wanted =
        (struct wanted_change){.cluster_id = survey->view.cluster_id,
                               .revision = found.count ? found.points[0].revision : found.floor,
                               .is_bound = !found.count};
    prefix->judged.time = options->only_changed && found.count ? found.points[0].time : 0;
    return ERR_OK;
}

static enum err_code prefix_for(struct survey *survey, struct bytes key, struct survey_prefix **ret,
                                struct err *err)
{
    uint64_t hash = hash_bytes(0, key);
    HASH_TABLE_FOR_HASH(link, &survey->prefixes, hash) {
        *ret = container_of(link, struct survey_prefix, by_key);
        if (bytes_equal((*ret)->key, key))
            return ERR_OK;
    }
    struct survey_prefix *prefix = ARENA_NEW(&survey->arena, struct survey_prefix);
    *prefix = (struct survey_prefix){.key = arena_copy(&survey->arena, key),
                                     .unchanged_through = survey->options.revision};
    hash_table_insert(&survey->prefixes, &prefix->by_key, hash);
    *ret = prefix;
    return find_changes(survey, prefix, err);
}

/* ---- hosts ---- */

static bool is_in_group(const struct survey *survey, const char *group)
{
    return !survey->options.group || strcmp(survey->options.group, group) == 0;
}

/* Returns true if the options folder and only_changed select the hosts of prefix. */
static bool is_concerned(const struct survey *survey, const struct survey_prefix *prefix)
{
    const struct history_scope *folder = survey->options.folder;
    struct history_scope mounted = history_scope_of_directory(prefix->key);
    if (folder && !history_scope_contains(folder, mounted.key) &&
        !history_scope_contains(&mounted, folder->key))
        return false;
    return !survey->options.only_changed ||
           prefix->judged.wanted.revision == survey->options.revision;
}

/* Returns true if the hosts of prefix need not be surveyed, because a rollout has confirmed their
 * last change (options.settled). That always holds for a prefix inside the rollout's folder. A
 * prefix above it may have changed later, outside that folder. */
static bool is_settled(const struct survey *survey, const struct survey_prefix *prefix)
{
    const struct survey_settled *settled = survey->options.settled;
    for (size_t i = 0; i < survey->options.settled_count; i++)
        if (rollout_overlaps(settled[i].folder, prefix->key) &&
            (prefix->judged.wanted.revision <= settled[i].through ||
             bytes_starts_with(prefix->key, settled[i].folder)))
            return true;
    return false;
}

static struct survey_host *host_add(struct survey *survey)
{
    if (survey->host_count == survey->host_capacity) {
        survey->host_capacity = survey->host_count ? 2 * survey->host_count : HOSTS_FIRST;
        survey->hosts = mem_xrealloc(survey->hosts, survey->host_capacity * sizeof *survey->hosts);
    }
    survey->hosts[survey->host_count] = (struct survey_host){0};
    return &survey->hosts[survey->host_count++];
}

struct record_walk {
    struct survey *survey;
    struct err *err;
};

static enum err_code damaged(const struct kv_item *item, struct err *err)
{
    return err_set(err, ERR_CORRUPT, "the record \"%.*s\" is damaged; delete that key",
                   (int)item->key.size, (const char *)item->key.data);
}

static enum err_code take_mount(void *context, const struct kv_item *item)
{
    const struct record_walk *walk = context;
    struct fleet_mount mount;
    if (!fleet_mount_decode(arena_copy(&walk->survey->arena, item->value), &mount))
        return damaged(item, walk->err);
    buf_append(&walk->survey->mounts, bytes_of(&mount, sizeof mount));
    return ERR_OK;
}

static enum err_code read_mounts(struct survey *survey, struct err *err)
{
    struct client_range walk = {.range = {.key = BYTES_LITERAL(FLEET_MOUNT_PREFIX),
                                          .range_end = BYTES_LITERAL(FLEET_MOUNT_END),
                                          .serializable = true},
                                .context = &(struct record_walk){survey, err},
                                .each = take_mount};
    return client_range(survey->client, &walk, &(struct client_header){0}, err);
}

static enum err_code take_record(void *context, const struct kv_item *item)
{
    const struct record_walk *walk = context;
    struct fleet_host record;
    bool is_locked_out = bytes_starts_with(item->key, BYTES_LITERAL(FLEET_REFUSED_PREFIX));
    if (!fleet_host_decode_below(is_locked_out ? FLEET_REFUSED_PREFIX : FLEET_HOST_PREFIX, item,
                                 &record))
        return damaged(item, walk->err);
    if (is_in_group(walk->survey, record.group)) {
        record.prefix = arena_copy(&walk->survey->arena, record.prefix);
        *host_add(walk->survey) = (struct survey_host){.record = record,
                                                       .written = item->mod_revision,
                                                       .written_time = item->mod_time,
                                                       .is_locked_out = is_locked_out};
    }
    return ERR_OK;
}

/* The range is also the read barrier of the queries that follow. */
static enum err_code read_records(struct survey *survey, struct err *err)
{
    struct buf end = {0};
    struct client_header header;
    kv_prefix_end(&end, BYTES_LITERAL(FLEET_HOST_PREFIX));
    struct client_range walk = {.range = {.key = BYTES_LITERAL(FLEET_HOST_PREFIX),
                                          .range_end = buf_bytes(&end),
                                          .want_times = true},
                                .context = &(struct record_walk){survey, err},
                                .each = take_record};
    enum err_code code = client_range(survey->client, &walk, &header, err);
    buf_release(&end);
    if (code)
        return code;
    if (survey->options.revision > header.revision)
        return err_set(err, ERR_FUTURE,
                       "revision %" PRId64 " is in the future; the newest is %" PRId64,
                       survey->options.revision, header.revision);
    survey->view.cluster_id = header.cluster_id;
    survey->options.revision =
        survey->options.revision ? survey->options.revision : header.revision;
    return ERR_OK;
}

static enum err_code select_hosts(struct survey *survey, struct err *err)
{
    size_t count = survey->host_count;
    survey->host_count = 0;
    for (size_t i = 0; i < count; i++) {
        struct survey_host host = survey->hosts[i];
        enum err_code code = prefix_for(survey, host.record.prefix, &host.prefix, err);
        if (code)
            return code;
        if (is_concerned(survey, host.prefix) && !is_settled(survey, host.prefix))
            survey->hosts[survey->host_count++] = host;
    }
    /* fill_view adds at most one mount for each member. */
    size_t count_max = survey->host_count + KV_MEMBERS_MAX;
    survey->view.hosts = survey->viewed =
        ARENA_NEW_ARRAY(&survey->arena, struct roster_host, count_max);
    survey->change.prefixes = survey->judged =
        ARENA_NEW_ARRAY(&survey->arena, const struct judged_prefix *, count_max);
    return ERR_OK;
}

enum err_code survey_add_locked_out(struct survey *survey, struct err *err)
{
    size_t first = survey->host_count;
    struct client_range walk = {.range = {.key = BYTES_LITERAL(FLEET_REFUSED_PREFIX),
                                          .range_end = BYTES_LITERAL(FLEET_REFUSED_END),
                                          .serializable = true},
                                .context = &(struct record_walk){survey, err},
                                .each = take_record};
    enum err_code code = client_range(survey->client, &walk, &(struct client_header){0}, err);
    for (size_t i = first; i < survey->host_count && !code; i++) {
        struct survey_host *host = &survey->hosts[i];
        host->presence.seen_ms = REPORT_NEVER;
        host->standing = STANDING_ABSENT;
        code = prefix_for(survey, host->record.prefix, &host->prefix, err);
    }
    return code;
}

static const struct fleet_mount *find_mount_record(const struct survey *survey, uint64_t member_id)
{
    const struct fleet_mount *stored = (const void *)survey->mounts.data;
    for (size_t i = 0; i < survey->mounts.size / sizeof *stored; i++)
        if (stored[i].member_id == member_id)
            return &stored[i];
    return NULL;
}

/* A member's own mount counts as a host too, if it reports the results of --on-change. */
static enum err_code add_mount(struct survey *survey, const struct report_source *member,
                               struct roster_host *ret, struct err *err)
{
    struct survey_prefix *prefix;
    if (!is_in_group(survey, REPORT_MOUNT_GROUP) ||
        !roster_view_current_mount(&survey->view, &survey->reports, member,
                                   find_mount_record(survey, member->id), ret))
        return ERR_OK;
    enum err_code code = prefix_for(survey, ret->prefix, &prefix, err);
    if (code || !is_concerned(survey, prefix))
        return code;
    struct survey_host *host = host_add(survey);
    *host = (struct survey_host){.record = {.group = REPORT_MOUNT_GROUP, .prefix = prefix->key},
                                 .member_id = member->id,
                                 .prefix = prefix};
    memcpy(host->record.name, member->name, sizeof host->record.name);
    return ERR_OK;
}

/* Joins the hosts with their newest reports. Members' mounts come and go, so it lists them anew. */
static enum err_code fill_view(struct survey *survey, struct err *err)
{
    enum err_code code = ERR_OK;
    for (size_t i = survey->host_count; i-- > 0;)
        if (survey->hosts[i].member_id)
            survey->hosts[i] = survey->hosts[--survey->host_count];
    for (size_t i = 0; i < survey->members.source_count && !code; i++)
        code = add_mount(survey, &survey->members.sources[i], &survey->viewed[survey->host_count],
                         err);
    for (size_t i = 0; i < survey->host_count; i++) {
        struct survey_host *host = &survey->hosts[i];
        if (!host->member_id)
            survey->viewed[i] = roster_view_host(&survey->view, &survey->reports, &host->record);
        host->presence = survey->viewed[i].presence;
        survey->judged[i] = &host->prefix->judged;
    }
    survey->view.count = survey->host_count;
    return code;
}

/* A host that has stopped shows no unconfirmed files, whatever its last report says. */
static enum way_back_place find_place(const struct survey *survey, const struct roster_host *host)
{
    const struct report_entry *entry = host->presence.entry;
    if (!entry || entry->report.cluster_id != survey->view.cluster_id || entry->report.has_stopped)
        return WAY_BACK_NONE;
    return rollout_overview_place(&survey->rollouts, host->id, host->prefix, &entry->report,
                                  host->presence.is_connected);
}

void survey_judge(struct survey *survey)
{
    struct verdict *verdict = &survey->verdict;
    survey->change.now = survey->polled;
    verdict_judge(verdict, &survey->view, &survey->change,
                  verdict->guard ? VERDICT_RULES_GUARD : VERDICT_RULES_WAIT);
    for (size_t i = 0; i < survey->host_count; i++) {
        survey->hosts[i].standing = verdict->hosts[i].standing;
        survey->hosts[i].way_back = find_place(survey, &survey->viewed[i]);
    }
}

/* Returns true if the stop in the host's record is newer than all reports. The member that had the
 * last one has then restarted, but another may still have one of an earlier stream. */
static bool is_last_run_newer(const struct survey *survey, const struct survey_host *host)
{
    const struct report_entry *entry = host->presence.entry;
    kv_time ended = host->record.last_run.ended;
    if (ended <= 0 || host->presence.is_connected || !entry)
        return ended > 0 && !entry;
    int64_t ended_ms = survey->view.now_ms - (survey->polled - ended) / NS_PER_MS;
    /* A report of the same stop tells more, and its time differs only by the members' clocks. */
    return ended_ms >
           (entry->report.has_stopped ? entry->seen_ms + STANDING_SILENT_MS : entry->connected_ms);
}

static void use_last_run(struct survey_host *host)
{
    const struct fleet_last_run *run = &host->record.last_run;
    const struct wanted_change *wanted = &host->prefix->judged.wanted;
    bool has_applied = run->cluster_id == wanted->cluster_id && run->applied >= wanted->revision;
    host->presence = (struct presence){
        .seen_ms = REPORT_NEVER, .stop = host->record.stop, .has_left = host->record.is_ephemeral};
    host->standing = has_applied ? STANDING_APPLIED : STANDING_ABSENT;
    host->way_back = WAY_BACK_NONE;
}

void survey_prepare_list(struct survey *survey)
{
    for (size_t i = 0; i < survey->host_count; i++) {
        struct survey_host *host = &survey->hosts[i];
        const struct presence *presence = &host->presence;
        if (host->is_locked_out)
            continue;
        if (is_last_run_newer(survey, host))
            use_last_run(host);
        if (host->standing == STANDING_HELD && presence->entry &&
            presence->entry->report.hook.outcome == HOOK_FAILED)
            host->standing = STANDING_FAILED;
        host->may_reconnect = host->standing == STANDING_ABSENT && !host->member_id &&
                              !presence->stop && !presence->is_one_shot &&
                              presence_is_in_doubt(presence, &survey->members, survey->view.now_ms);
    }
}

/* ---- reports ---- */

static enum err_code read_page(struct survey *survey, struct err *err)
{
    struct socket_request request = {.kind = SOCKET_MEMBER, .member.action = SOCKET_MEMBER_REPORTS};
    struct socket_response response = {0};
    (void)snprintf(request.member.target, sizeof request.member.target, "%" PRIx64 " %" PRIx64,
                   survey->members.cursor.epoch, survey->members.cursor.sequence);
    enum err_code code = client_call(survey->client, &request, &response, err);
    if (code == ERR_DENIED)
        return err_set(err, code, "only root and the member's user may see the hosts");
    if (code)
        return code;
    survey->view.now_ms = deadline_now_ms();
    survey->polled = clock_wall_ns(clock_system());
    if (!report_page_decode(response.status, survey->view.now_ms, &survey->members))
        return err_set(err, ERR_CORRUPT, "the member has sent malformed reports");
    report_table_merge(&survey->reports, response.status, 0, survey->view.now_ms);
    return ERR_OK;
}

static enum err_code read_rollouts(struct survey *survey, struct err *err)
{
    survey->rollouts_due_ms = survey->view.now_ms + ROLLOUTS_POLL_MS;
    return rollout_overview_read(survey->client, true, &survey->rollouts, err);
}

enum err_code survey_fetch(struct survey *survey, struct err *err)
{
    enum err_code code;
    do
        code = read_page(survey, err);
    while (!code && survey->members.has_more);
    if (!code && survey->view.now_ms >= survey->rollouts_due_ms)
        code = read_rollouts(survey, err);
    return code ? code : fill_view(survey, err);
}

enum err_code survey_poll(struct survey *survey, struct err *err)
{
    enum err_code code = survey_fetch(survey, err);
    if (!code)
        survey_judge(survey);
    return code;
}

enum err_code survey_complete(struct survey *survey, struct err *err)
{
    enum err_code code;
    while (!(code = survey_poll(survey, err)) && !survey_is_complete(survey))
        (void)poll(NULL, 0, COMPLETE_POLL_MS);
    return code;
}

bool survey_is_complete(const struct survey *survey)
{
    return roster_view_is_complete(&survey->view, survey->change.begun_ms, DOWN_PATIENCE_MS);
}

kv_time survey_last_seen(const struct survey *survey, const struct survey_host *host)
{
    const struct fleet_host *record = &host->record;
    kv_time recorded =
        record->last_run.ended > record->seen ? record->last_run.ended : record->seen;
    return roster_view_last_seen(&survey->view, &host->presence, recorded, survey->polled);
}

kv_rev survey_find_later_change(struct survey *survey, const struct survey_host *host)
{
    const struct host_report *report = &host->presence.entry->report;
    struct survey_prefix *prefix = host->prefix;
    kv_rev seen = report->hook.outcome == HOOK_NONE ? report->revision : report->hook.first;
    if (prefix->changed_at && seen >= prefix->changed_at)
        return prefix->changed_at;
    struct history_result found = {.next = seen};
    while (!found.count && found.next > prefix->unchanged_through) {
        struct history_query query = {.kind = HISTORY_LOG,
                                      .scope = history_scope_of_directory(prefix->key),
                                      .revision = found.next,
                                      .limit = 1};
        if (client_query_history(survey->client, &query, &found, &(struct err){0}) != ERR_OK)
            return 0;
    }
    if (found.count && found.points[0].revision > prefix->unchanged_through)
        return prefix->changed_at = found.points[0].revision;
    if (seen > prefix->unchanged_through)
        prefix->unchanged_through = seen;
    return 0;
}

static int compare_hosts(const void *left_pointer, const void *right_pointer)
{
    const struct survey_host *left = left_pointer, *right = right_pointer;
    if (left->standing != right->standing)
        return left->standing < right->standing ? -1 : 1;
    if (left->way_back != right->way_back)
        return left->way_back > right->way_back ? -1 : 1;
    int order = strverscmp(left->record.name, right->record.name);
    return order ? order : memcmp(&left->record.id, &right->record.id, sizeof left->record.id);
}

void survey_sort(struct survey *survey)
{
    if (survey->host_count)
        qsort(survey->hosts, survey->host_count, sizeof *survey->hosts, compare_hosts);
}

/* ---- life ---- */

enum err_code survey_open(struct survey **ret, struct client *client,
                          const struct survey_options *options, struct err *err)
{
    struct survey *survey = *ret = mem_xzalloc(sizeof *survey);
    survey->client = client;
    survey->options = *options;
    survey->view.members = &survey->members;
    survey->change =
        (struct judged_change){.rollouts = &survey->rollouts, .begun_ms = deadline_now_ms()};
    report_table_init(&survey->reports, 1);
    if (client->remote)
        return err_set(err, ERR_NOT_CAPABLE,
                       "hosts are only known on a member's host, not through --endpoints");
    enum err_code code = read_page(survey, err); /* the other members respond meanwhile */
    if (!code)
        code = read_rollouts(survey, err);
    if (!code)
        code = read_records(survey, err);
    if (!code)
        code = read_mounts(survey, err);
    return code ? code : select_hosts(survey, err);
}

void survey_free(struct survey *survey)
{
    if (!survey)
        return;
    report_table_release(&survey->reports);
    hash_table_release(&survey->prefixes);
    rollout_overview_release(&survey->rollouts);
    verdict_release(&survey->verdict);
    buf_release(&survey->mounts);
    arena_release(&survey->arena);
    free(survey->hosts);
    free(survey);
}
