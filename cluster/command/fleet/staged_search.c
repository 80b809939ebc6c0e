#include "cluster/command/fleet/staged_search.h"

#include "cluster/command/cmd.h"
#include "cluster/command/fleet/rollout_format.h"
#include "cluster/command/output/progress.h"

static bool concerns_host(const struct survey *survey, struct bytes folder)
{
    for (size_t i = 0; i < survey->host_count; i++)
        if (!survey->hosts[i].member_id && rollout_overlaps(folder, survey->hosts[i].prefix->key))
            return true;
    return false;
}

/* Sets change->revision to the change of its folder that the wait is for, or to 0. */
static enum err_code find_revision(struct host_wait *wait, struct staged_change *change)
{
    const struct host_wait_options *options = &wait->options;
    struct history_query query = {
        .kind = HISTORY_LOG, .scope = history_scope_of_directory(change->view.folder), .limit = 1};
    struct history_result found = {.next = wait->result.revision};
    if (options->folder && !history_scope_contains(options->folder, query.scope.key)) {
        if (!history_scope_contains(&query.scope, options->folder->key))
            return ERR_OK;
        query.scope = *options->folder;
    }
    do {
        query.revision = found.next;
        enum err_code code = client_query_history(wait->client, &query, &found, &wait->err);
        if (code)
            return code;
    } while (!found.count && found.next && options->target == HOST_WAIT_STATE);
    kv_rev last = found.count ? found.points[0].revision : 0;
    kv_rev unconfirmed = verdict_last_unconfirmed(&change->view);
    /* The log lacks what is compacted, and has a key with the folder's name, which is not staged.
     */
    if (options->target == HOST_WAIT_STATE && unconfirmed && (!last || unconfirmed < last))
        last = unconfirmed;
    if (options->target == HOST_WAIT_STATE ? last <= wait->result.revision
                                           : last == wait->result.revision)
        change->revision = last;
    return ERR_OK;
}

/* Returns true if the wait takes its result from the rollout of change. A wait for one change
 * always does, if that was staged. A wait for the hosts' state usually asks the hosts themselves,
 * once that state is confirmed. */
static bool is_followed(const struct host_wait_options *options, const struct staged_change *change)
{
    if (change->state == STAGED_NEVER || options->target == HOST_WAIT_CHANGE)
        return change->state != STAGED_NEVER;
    if (staged_change_has_outcome(change, ROLLOUT_CONFIRMED))
        return options->folder != NULL;
    if (staged_change_has_outcome(change, ROLLOUT_UNDONE))
        return change->result.undo != change->revision;
    return change->state == STAGED_PENDING || change->state == STAGED_UNTESTED ||
           staged_change_has_outcome(change, ROLLOUT_FAILED) ||
           staged_change_has_outcome(change, ROLLOUT_WITHDRAWN);
}

/* The wait for an undo may succeed, but its user may mean the change before. */
static void warn_of_undo(const struct host_wait *wait, const struct staged_change *change)
{
    const struct rollout_record *record = &change->view.record;
    struct rollout_result last = record->results[0];
    struct buf text = {0};
    if (record->way_back.undo) { /* its result is stored only after the last wave */
        last = rollout_result_so_far(record);
        last.outcome = ROLLOUT_UNDONE;
        last.undo = record->way_back.undo;
    }
    if (!change->revision || last.undo != change->revision || last.undo == last.target)
        return;
    rollout_format_result(&last, &text);
    progress_clear();
    cmd_warn(wait->command, "%.*s", (int)text.size, (const char *)text.data);
    buf_release(&text);
}

enum err_code staged_search(struct host_wait *wait, const struct survey_options *wanted)
{
    const struct host_wait_options *options = &wait->options;
    struct rollout_overview *overview = &wait->overview;
    enum err_code code = rollout_overview_read(wait->client, false, overview, &wait->err);
    if (code || overview->count == 0)
        return code;
    /* The records must be as new as the survey's revision. */
    code = survey_open(&wait->survey, wait->client, wanted, &wait->err);
    if (!code)
        code = rollout_overview_read(wait->client, false, overview, &wait->err);
    wait->result.revision = wait->survey->options.revision;
    wait->result.staged = ARENA_NEW_ARRAY(&overview->arena, struct staged_change, overview->count);
    for (size_t i = 0; i < overview->count && !code; i++) {
        struct staged_change *change = &wait->result.staged[wait->result.staged_count];
        *change = (struct staged_change){.view = overview->views[i]};
        if (concerns_host(wait->survey, change->view.folder))
            code = find_revision(wait, change);
        verdict_judge_staged(change);
        if (options->target == HOST_WAIT_STATE)
            warn_of_undo(wait, change);
        wait->result.staged_count += change->revision && is_followed(options, change);
    }
    return code;
}
