/* The requests commands and deleted, which read the history as commands. */
#include "cluster/client/patience.h"
#include "cluster/command/web/entry_jansson.h"

#define DELETED_MAX 20 /* in a page */
#define DELETED_SEARCH_MS 500

/* The query of a log that begins at the parameter "after". Its until is 0 if nothing can match. */
static enum err_code read_query(struct web_call *call, const struct history_scope *scope,
                                struct command_query *ret)
{
    kv_rev since, until;
    enum err_code code = call_bounds(call, scope, &since, &until);
    if (code)
        return code;
    call_read_rollouts(call);
    /* "after" is the last revision of the previous page, so this one ends just below it. The first
     * page ends at until. */
    kv_rev ended_by = call_number(call, "after", 1, until, until + 1) - 1;
    *ret = (struct command_query){.scopes = scope,
                                  .scope_count = 1,
                                  .since = since,
                                  .until = since < ended_by ? until : 0,
                                  .ended_by = ended_by,
                                  .author = (const char *)call_parameter(call, "author").data,
                                  .is_local = true};
    return ERR_OK;
}

/* Adds where the next page begins, or else where the history does. */
static void add_position(struct web_call *call, const struct command_log *log, bool is_folder)
{
    kv_rev position = command_log_position(log);
    if (position)
        json_object_set_new(call->response, "next",
                            json_pack("{sI so}", "revision", (json_int_t)position + 1, "path",
                                      web_key(command_log_name(log, 0), is_folder)));
    else
        call_add_floor(call, command_log_source(log, 0));
}

/* ---- commands ---- */

enum err_code web_commands(struct web_call *call)
{
    struct bytes path = call_path(call);
    struct history_scope scope = revision_argument_scope(path);
    struct command_query query;
    json_t *entries = json_array();
    json_object_set_new(call->response, "entries", entries);
    enum err_code code = read_query(call, &scope, &query);
    if (code || !query.until)
        return code;
    /* A bound may cut a command, and the undo would revert more than is shown. */
    bool is_whole = !call_parameter(call, "since").size && !call_parameter(call, "until").size;
    int64_t until_ms = deadline_after_ms(WEB_SEARCH_MS);
    struct command_log *log = command_log_new(&call->client, &query);
    const struct command_entry *entry = NULL;
    command_log_set_deadline(log, until_ms);
    while ((code = command_log_next(log, &entry, &call->err)) == ERR_OK && entry) {
        json_array_append_new(entries, web_command_entry(call, entry, path, is_whole));
        if (json_array_size(entries) == WEB_ENTRIES_MAX || deadline_left_ms(until_ms) == 0)
            break;
    }
    if (!code) {
        add_position(call, log, path.size > scope.key.size);
        code = call_add_omitted(call, command_log_source(log, 0), scope);
    }
    command_log_free(log);
    return code;
}

/* ---- deleted ---- */

struct deletions {
    struct web_call *call;
    kv_rev newest;
    json_t *rows;
    struct change_list listed; /* one for each row */
    size_t unlisted_count;
    int64_t until_ms;
};

/* Returns the row that already lists change, or NULL. The rows from first on are of the current
 * command, and one of them also covers what is below its folder. A row of a later command covers
 * only its own key. */
static struct file_change *find_row(struct deletions *deletions, size_t first,
                                    const struct file_change *change)
{
    struct bytes key = change->difference.key;
    for (size_t i = 0; i < deletions->listed.count; i++) {
        struct file_change *row = &deletions->listed.items[i];
        struct history_scope scope = {HISTORY_TREE, row->difference.key};
        if (i >= first ? history_scope_contains(&scope, key) : bytes_equal(scope.key, key))
            return row;
    }
    return NULL;
}

/* Adds a row for change, unless it has one or the key exists again. A folder is shown as it was
 * before the command deleted the first thing in it. */
