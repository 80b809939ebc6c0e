#include "cluster/command/scrub/scrub_hosts.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/client/patience.h"
#include "cluster/command/keys/cmd_print.h"
#include "cluster/command/hosts/survey_format.h"
#include "cluster/fleet/fleet_txn.h"

#define POLL_MS 100
#define PATIENCE_MS 60000 /* the wait ends if no host has finished for so long */

/* How far a host is with the scrub. Only WORKING hosts are awaited; reasons explains each case. */
enum progress { CLEAN, WORKING, ABSENT, HELD, REJECTED, PROGRESS_COUNT };

static const char *const reasons[PROGRESS_COUNT] = {
    [WORKING] = "still fetching a new copy; see \"concordfs host list\"",
    [ABSENT] = "not reachable; cleaned when they return",
    [HELD] = "a rollout holds them; cleaned when it is over",
    [REJECTED] =
        "--check keeps them on an older state, or a local file does; see \"concordfs host list\""};

struct waiting {
    const struct scrub *scrub;
    struct survey *survey;
    kv_rev revision;
    int64_t begun_ms;
};

/* ---- the hosts that are concerned ---- */

static bool has_key_below(const struct scrub *scrub, struct bytes prefix)
{
    size_t low = 0, high = scrub->key_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(scrub->keys[middle], prefix) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return (low < scrub->key_count && bytes_starts_with(scrub->keys[low], prefix)) ||
           (scrub->key_count && !scrub->keys[0].size);
}

/* Returns true if one of scrub->keys begins with prefix, or if prefix overlaps a scope. */
static bool concerns(const struct scrub *scrub, struct bytes prefix)
{
    struct history_scope folder = history_scope_of_directory(prefix);
    for (const struct history_scope *scope = scrub->scopes;
         scope < scrub->scopes + scrub->scope_count; scope++)
        if (history_scope_contains(&folder, scope->key) ||
            history_scope_contains(scope, folder.key))
            return true;
    return has_key_below(scrub, prefix);
}

static bool must_drop_copies(const struct scrub *scrub, const struct survey_host *host)
{
    struct bytes prefix = host->record.prefix;
    return !host->member_id && host->record.role.kind != FLEET_KIND_MOUNT &&
           (scrub->takes_only_keys ? has_key_below(scrub, prefix) : concerns(scrub, prefix));
}

static enum err_code store_erasures(struct scrub *scrub, const struct bytes *prefixes, size_t count,
                                    kv_rev revision, struct err *err)
{
    struct buf key = {0}, value = {0};
    struct fleet_txn txn = {0};
    enum err_code code = ERR_OK;
    fleet_erasure_encode(revision, &value);
    for (size_t i = 0; i < count && !code; i++) {
        buf_assign(&key, BYTES_LITERAL(FLEET_ERASED_PREFIX));
        buf_append(&key, prefixes[i]);
        if (!i || !bytes_equal(prefixes[i - 1], prefixes[i]))
            fleet_txn_put(&txn, buf_bytes(&key), buf_bytes(&value));
        if (!txn.txn.success_count || (i + 1 < count && txn.txn.success_count < FLEET_TXN_OPS_MAX))
            continue;
        struct socket_response response;
        code =
            client_call(scrub->client, &(struct socket_request){.kind = SOCKET_TXN, .txn = txn.txn},
                        &response, err);
        if (!code && !scrub->announced)
            scrub->announced = response.revision;
        fleet_txn_release(&txn);
    }
    buf_release(&key);
    buf_release(&value);
    return code;
}

