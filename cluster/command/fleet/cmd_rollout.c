/* concordfs rollout: sets the policies of folders, and shows and steers their rollouts. */
#include <inttypes.h>
#include <unistd.h>

#include "cluster/command/arguments/publisher_join.h"
#include "cluster/command/fleet/advice_reader.h"
#include "cluster/command/fleet/fleet_json.h"
#include "cluster/command/fleet/policy_text.h"
#include "cluster/command/fleet/rollout_admin.h"
#include "cluster/command/fleet/rollout_format.h"
#include "cluster/command/fleet/staged_files.h"
#include "cluster/command/history/commands.h"
#include "cluster/command/history/invocation.h"
#include "cluster/command/history/output.h"
#include "cluster/command/history/path_slips.h"
#include "cluster/command/history/reader.h"
#include "cluster/command/output/terminal.h"
#include "cluster/platform/clock.h"
#include "proto/level.h"
#include "proto/rollout.h"

/* ---- pauses ---- */

/* Pauses and resumes the folder of an invocation (proto/rollout_pause.h). Warnings go to standard
 * error. Blocks.
 */

/* One key lists all pauses. A command reads it, and writes it back if it is unchanged. A conflict
 * means that another command has succeeded, so the attempt is repeated at once. */

/* Replaces the list that was read as old, and records the action of folder. CONFLICT: either has
 * changed since. */
static enum err_code store(struct client *client, const struct pause_list *old, struct bytes list,
                           struct bytes folder, const struct rollout_action *action,
                           struct err *err)
{
    struct bytes key = BYTES_LITERAL(ROLLOUT_PAUSED_KEY);
    struct fleet_txn txn = {0};
    fleet_txn_require(&txn, key, KV_COMPARE_MOD, KV_EQUAL, old->mod_revision);
    if (list.size)
        fleet_txn_put(&txn, key, list);
    else
        fleet_txn_delete(&txn, key);
    enum err_code code = signature_add(client, folder, action, &txn, err);
    return code ? code : rollout_run_txn(client, &txn, err);
}

/* Warns with the path of the pause, verb, and "paused by ..". */
static void warn_of_pause(struct invocation *invocation, const struct rollout_pause *pause,
                          const char *verb)
{
    struct buf text = {0};
    rollout_pause_format(pause, &text);
    cmd_warn(invocation->command, "\"%s\" %s %.*s", rollout_path(invocation, pause->folder), verb,
             (int)text.size, (const char *)text.data);
    buf_release(&text);
}

static enum err_code try_begin(struct invocation *invocation, struct bytes folder,
                               const struct rollout_action *action, struct pause_list *old,
                               struct err *err)
{
    struct rollout_pause pause = {.folder = folder,
                                  .author = bytes_of_text(action->author),
                                  .reason = bytes_of_text(action->reason),
                                  .since = action->time};
    struct buf list = {0};
    enum err_code code = pause_list_read(&invocation->client, false, old, err);
    if (!code && !rollout_pauses_put(buf_bytes(&old->stored), &pause, &list))
        code = err_set(err, ERR_INVALID,
                       "a cluster has at most %d pauses; resume a folder, or pause one that "
                       "contains several",
                       ROLLOUT_PAUSES_MAX);
    if (!code)
        code = store(&invocation->client, old, buf_bytes(&list), folder, action, err);
    buf_release(&list);
    return code;
}

/* A mistyped name would protect nothing. The history counts, because the incident may have deleted
 * the folder. The top of the store or of a mount exists without any key. */
static enum err_code check_known(struct invocation *invocation, struct bytes folder,
                                 struct err *err)
{
    const struct location *location = &invocation->location;
    struct rollout_view view;
    bool is_known;
    if (!location->scope.key.size || (location->path && access(location->path, F_OK) == 0))
        return ERR_OK;
    enum err_code code =
        reader_has_existed(&invocation->client, location->scope, false, &is_known, err);
    if (!code && !is_known)
        code = rollout_view_read(&invocation->client, folder, &view, err);
    if (code || is_known || view.record.state != ROLLOUT_ENDED)
        return code;
    return err_set(err, ERR_NOT_FOUND,
                   "\"%s\" does not exist, so nothing was paused; check its name%s, or create it",
                   invocation_path(invocation),
                   invocation->data ? " (with --data, it is a key such as \"/web\")" : "");
}