static enum err_code note_deletion(struct deletions *deletions, size_t first,
                                   const struct file_change *change)
{
    struct web_call *call = deletions->call;
    struct file_change *row = find_row(deletions, first, change);
    bool is_back = false;
    if (row) {
        if (change->before_revision < row->before_revision)
            row->before_revision = change->before_revision;
        return ERR_OK;
    }
    if (deletions->listed.count == DELETED_MAX) {
        deletions->unlisted_count++;
        return ERR_OK;
    }
    enum err_code code =
        reader_exists(&call->client, (struct history_scope){HISTORY_TREE, change->difference.key},
                      deletions->newest, &is_back, &call->err);
    if (!code && !is_back)
        change_list_add(&deletions->listed, &change->difference, change->before_revision,
                        change->after_revision);
    return code;
}

/* Finds whether the name of row has changed since its deletion, so that it had a later version. The
 * search below a large folder can take several requests, and gives up at the page's deadline. */
static enum err_code find_later_change(const struct deletions *deletions,
                                       const struct file_change *row, bool *ret)
{
    struct web_call *call = deletions->call;
    struct history_result log;
    struct history_query query = {
        .kind = HISTORY_LOG,
        .scope = {row->difference.is_directory ? HISTORY_TREE : HISTORY_FILE, row->difference.key},
        .serializable = true,
        .revision = deletions->newest,
        .limit = 1};
    do {
        enum err_code code = client_query_history(&call->client, &query, &log, &call->err);
        if (code)
            return code;
        query.revision = log.next;
    } while (!log.count && log.next > row->after_revision && deadline_left_ms(deletions->until_ms));
    *ret = log.count && log.points[0].revision > row->after_revision;
    return ERR_OK;
}

static enum err_code add_deletions(struct deletions *deletions, const struct command_entry *command)
{
    const struct log_entry *entry = &command->net;
    size_t first = deletions->listed.count;
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < entry->change_count && !code; i++)
        if (entry->changes[i].kind == CHANGE_DELETED)
            code = note_deletion(deletions, first, &entry->changes[i]);
    for (size_t i = first; i < deletions->listed.count && !code; i++) {
        const struct file_change *row = &deletions->listed.items[i];
        bool is_earlier = false;
        code = find_later_change(deletions, row, &is_earlier);
        json_t *object = json_pack(
            "{so sI sb sb so}", "key", web_key(row->difference.key, row->difference.is_directory),
            "at", (json_int_t)row->before_revision, "isErased", row->difference.before.is_erased,
            "isEarlier", is_earlier, "entry",
            web_entry(deletions->call, entry, command->revisions[0], 0));
        call_note_erased(deletions->call, object, "pin", row->difference.key,
                         &row->difference.before);
        json_array_append_new(deletions->rows, object);
    }
    return code;
}

enum err_code web_deleted(struct web_call *call)
{
    struct bytes path = call_path(call);
    struct history_scope scope = revision_argument_scope(path);
    struct command_query query;
    struct deletions deletions = {.call = call, .rows = json_array()};
    json_object_set_new(call->response, "deleted", deletions.rows);
    enum err_code code = read_query(call, &scope, &query);
    if (code || !query.until)
        return code;
    query.only_deletions = true;
    deletions.until_ms = deadline_after_ms(DELETED_SEARCH_MS);
    struct command_log *log = command_log_new(&call->client, &query);
    const struct command_entry *entry = NULL;
    deletions.newest = query.until;
    command_log_set_deadline(log, deletions.until_ms);
    do {
        code = command_log_next(log, &entry, &call->err);
        if (!code && entry)
            code = add_deletions(&deletions, entry);
    } while (!code && entry && deletions.listed.count < DELETED_MAX &&
             deadline_left_ms(deletions.until_ms));
    if (!code)
        add_position(call, log, path.size > scope.key.size);
    json_object_set_new(call->response, "unlisted",
                        json_integer((json_int_t)deletions.unlisted_count));
    change_list_release(&deletions.listed);
    command_log_free(log);
    return code;
}