enum err_code scrub_hosts_announce(struct scrub *scrub, kv_rev revision, struct err *err)
{
    struct survey *survey;
    struct buf prefixes = {0};
    enum err_code code =
        survey_open(&survey, scrub->client, &(struct survey_options){.change_limit = 1}, err);
    for (size_t i = 0; !code && i < survey->host_count; i++)
        if (must_drop_copies(scrub, &survey->hosts[i]))
            buf_append(&prefixes, bytes_of(&survey->hosts[i].record.prefix, sizeof(struct bytes)));
    size_t count = prefixes.size / sizeof(struct bytes);
    if (count) {
        qsort(prefixes.data, count, sizeof(struct bytes), bytes_compare_items);
        code = store_erasures(scrub, (const void *)prefixes.data, count, revision, err);
    }
    /* A full disk refuses every put, but must not prevent the scrub that frees it. */
    scrub->is_unannounced = code == ERR_NO_SPACE;
    buf_release(&prefixes);
    survey_free(survey);
    return scrub->is_unannounced ? ERR_OK : code;
}

/* ---- waiting ---- */

/* A host disconnects from its member for a moment to request the new copy. So a host without a
 * connection still counts as reachable if it was seen both recently and after the scrub began, or
 * if it may be on its way to another member. */
static bool is_reachable(const struct waiting *waiting, const struct presence *presence)
{
    const struct survey *survey = waiting->survey;
    return presence->is_connected ||
           (presence->seen_ms > waiting->begun_ms &&
            presence->seen_ms > survey->view.now_ms - STANDING_RECONNECT_MS) ||
           presence_is_in_doubt(presence, &survey->members, survey->view.now_ms);
}

/* While a rollout runs, its hosts keep the confirmed files: they either still use them, or need
 * them for a rollback. */
static bool is_held(const struct waiting *waiting, const struct survey_host *host)
{
    const struct rollout_overview *rollouts = &waiting->survey->rollouts;
    for (const struct rollout_view *view = rollouts->views;
         view < rollouts->views + rollouts->count; view++)
        if (rollout_has_target(&view->record) && view->record.confirmed < waiting->revision &&
            rollout_overlaps(view->folder, host->record.prefix))
            return true;
    return host->standing == STANDING_HELD;
}

static enum progress progress_of(const struct waiting *waiting, const struct survey_host *host)
{
    const struct presence *presence = &host->presence;
    const struct host_report *report =
        presence->entry ? &presence->entry->report : &(const struct host_report){0};
    bool keeps_copies = report->next_erasure && report->next_erasure <= waiting->scrub->announced &&
                        must_drop_copies(waiting->scrub, host);
    /* The host's copy has nothing that was deleted or replaced before the scrub. */
    bool has_new_copy = report->cluster_id == waiting->survey->view.cluster_id &&
                        report->oldest_stored >= waiting->revision;
    if (has_new_copy && !keeps_copies)
        return CLEAN;
    if (!is_reachable(waiting, presence))
        return ABSENT;
    if (has_new_copy)
        return WORKING;
    if (report->rejection.outcome == HOOK_FAILED && !report->rejection.is_running)
        return REJECTED;
    return is_held(waiting, host) ? HELD : WORKING;
}

/* Counts the hosts with this progress, and appends their names to names, which may be NULL. It
 * skips hosts of other folders, and the mounts of members, which have no copy of their own. */
static size_t count_hosts(const struct waiting *waiting, enum progress progress, struct buf *names)
{
    size_t count = 0;
    for (size_t i = 0; i < waiting->survey->host_count; i++) {
        const struct survey_host *host = &waiting->survey->hosts[i];
        if (host->member_id || progress_of(waiting, host) != progress ||
            !concerns(waiting->scrub, host->record.prefix))
            continue;
        if (names) {
            buf_append_format(names, "%s", count ? ", " : "");
            survey_format_name(host->record.name, names);
        }
        count++;
    }
    return count;
}

static enum err_code wait_for_hosts(const struct waiting *waiting, struct err *err)
{
    int64_t until_ms = 0;
    size_t fewest = SIZE_MAX; /* the lowest number of working hosts so far */
    enum err_code code = survey_complete(waiting->survey, err);
    while (!code) {
        size_t working = count_hosts(waiting, WORKING, NULL);
        if (working && fewest == SIZE_MAX)
            fputs("scrubbing: waiting for the client mounts\n", stderr);
        if (working < fewest) {
            fewest = working;
            until_ms = deadline_after_ms(PATIENCE_MS);
        }
        if (!working || !deadline_left_ms(until_ms))
            break;
        (void)poll(NULL, 0, POLL_MS);
        code = survey_poll(waiting->survey, err);
    }
    return code;
}