/* Pauses folder with the author and reason of action. It replaces an earlier pause of the same folder.
 * Errors:
 *   NOT_CAPABLE  the cluster is below LEVEL_PAUSES
 *   NOT_FOUND    folder has no policy, does not exist, and is not in the history
 *   INVALID      folder is a file; the list of pauses is full */
static enum err_code pause_begin(struct invocation *invocation, struct bytes folder,
                                 const struct rollout_action *action, struct err *err)
{
    struct pause_list old = {0};
    struct rollout_pause earlier;
    enum err_code code = client_require_level(&invocation->client, LEVEL_PAUSES, "a pause", err);
    if (!code)
        code = rollout_check_folder(invocation, folder, err);
    if (!code)
        code = check_known(invocation, folder, err);
    if (!code)
        do
            code = try_begin(invocation, folder, action, &old, err);
        while (code == ERR_CONFLICT);
    if (!code && rollout_pauses_find(buf_bytes(&old.stored), folder, &earlier))
        warn_of_pause(invocation, &earlier, "gets the new reason; it was already");
    pause_list_release(&old);
    return code;
}

static enum err_code not_paused(struct invocation *invocation, struct bytes folder,
                                struct bytes list, struct err *err)
{
    struct rollout_pause other;
    if (rollout_pauses_find_overlap(list, folder, &other))
        return err_set(err, ERR_NOT_FOUND, "the pause is that of \"%s\"; name that folder",
                       rollout_path(invocation, other.folder));
    return err_set(err, ERR_NOT_FOUND, "\"%s\" is not paused", rollout_path(invocation, folder));
}

/* Sets list to the pauses that remain. */
static enum err_code try_end(struct invocation *invocation, struct bytes folder,
                             const struct rollout_action *action, struct buf *list, struct err *err)
{
    struct pause_list old = {0};
    enum err_code code = pause_list_read(&invocation->client, false, &old, err);
    if (!code && !rollout_pauses_find(buf_bytes(&old.stored), folder, NULL))
        code = not_paused(invocation, folder, buf_bytes(&old.stored), err);
    buf_clear(list);
    rollout_pauses_remove(buf_bytes(&old.stored), folder, list);
    if (!code)
        code = store(&invocation->client, &old, buf_bytes(list), folder, action, err);
    pause_list_release(&old);
    return code;
}

/* Ends the pause of exactly this folder. NOT_FOUND: it has none. */
static enum err_code pause_end(struct invocation *invocation, struct bytes folder,
                               const struct rollout_action *action, struct err *err)
{
    struct buf list = {0};
    struct rollout_pause other;
    enum err_code code;
    do
        code = try_end(invocation, folder, action, &list, err);
    while (code == ERR_CONFLICT);
    if (!code && rollout_pauses_find_overlap(buf_bytes(&list), folder, &other))
        warn_of_pause(invocation, &other, "is still");
    buf_release(&list);
    return code;
}

/* ---- the command ---- */

#define RESULTS_SHOWN 3

static const char help[] =
    "usage: concordfs rollout set DIR [--steps STEPS] [--bake TIME] [--max-failures N]\n"
    "                                 [--max-parallel N]\n"
    "       concordfs rollout status [--join FILE] [DIR]\n"
    "       concordfs rollout promote [--force] [--at-once] DIR [-m REASON]\n"
    "       concordfs rollout abort [--at-once] DIR [-m REASON]\n"
    "       concordfs rollout pause DIR -m REASON\n"
    "       concordfs rollout restart|retry|resume DIR [-m REASON]\n"
    "       concordfs rollout unset DIR\n"
    "\n"
    "With a policy, every change of the folder DIR reaches the client mounts in steps. If hosts\n"
    "fail, they return to the confirmed files. The cluster also undoes the changes in DIR, if one\n"
    "job made them all. Run the command on a member.\n"
    "\n"
    "  set                 give DIR a policy, or change the given parts of its policy\n"
    "  status              print the progress, the last results, and who has done what and why;\n"
    "                      newest first; without DIR, of all policies\n"
    "  pause               stop the pipelines and rollouts of DIR, which needs no policy\n"
    "  resume              end the pause of DIR\n"
    "  promote             skip the remaining steps: send DIR as it is to all hosts\n"
    "  abort               fail the rollout that runs, and restore the confirmed state\n"
    "  restart             if a later change waits, stop the rollout and send both from step 1\n"
    "  retry               forget lost hosts and delays, so that a change can reach other hosts\n"
    "  unset               remove the policy\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs rollout set /cfg/nginx --steps 1,10%,100% --bake 2m\n"
    "  concordfs rollout set /cfg/app --steps canary,25% --max-failures 2%\n"
    "  concordfs rollout status\n"
    "  concordfs rollout pause /cfg/nginx -m 'incident 4711'\n"
    "\n"
    "Exit status: 0 done, 1 failed or refused, 2 usage, 3 DIR has no policy (for status,\n"
    "even if it is paused), does not exist (pause), or is not paused (resume).\n"
    "Manual page: concordfs-rollout(8).\n";

