#include "cluster/command/web/entry_jansson.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cluster/command/history/describe.h"
#include "cluster/command/history/erased.h"
#include "cluster/command/hosts/rollout_view.h"
#include "cluster/command/output/terminal.h"

#define COMMAND_CHANGES_MAX 12 /* that an expanded entry names */

const struct location web_keys = {0};

json_t *web_change(struct web_call *call, const struct file_change *change)
{
    const struct history_difference *difference = &change->difference;
    struct buf text = {0};
    describe_change(&web_keys, change, &text);
    const struct history_state *erased = erased_version_of(change);
    json_t *object = json_pack("{ss so so so sb}", "kind", describe_kind(change->kind), "key",
                               web_key(difference->key, difference->is_directory), "from",
                               web_key(change->from, difference->is_directory), "text",
                               web_take_line(&text), "isErased", erased != NULL);
    if (erased)
        call_note_erased(call, object, "pin", difference->key, erased);
    return object;
}

static bool is_within(const struct log_entry *entry, struct bytes folder)
{
    struct history_scope scope = revision_argument_scope(folder);
    for (size_t i = 0; i < entry->change_count; i++) {
        const struct file_change *change = &entry->changes[i];
        if (!history_scope_contains(&scope, change->difference.key) ||
            (change->from.size && !history_scope_contains(&scope, change->from)))
            return false;
    }
    return !entry->is_cut; /* the changes that were not read may be elsewhere */
}

/* Returns the revision with which a failed rollout has undone entry, which begins at the revision
 * first; or 0. A record has only the last ROLLOUT_RESULTS_MAX results of its folder. */
static kv_rev find_rollback(const struct web_call *call, const struct log_entry *entry,
                            kv_rev first)
{
    for (size_t i = 0; i < call->rollouts.count; i++) {
        const struct rollout_view *view = &call->rollouts.views[i];
        const struct rollout_result *result = rollout_result_of(&view->record, entry->revision);
        if (result && result->outcome == ROLLOUT_UNDONE && result->undo > entry->revision &&
            result->first <= first && is_within(entry, view->folder))
            return result->undo;
    }
    return 0;
}

void call_read_rollouts(struct web_call *call)
{
    if (rollout_overview_read(&call->client, true, &call->rollouts, &(struct err){0}) != ERR_OK)
        CHECK(call->rollouts.count == 0);
}

json_t *web_entry(struct web_call *call, const struct log_entry *entry, kv_rev first,
                  size_t named_count)
{
    kv_rev rollback = find_rollback(call, entry, first);
    struct buf author = {0}, action = {0};
    json_t *changes = json_array();
    for (size_t i = 0; i < entry->change_count && i < named_count; i++)
        json_array_append_new(changes, web_change(call, &entry->changes[i]));
    describe_author(entry->has_note ? &entry->note : NULL, &author);
    describe_action(&entry->note, &action);
    return json_pack("{sI so so so so so sI sb so}", "revision", (json_int_t)entry->revision,
                     "time", web_time(entry->time), "author", web_take_line(&author), "action",
                     web_take_line(&action), "message", web_line(entry->note.message), "changes",
                     changes, "count", (json_int_t)entry->change_count, "isCut", entry->is_cut,
                     "undoneBy", rollback ? json_integer(rollback) : json_null());
}

/* Returns the "concordfs undo" for the command that made revision, limited to path unless that is
 * empty. Returns null for a path with a NUL, which no shell can pass. */
static json_t *undo_of(const struct web_call *call, kv_rev revision, struct bytes path)
{
    struct buf command = {0};
    if (path.size && memchr(path.data, 0, path.size))
        return json_null();
    buf_append(&command, BYTES_LITERAL("concordfs undo --data"));
    terminal_shell_word(call->data, &command);
    buf_append_format(&command, " %" PRId64, revision);
    if (path.size) {
        char *word = bytes_to_text(path);
        buf_append(&command, bytes_of_text(word[0] == '-' ? " --" : ""));
        terminal_shell_word(word, &command);
        free(word);
    }
    return web_take_line(&command);
}

json_t *web_command_entry(struct web_call *call, const struct command_entry *entry,
                          struct bytes path, bool offers_undo)
{
    const struct log_entry *net = &entry->net;
    struct buf summary = {0};
    bool is_folder = false;
    /* path is the filter of the log. If it does not contain all changes, because the files had
     * other names then or were renamed across its border, the key that does contain them replaces
     * it. */
    struct bytes common = command_common_key(net->changes, net->change_count, &is_folder);
    struct history_scope scope = revision_argument_scope(path);
    if (path.size && !history_scope_contains(&scope, common))
        path = common.size ? common : BYTES_LITERAL("/");
    command_summarize(&web_keys, net->changes, net->change_count, &summary);
    json_t *object = web_entry(call, net, entry->revisions[0], COMMAND_CHANGES_MAX);
    bool needs_erased = erased_prevents_undo(net->changes, net->change_count);
    if (needs_erased)
        json_object_set_new(object, "erasedIn", web_key(common, is_folder));
    offers_undo &= !needs_erased;
    json_object_update_new(
        object, json_pack("{so sI sI so sb so}", "summary", web_take_line(&summary), "first",
                          (json_int_t)entry->revisions[0], "revisionCount",
                          (json_int_t)entry->revision_count, "path", web_key(path, false),
                          "isPartial", entry->is_partial, "undo",
                          offers_undo ? undo_of(call, net->revision, path) : json_null()));
    return object;
}

enum err_code call_bounds(struct web_call *call, const struct history_scope *scope,
                          kv_rev *ret_since, kv_rev *ret_until)
{
    struct revision_argument since = {0}, until = {0}, now = {0};
    enum err_code code = call_revision(call, "since", "0", scope, REVISION_SINCE, &since);
    if (!code)
        code = call_revision(call, "until", "now", scope, REVISION_BOUND, &until);
    if (!code)
        code = revision_argument_find(&call->client, "now", NULL, REVISION_BOUND, &now, &call->err);
    *ret_since = since.revision;
    *ret_until = until.revision < now.revision ? until.revision : now.revision;
    return code;
}

void call_add_floor(struct web_call *call, const struct change_log *log)
{
    kv_time time = 0;
    kv_rev floor = change_log_floor(log, &time);
    if (floor)
        json_object_set_new(
            call->response, "floor",
            json_pack("{sI so}", "revision", (json_int_t)floor, "time", web_time(time)));
}

enum err_code call_add_omitted(struct web_call *call, const struct change_log *log,
                               struct history_scope scope)
{
    kv_rev omitted = 0;
    enum err_code code = change_log_find_omitted(log, scope, &omitted, &call->err);
    if (omitted)
        json_object_set_new(call->response, "omitted", json_integer(omitted));
    return code;
}