/* Returns true if all hosts are clean, apart from absent ones that --ignore-absent excuses. */
static bool print_result(const struct waiting *waiting)
{
    const struct scrub *scrub = waiting->scrub;
    size_t clean = count_hosts(waiting, CLEAN, NULL), counts[PROGRESS_COUNT] = {0}, left = 0;
    struct buf names[PROGRESS_COUNT] = {0};
    survey_sort(waiting->survey);
    for (enum progress progress = WORKING; progress < PROGRESS_COUNT; progress++) {
        counts[progress] = count_hosts(waiting, progress, &names[progress]);
        left += counts[progress];
    }
    if (clean + left)
        printf("cleaned %zu of %zu client mount%s\n", clean, clean + left,
               clean + left == 1 ? "" : "s");
    (void)fflush(stdout);
    for (enum progress progress = WORKING; progress < PROGRESS_COUNT; progress++) {
        if (counts[progress])
            fprintf(stderr, "concordfs %s: client mounts that are NOT cleaned (%s): %.*s\n",
                    scrub->command, reasons[progress], (int)names[progress].size,
                    (const char *)names[progress].data);
        buf_release(&names[progress]);
    }
    left -= scrub->ignores_absent ? counts[ABSENT] : 0;
    if (left)
        fprintf(stderr, "To confirm that they are cleaned, %s later.%s\n", scrub->retry,
                counts[ABSENT] && !scrub->ignores_absent
                    ? " --ignore-absent excuses hosts that are offline."
                    : "");
    return !left;
}

static const struct survey_host *find_wider_host(const struct survey *survey, struct bytes folder)
{
    for (const struct survey_host *host = survey->hosts; host < survey->hosts + survey->host_count;
         host++)
        if (!host->member_id && host->record.prefix.size < folder.size &&
            bytes_starts_with(folder, host->record.prefix))
            return host;
    return NULL;
}

enum err_code scrub_hosts_find_needed(struct client *client, kv_rev *ret, struct err *ret_reason,
                                      struct err *err)
{
    struct survey *survey;
    enum err_code code =
        survey_open(&survey, client, &(struct survey_options){.change_limit = 1}, err);
    *ret = 0;
    for (size_t i = 0; !code && i < survey->rollouts.count; i++) {
        const struct rollout_view *view = &survey->rollouts.views[i];
        kv_rev base = rollout_view_base(view);
        const struct survey_host *host = base ? find_wider_host(survey, view->folder) : NULL;
        if (!host || (*ret && *ret <= base))
            continue;
        *ret = base;
        (void)err_set(
            ret_reason, ERR_BUSY,
            "\"%.*s\" has unconfirmed changes, and the host %s, whose prefix is wider, could "
            "not go back after an erasure; erase when \"concordfs rollout status\" shows that "
            "all changes are confirmed",
            (int)view->folder.size, (const char *)view->folder.data, host->record.name);
    }
    survey_free(survey);
    return code;
}

bool scrub_hosts_wait(const struct scrub *scrub, kv_rev revision, int64_t begun_ms)
{
    struct waiting waiting = {.scrub = scrub, .revision = revision, .begun_ms = begun_ms};
    struct err err = {0};
    enum err_code code = survey_open(&waiting.survey, scrub->client,
                                     &(struct survey_options){.change_limit = 1}, &err);
    if (!code && waiting.survey->host_count)
        code = wait_for_hosts(&waiting, &err);
    if (code)
        (void)cmd_fail_reading(scrub->command,
                               err_wrap(&err, code, "cannot check the client mounts"), &err);
    bool is_clean = !code && print_result(&waiting);
    survey_free(waiting.survey);
    return is_clean;
}