struct rollout_command {
    struct invocation invocation;
    struct policy_options policy;
    bool is_forced, is_at_once;
    const char *reason;
    struct buf folder;
    struct pause_list pauses;
    struct action_list actions;
    struct rollout_action action; /* of this command */
    struct survey *survey;        /* of all hosts, once a folder has needed it */
    struct err err;
};

static const struct option_row options[] = {
    {OPTION_GROUP(struct rollout_command, policy, struct policy_options, policy_option_rows),
     .actions = "set"},
    {OPTION_GROUP(struct rollout_command, policy, struct policy_options, policy_limit_rows),
     .actions = "set"},
    {"force", 0, NULL, "also promote a failed change, or an unfinished file",
     OPTION_FLAG(struct rollout_command, is_forced), .actions = "promote", .since = 4},
    {"at-once", 0, NULL, "change all hosts together, whatever --max-parallel says",
     OPTION_FLAG(struct rollout_command, is_at_once), .actions = "promote abort", .since = 20},
    {"message", 'm', "REASON",
     "why you do this; the status shows it, and so do the pipelines that a pause stops",
     OPTION_CALL(struct rollout_command, reason, signature_take_reason),
     .actions = "pause resume promote abort restart retry", .since = 20},
    {OPTION_JOIN(struct rollout_command, invocation.join), .actions = "status"},
    {OPTION_JSON(struct rollout_command, invocation.is_json)},
    OPTION_DATA(struct rollout_command, invocation.data,
                "use the member of this data folder; the argument DIR is then a key"),
    {0},
};

/* ---- output ---- */

static void print_text(struct buf *text)
{
    terminal_write(stdout, buf_bytes(text), TERMINAL_TEXT);
    buf_release(text);
}

/* Appends the changes that are unconfirmed in view, up to revision. */
static void format_files(struct invocation *invocation, const struct rollout_view *view,
                         kv_rev revision, const char *name, struct buf *ret)
{
    struct staged_files files;
    staged_files_read(&invocation->client, view, revision, &files);
    staged_files_format(&files, name, ret);
    staged_files_release(&files);
}

/* As format_files, for a JSON object. */
static void add_files(struct invocation *invocation, const struct rollout_view *view,
                      kv_rev revision, const char *name, struct json_t *object)
{
    struct staged_files files;
    staged_files_read(&invocation->client, view, revision, &files);
    pack_add(object, "{so?}", name, staged_files_json(&files));
    staged_files_release(&files);
}

/* Returns NULL if the hosts cannot be read. */
static const struct survey *get_survey(struct rollout_command *command)
{
    if (!command->survey)
        command->survey = advice_survey(&command->invocation.client);
    return command->survey;
}

/* Returns the hosts if the policy allows a percentage of them to fail, or NULL. */
static const struct roster_view *hosts_for_percentage(struct rollout_command *command,
                                                      const struct rollout_record *record)
{
    bool has_percentage = record->state != ROLLOUT_ENDED && record->policy.max_failures_percent;
    return has_percentage && get_survey(command) ? &command->survey->view : NULL;
}

static void read_advice(struct rollout_command *command, const struct rollout_view *view,
                        struct rollout_advice *ret)
{
    advice_read(&command->invocation.client, &command->invocation.location, view,
                rollout_advice_needs_hosts(view) ? get_survey(command) : NULL, ret);
}

