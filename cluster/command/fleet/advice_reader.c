#include "cluster/command/fleet/advice_reader.h"

#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/command/fleet/staged_files.h"
#include "cluster/command/hosts/rollout_view.h"
#include "cluster/command/output/terminal.h"
#include "cluster/fleet/rollout/extent.h"
#include "cluster/platform/path.h"

/* Returns false if the revisions cannot be compared. The extent has no digests. */
static bool compare(struct client *client, struct bytes folder, kv_rev from, kv_rev to,
                    struct change_extent *ret)
{
    struct history_query query = {.kind = HISTORY_DIFF,
                                  .scope = history_scope_of_directory(folder),
                                  .revision = from,
                                  .other = to,
                                  .serializable = true};
    while (!ret->is_complete) {
        struct history_result page;
        if (client_query_history(client, &query, &page, &(struct err){0}) != ERR_OK)
            return false;
        extent_add(ret, folder, &page);
        query.after = buf_bytes(&ret->last);
        query.has_after = true;
    }
    return true;
}

/* Returns true if waiting changes overwrite files of the running attempt, without taking its change
 * back. Without digests, extent_fate_in cannot tell a kept file from an overwritten one, so a
 * separate comparison looks for files that both have edited. */
static bool is_overwritten(struct client *client, const struct rollout_view *view)
{
    const struct rollout_record *record = &view->record;
    struct change_extent running = {0}, waiting = {0}, both = {0};
    if (record->state != ROLLOUT_RUNNING || !record->progress.admitted || !view->waiting_last)
        return false;
    bool shares_files =
        compare(client, view->folder, record->target, view->waiting_last, &waiting) &&
        compare(client, view->folder, record->base, record->target, &running) &&
        extent_shares_edits(&running, &waiting);
    bool goes_on = shares_files &&
                   compare(client, view->folder, record->base, view->waiting_last, &both) &&
                   extent_fate_in(&running, &both) <= EXTENT_OVERWRITTEN;
    extent_release(&running);
    extent_release(&waiting);
    extent_release(&both);
    return goes_on;
}

struct survey *advice_survey(struct client *client)
{
    struct survey *survey;
    struct err err = {0};
    if (survey_open(&survey, client, &(struct survey_options){.change_limit = 1}, &err) == ERR_OK &&
        survey_complete(survey, &err) == ERR_OK)
        return survey;
    survey_free(survey);
    return NULL;
}

/* Returns NULL if location has no path. The caller frees the result. */
static char *path_of(const struct location *location, struct bytes folder)
{
    return location && location->path
               ? location_absolute_path(location, history_scope_of_directory(folder).key)
               : NULL;
}

void advice_read(struct client *client, const struct location *location,
                 const struct rollout_view *view, const struct survey *survey,
                 struct rollout_advice *ret)
{
    struct survey *own = NULL;
    if (!survey && rollout_advice_needs_hosts(view))
        survey = own = advice_survey(client);
    char *socket = client->path && !client->transport ? path_absolute(client->path) : NULL;
    char *path = path_of(location, view->folder);
    struct pause_list pauses = {0};
    struct rollout_pause pause;
    bool has_pause = view->is_paused &&
                     pause_list_read(client, true, &pauses, &(struct err){0}) == ERR_OK &&
                     pause_list_find(&pauses, view->folder, &pause);
    char *pause_path = has_pause ? path_of(location, pause.folder) : NULL;
    bool has_failed = rollout_unconfirmed_failure(&view->record);
    struct advice_facts facts = {.view = view,
                                 .hosts = survey ? &survey->view : NULL,
                                 .is_overwritten = is_overwritten(client, view),
                                 .is_undo_impossible =
                                     has_failed && staged_files_is_undo_impossible(client, view),
                                 .path = path,
                                 .data = socket ? dirname(socket) : NULL,
                                 .pause = has_pause ? &pause : NULL,
                                 .pause_path = pause_path};
    rollout_advise(&facts, ret);
    survey_free(own);
    free(socket);
    free(path);
    free(pause_path);
    pause_list_release(&pauses);
}

void advice_print_for_publish(struct client *client, const struct location *location)
{
    struct rollout_overview overview = {0};
    struct buf folder = {0}, text = {0};
    if (rollout_overview_read(client, true, &overview, &(struct err){0}) != ERR_OK)
        return;
    rollout_folder_of_scope(&location->scope, &folder);
    for (size_t i = 0; i < overview.count; i++) {
        struct rollout_advice advice;
        if (!rollout_overlaps(overview.views[i].folder, buf_bytes(&folder)))
            continue;
        advice_read(client, location, &overview.views[i], NULL, &advice);
        rollout_advice_format(&advice, ADVICE_NOTABLE, &text);
        rollout_advice_release(&advice);
    }
    (void)fflush(stdout);
    terminal_write_for_ci(stderr, buf_bytes(&text));
    buf_release(&folder);
    buf_release(&text);
    rollout_overview_release(&overview);
}