/* Returns the revision that a promotion sends to the hosts. */
static kv_rev last_promoted(const struct rollout_record *after)
{
    return after->is_promoted ? after->target : after->confirmed;
}

/* order is the request whose outcome view shows, or NULL. */
static void print_json(struct rollout_command *command, const struct rollout_view *view,
                       const struct rollout_order *order, enum pack_part part)
{
    struct invocation *invocation = &command->invocation;
    const struct roster_view *hosts = hosts_for_percentage(command, &view->record);
    struct rollout_advice advice;
    struct rollout_pause pause;
    kv_rev promoted = last_promoted(&view->record);
    struct json_t *json = fleet_json_rollout(
        view, bytes_of_text(rollout_path(invocation, view->folder)), clock_wall_ns(clock_system()));
    add_files(invocation, view, view->revision, "unconfirmed", json);
    if (order && order->request == ROLLOUT_REQUEST_PROMOTE)
        add_files(invocation, &order->before, promoted, "promoted", json);
    if (order && order->request == ROLLOUT_REQUEST_RESTART)
        pack_add(json, "{sb}", "restarted", order->was_needed);
    bool has_pause = view->is_paused && pause_list_find(&command->pauses, view->folder, &pause);
    pack_add(json, "{so?}", "pause", has_pause ? fleet_json_pause(&pause) : NULL);
    pack_add(json, "{so}", "actions",
             fleet_json_actions(buf_bytes(&command->actions.stored), view->folder));
    if (hosts)
        pack_add(json, "{so}", "allowed_failures",
                 pack_unsigned(policy_allowed_failures(&view->record.policy, view->folder, hosts)));
    read_advice(command, view, &advice);
    pack_add(json, "{so}", "notes", fleet_json_advice(&advice));
    rollout_advice_release(&advice);
    pack_print(json, part);
}

static void print_policy(struct invocation *invocation, const struct rollout_view *view)
{
    struct buf text = {0};
    terminal_escape(bytes_of_text(rollout_path(invocation, view->folder)), TERMINAL_NAME, &text);
    buf_append_format(&text, ": %s", view->record.state == ROLLOUT_ENDED ? "no policy" : "");
    if (view->record.state != ROLLOUT_ENDED)
        policy_format(&view->record.policy, &text);
    buf_append_u8(&text, '\n');
    print_text(&text);
}

static void print_phase(const struct invocation *invocation, enum rollout_phase phase)
{
    static const char *const colors[] = {
        [ROLLOUT_PHASE_CONFIRMED] = COLOR_GREEN,   [ROLLOUT_PHASE_PENDING] = COLOR_CYAN,
        [ROLLOUT_PHASE_RUNNING] = COLOR_CYAN,      [ROLLOUT_PHASE_BAKING] = COLOR_CYAN,
        [ROLLOUT_PHASE_NO_HOSTS] = COLOR_YELLOW,   [ROLLOUT_PHASE_UNDOING] = COLOR_RED,
        [ROLLOUT_PHASE_FAILED] = COLOR_RED,        [ROLLOUT_PHASE_BLOCKED] = COLOR_YELLOW,
        [ROLLOUT_PHASE_UNTESTED] = COLOR_YELLOW,   [ROLLOUT_PHASE_PAUSED] = COLOR_YELLOW,
        [ROLLOUT_PHASE_GOING_BACK] = COLOR_YELLOW, [ROLLOUT_PHASE_ENDED] = COLOR_NONE};
    (void)fputs("state: ", stdout);
    output_text(invocation, colors[phase], bytes_of_text(rollout_phase_name(phase)));
    putchar('\n');
}

static void print_result(const struct invocation *invocation, const struct rollout_result *result)
{
    char time[LOCAL_TIME_SIZE];
    struct buf text = {0};
    rollout_format_result(result, &text);
    printf("%s  ", local_time_format(result->time, time));
    output_text(invocation, result->outcome >= ROLLOUT_UNDONE ? COLOR_RED : COLOR_GREEN,
                buf_bytes(&text));
    putchar('\n');
    buf_release(&text);
}

static void print_action(struct invocation *invocation, const struct rollout_action *action,
                         const struct bytes *other_folder)
{
    char time[LOCAL_TIME_SIZE];
    struct buf text = {0};
    if (other_folder)
        buf_append_format(&text, "\"%s\" ", rollout_path(invocation, *other_folder));
    rollout_action_format(action, &text);
    terminal_print_line(stdout, "%s  %.*s", local_time_format(action->time, time), (int)text.size,
                        (const char *)text.data);
    buf_release(&text);
}

/* Prints the last results, and the actions between them, newest first. */
static void print_events(struct rollout_command *command, const struct rollout_view *view)
{
    const struct rollout_record *record = &view->record;
    const struct rollout_result *result = record->results;
    const struct rollout_result *end =
        result + (record->result_count < RESULTS_SHOWN ? record->result_count : RESULTS_SHOWN);
    struct cursor list = cursor_of(buf_bytes(&command->actions.stored));
    struct rollout_action action;
    for (struct bytes folder; rollout_actions_next(&list, view->folder, &folder, &action);) {
        while (result < end && result->time > action.time)
            print_result(&command->invocation, result++);
        print_action(&command->invocation, &action,
                     bytes_equal(folder, view->folder) ? NULL : &folder);
    }
    while (result < end)
        print_result(&command->invocation, result++);
}

static void print_status(struct rollout_command *command, const struct rollout_view *view)
{
    const struct rollout_record *record = &view->record;
    struct invocation *invocation = &command->invocation;
    const struct roster_view *hosts = hosts_for_percentage(command, &view->record);
    struct rollout_advice advice;
    struct buf text = {0};
    print_policy(invocation, view);
    if (terminal_is_shown(stdout))
        print_phase(invocation, rollout_view_phase(view));
    if (record->state != ROLLOUT_ENDED)
        rollout_format_state(view, clock_wall_ns(clock_system()), &text);
    if (hosts) {
        buf_append_format(&text, "failures: ");
        policy_format_allowed_failures(&record->policy, view->folder, hosts, &text);
        buf_append_u8(&text, '\n');
    }
    read_advice(command, view, &advice);
    rollout_advice_format(&advice, ADVICE_ROUTINE, &text);
    rollout_advice_release(&advice);
    format_files(invocation, view, view->revision, "unconfirmed", &text);
    print_text(&text);
    print_events(command, view);
}

static void format_restart(const struct rollout_order *order, struct buf *ret)
{
    const struct rollout_record *before = &order->before.record;
    if (!order->was_needed) {
        buf_append_format(ret, "nothing to restart: no later change waits behind a running "
                               "rollout\n");
        return;
    }
    buf_append_format(ret, "stopped the rollout of ");
    rollout_format_revisions(before->first, before->target, ret);
    buf_append_format(ret, "; the folder's newest state begins at step 1\n");
}

/* Prints the results that the order has added, and what is left. */
static void print_order(struct invocation *invocation, const struct rollout_order *order)
{
    const struct rollout_record *before = &order->before.record, *after = &order->after.record;
    uint64_t count = after->confirmed_total + after->failed_total - before->confirmed_total -
                     before->failed_total;
    struct buf text = {0};
    for (size_t i = count < after->result_count ? count : after->result_count; i-- > 0;) {
        rollout_format_result(&after->results[i], &text);
        buf_append_u8(&text, '\n');
    }
    if (order->request == ROLLOUT_REQUEST_PROMOTE && order->was_needed) {
        format_files(invocation, &order->before, last_promoted(after), "promoted", &text);
        rollout_format_lost(before, &text);
    }
    if (order->request == ROLLOUT_REQUEST_RESTART)
        format_restart(order, &text);
    else if (!order->was_needed)
        buf_append_format(&text, "nothing to %s: ",
                          order->request == ROLLOUT_REQUEST_ABORT   ? "abort"
                          : order->request == ROLLOUT_REQUEST_RETRY ? "retry"
                                                                    : "promote");
    else if (order->request == ROLLOUT_REQUEST_RETRY)
        buf_append_format(&text, "cleared the lost hosts and delays\n");
    else if (rollout_order_only_hurries(order))
        buf_append_format(
            &text, "sent the remaining hosts back%s\n",
            rollout_view_base(&order->after)
                ? "; unconfirmed changes are still in the folder, and a plain abort takes them back"
                : "");
    if (after->state != ROLLOUT_ENDED && (!count || rollout_view_base(&order->after)))
        rollout_format_state(&order->after, clock_wall_ns(clock_system()), &text);
    if (after->is_promoted || rollout_is_going_back(after))
        buf_append_format(&text,
                          "the cluster continues in waves; \"concordfs rollout status\" shows "
                          "them, and \"concordfs rollout %s --at-once\" skips them\n",
                          after->is_promoted ? "promote" : "abort");
    print_text(&text);
    if (order->request == ROLLOUT_REQUEST_UNSET)
        terminal_print_line(stdout, "removed the policy of \"%s\"", invocation_path(invocation));
}

static void warn_of_missing_pin(struct invocation *invocation, const struct rollout_view *view)
{
    struct buf text = {0};
    if (!staged_files_explain_missing_pin(&invocation->client, view, &text))
        return;
    (void)fflush(stdout);
    cmd_warn("rollout", "\"%s\": %.*s", rollout_path(invocation, view->folder), (int)text.size,
             (const char *)text.data);
    buf_release(&text);
}

/* ---- actions ---- */

static int set(struct rollout_command *command)
{
    struct invocation *invocation = &command->invocation;
    struct bytes folder = buf_bytes(&command->folder);
    struct rollout_view view;
    enum err_code code = rollout_check(invocation, folder, &command->policy, &command->err);
    if (!code)
        code = rollout_set(invocation, folder, &command->policy, &view, &command->err);
    if (code)
        return invocation_fail(invocation, code, &command->err);
    if (invocation->is_json)
        print_json(command, &view, NULL, PACK_LINE);
    else
        print_policy(invocation, &view);
    warn_of_missing_pin(invocation, &view);
    return CMD_OK;
}

/* count is the number of folders that have been printed. */
static void print_view(struct rollout_command *command, const struct rollout_view *view,
                       size_t *count)
{
    struct invocation *invocation = &command->invocation;
    if ((*count)++)
        putchar(invocation->is_json ? ',' : '\n');
    if (invocation->is_json)
        print_json(command, view, NULL, PACK_VALUE);
    else
        print_status(command, view);
}

static bool has_own_pause(const struct rollout_command *command, struct bytes folder)
{
    return rollout_pauses_find(buf_bytes(&command->pauses.stored), folder, NULL);
}

static enum err_code print_folder(struct rollout_command *command, struct bytes folder,
                                  size_t *count)
{
    struct invocation *invocation = &command->invocation;
    struct rollout_view view;
    enum err_code code = rollout_view_read(&invocation->client, folder, &view, &command->err);
    if (code || !(view.mod_revision || has_own_pause(command, folder) ||
                  rollout_actions_have_folder(buf_bytes(&command->actions.stored), folder)))
        return code;
    print_view(command, &view, count);
    warn_of_missing_pin(invocation, &view);
    return ERR_OK;
}

/* Prints the pauses that overlap folder, except those that print_folder shows. */
static void print_other_pauses(struct rollout_command *command, const struct rollout_list *list,
                               struct bytes folder, size_t *count)
{
    struct cursor cursor = cursor_of(buf_bytes(&command->pauses.stored));
    for (struct rollout_pause pause; rollout_pauses_next(&cursor, &pause);) {
        const struct bytes *policy = rollout_list_find(list, pause.folder);
        bool is_shown = policy
                            ? bytes_equal(*policy, pause.folder)
                            : command->invocation.word_count && bytes_equal(folder, pause.folder);
        struct rollout_view view = rollout_view_of_pause(&pause);
        if (!is_shown && rollout_overlaps(pause.folder, folder))
            print_view(command, &view, count);
    }
}

/* A folder without a policy may still have the results of an earlier one. */
static int status(struct rollout_command *command)
{
    struct invocation *invocation = &command->invocation;
    struct bytes folder = invocation->word_count ? buf_bytes(&command->folder) : BYTES_EMPTY;
    struct rollout_list list = {0};
    size_t count = 0;
    enum err_code code = rollout_list_read(&invocation->client, &list, &command->err);
    if (code)
        return cmd_fail_reading("rollout", code, &command->err);
    bool is_missing = invocation->word_count && !rollout_list_find(&list, folder);
    (void)fputs(invocation->is_json ? "[" : "", stdout);
    print_other_pauses(command, &list, folder, &count);
    for (size_t i = 0; i < list.count && !code; i++)
        if (rollout_overlaps(list.folders[i], folder))
            code = print_folder(command, list.folders[i], &count);
    if (is_missing)
        code = print_folder(command, folder, &count);
    rollout_list_release(&list);
    if (code)
        return cmd_fail_reading("rollout", code, &command->err);
    if (invocation->is_json)
        puts("]");
    else if (!count && is_missing)
        print_policy(invocation,
                     &(struct rollout_view){.folder = folder, .record.state = ROLLOUT_ENDED});
    else if (!count)
        puts("no folder has a policy");
    return is_missing ? CMD_NOT_FOUND : CMD_OK;
}

static enum err_code read_lists(struct rollout_command *command)
{
    struct client *client = &command->invocation.client;
    enum err_code code = pause_list_read(client, false, &command->pauses, &command->err);
    return code ? code : action_list_read(client, &command->actions, &command->err);
}

/* Prints the result of "pause" or "resume". */
static int print_pause(struct rollout_command *command, const char *text)
{
    struct invocation *invocation = &command->invocation;
    struct rollout_view view;
    if (!invocation->is_json) {
        terminal_print_line(stdout, "%s: %s", invocation_path(invocation), text);
        return CMD_OK;
    }
    enum err_code code =
        rollout_view_read(&invocation->client, buf_bytes(&command->folder), &view, &command->err);
    if (!code)
        code = read_lists(command);
    if (code)
        return cmd_fail_reading("rollout", code, &command->err);
    print_json(command, &view, NULL, PACK_LINE);
    return CMD_OK;
}

static int pause_folder(struct rollout_command *command)
{
    struct invocation *invocation = &command->invocation;
    enum err_code code =
        pause_begin(invocation, buf_bytes(&command->folder), &command->action, &command->err);
    return code ? invocation_fail(invocation, code, &command->err)
                : print_pause(command, "paused; pipelines cannot change it, and rollouts wait");
}

static int resume_folder(struct rollout_command *command)
{
    struct invocation *invocation = &command->invocation;
    enum err_code code =
        pause_end(invocation, buf_bytes(&command->folder), &command->action, &command->err);
    return code ? invocation_fail(invocation, code, &command->err)
                : print_pause(command, "resumed");
}

static int submit(struct rollout_command *command, enum rollout_request request)
{
    struct invocation *invocation = &command->invocation;
    struct rollout_order order = {.request = request,
                                  .may_promote = command->is_forced,
                                  .is_at_once = command->is_at_once,
                                  .action = command->action};
    enum err_code code =
        rollout_submit(invocation, buf_bytes(&command->folder), &order, &command->err);
    if (!code && invocation->is_json)
        code = read_lists(command);
    if (code)
        return invocation_fail(invocation, code, &command->err);
    if (invocation->is_json)
        print_json(command, &order.after, &order, PACK_LINE);
    else
        print_order(invocation, &order);
    const struct rollout_record *after = &order.after.record;
    if (request != ROLLOUT_REQUEST_ABORT || !order.was_needed ||
        rollout_order_only_hurries(&order) || !rollout_unconfirmed_failure(after))
        return CMD_OK;
    (void)fflush(stdout);
    if (staged_files_is_undo_impossible(&invocation->client, &order.after)) {
        terminal_print_line(stderr, "concordfs rollout: nothing was undone, because the confirmed "
                                    "files are compacted; correct the folder with a new change");
        return CMD_FAILED;
    }
    terminal_print_line(
        stderr,
        "concordfs rollout: nothing was undone; a second abort undoes all changes "
        "after revision %" PRId64
        ", which \"concordfs log\" shows; \"concordfs rollout retry\" rolls them out instead",
        after->base);
    return CMD_FAILED;
}

static const struct action {
    const char *name;
    int (*run)(struct rollout_command *command); /* NULL: it submits request */
    enum rollout_request request;
    enum rollout_action_kind recorded;
} actions[] = {
    {"set", .run = set},
    {"status", .run = status},
    {"pause", .run = pause_folder, .recorded = ROLLOUT_ACTION_PAUSE},
    {"resume", .run = resume_folder, .recorded = ROLLOUT_ACTION_RESUME},
    {"promote", .request = ROLLOUT_REQUEST_PROMOTE, .recorded = ROLLOUT_ACTION_PROMOTE},
    {"abort", .request = ROLLOUT_REQUEST_ABORT, .recorded = ROLLOUT_ACTION_ABORT},
    {"restart", .request = ROLLOUT_REQUEST_RESTART, .recorded = ROLLOUT_ACTION_RESTART},
    {"retry", .request = ROLLOUT_REQUEST_RETRY, .recorded = ROLLOUT_ACTION_RETRY},
    {"unset", .request = ROLLOUT_REQUEST_UNSET},
};

/* Outside a mount, "status" prints folders as keys, so the other actions accept these keys too.
 * Opens name as a key if it is no path in a mount, and the member has a record, pause or action of
 * exactly that folder. */
static bool open_listed_key(struct invocation *invocation, const char *name)
{
    struct rollout_overview overview = {0};
    struct buf folder = {0};
    bool is_listed =
        invocation_try_open_key(invocation, name) &&
        !rollout_overview_read(&invocation->client, false, &overview, &(struct err){0});
    rollout_folder_of_scope(&invocation->location.scope, &folder);
    is_listed = is_listed && (rollout_overview_find(&overview, buf_bytes(&folder)) ||
                              rollout_pauses_find(overview.pauses, buf_bytes(&folder), NULL) ||
                              rollout_actions_have_folder(overview.actions, buf_bytes(&folder)));
    rollout_overview_release(&overview);
    buf_release(&folder);
    return is_listed;
}

static int open_folder(struct invocation *invocation)
{
    if (!invocation->word_count)
        return invocation_open_anywhere(invocation);
    return open_listed_key(invocation, invocation->words[0])
               ? CMD_OK
               : invocation_open(invocation, invocation->words[0]);
}

static int run(struct rollout_command *command, const struct action *action)
{
    struct invocation *invocation = &command->invocation;
    if (invocation->word_count > 1)
        return cmd_usage("rollout", "too many arguments");
    if (invocation->word_count ? !invocation->words[0][0] : action->run != status)
        return cmd_usage("rollout", "DIR is missing");
    if (action->run == pause_folder && !(command->reason && command->reason[0]))
        return cmd_usage("rollout", "-m REASON is missing; it tells your colleagues why their "
                                    "pipelines fail");
    int result = open_folder(invocation);
    if (result == CMD_OK && (action->run == set || action->run == pause_folder))
        result = path_slips_check_key(invocation);
    if (result != CMD_OK)
        return result;
    /* This refuses a client mount, in whose copy every policy would seem to be absent. */
    enum err_code code = client_read_level(&invocation->client, &(unsigned){0}, &command->err);
    bool reads_backup = code == ERR_READ_ONLY && action->run == status;
    if (code && !reads_backup)
        return cmd_fail_reading("rollout", code, &command->err);
    code = read_lists(command);
    if (!code && action->recorded)
        code = signature_make(&invocation->client, action->recorded, command->reason,
                              &command->action, &command->err);
    if (code)
        return cmd_fail_reading("rollout", code, &command->err);
    rollout_folder_of_scope(&invocation->location.scope, &command->folder);
    return action->run ? action->run(command) : submit(command, action->request);
}

static int rollout_main(void *state, struct command_line *line)
{
    struct rollout_command *command = state;
    int result = line->action < 0 ? cmd_usage("rollout", "an action is missing")
                                  : run(command, &actions[line->action]);
    survey_free(command->survey);
    buf_release(&command->folder);
    pause_list_release(&command->pauses);
    buf_release(&command->actions.stored);
    return invocation_finish(&command->invocation, result);
}

COMMAND(rollout, CMD_GROUP_HOSTS, "set|status|pause|.. [DIR]",
        "send the changes of a folder to its hosts in steps", help, options, rollout_main,
        CMD_STATE(struct rollout_command), CMD_ACTIONS(actions), CMD_OPERANDS("DIR", INT_MAX),
        .parse = invocation_parse);
