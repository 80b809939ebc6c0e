/* The requests log and diff (api.h).
 *
 * A diff shows one revision (diff_revision), one command (diff_command), or the difference between
 * two points (diff_range). Each file comes with its patch, unless it is private, and with the
 * "concordfs restore" commands that would revert it. The member of the response named "commands"
 * has these command lines, and not commands of the history. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/client/patience.h"
#include "cluster/command/history/describe.h"
#include "cluster/command/history/patch.h"
#include "cluster/command/web/entry_jansson.h"
#include "cluster/command/web/privacy.h"

#define NAMED_CHANGES_MAX 4 /* of an entry */
#define FILES_MAX 20        /* of a diff */
#define PATCH_BYTES_MAX (64 * KIB)
#define NUMBER_SIZE 24

/* ---- log ---- */

static enum err_code read_log(struct web_call *call, struct change_log *log, bool is_folder)
{
    const char *author = (const char *)call_parameter(call, "author").data;
    size_t limit = (size_t)call_number(call, "limit", 1, WEB_ENTRIES_MAX, WEB_ENTRIES_MAX);
    int64_t until_ms = deadline_after_ms(WEB_SEARCH_MS);
    json_t *entries = json_array();
    const struct log_entry *entry = NULL;
    enum err_code code;
    json_object_set_new(call->response, "entries", entries);
    while ((code = change_log_next(log, &entry, &call->err)) == ERR_OK && entry) {
        if (!author || describe_author_matches(entry->has_note ? &entry->note : NULL, author))
            json_array_append_new(entries,
                                  web_entry(call, entry, entry->revision, NAMED_CHANGES_MAX));
        if (json_array_size(entries) == limit || deadline_left_ms(until_ms) == 0)
            break;
    }
    if (!code && !entry)
        call_add_floor(call, log);
    if (!code && entry)
        json_object_set_new(call->response, "next",
                            json_pack("{sI so so}", "revision", (json_int_t)entry->revision, "time",
                                      web_time(entry->time), "path",
                                      web_key(change_log_name(log), is_folder)));
    return code;
}

enum err_code web_log(struct web_call *call)
{
    struct bytes path = call_path(call);
    struct history_scope scope = call_parameter(call, "file").size
                                     ? (struct history_scope){HISTORY_FILE, path}
                                     : revision_argument_scope(path);
    kv_rev since, until;
    enum err_code code = call_bounds(call, &scope, &since, &until);
    if (code)
        return code;
    call_read_rollouts(call);
    kv_rev last = call_number(call, "after", 1, until, until + 1) - 1;
    if (since >= last) {
        json_object_set_new(call->response, "entries", json_array());
        return ERR_OK;
    }
    struct change_log *log = change_log_new(&call->client, scope, since, last);
    change_log_skim(log);
    code = read_log(call, log, path.size > scope.key.size);
    if (!code)
        code = call_add_omitted(call, log, scope);
    change_log_free(log);
    return code;
}

/* ---- diff ---- */

struct diff {
    struct web_call *call;
    kv_rev revision;    /* that commands restore */
    const char *before; /* that revision as an argument: a number, or the name of a pin */
    struct patch_writer writer;
    struct privacy privacy;
    json_t *files;
    int64_t until_ms;
};

static bool is_full(const struct diff *diff)
{
    size_t count = json_array_size(diff->files);
    return count >= FILES_MAX || (count && deadline_left_ms(diff->until_ms) == 0);
}

static enum err_code may_show(struct diff *diff, const struct file_change *change, bool *ret)
{
    const struct history_difference *difference = &change->difference;
    struct err *err = &diff->call->err;
    *ret = true;
    if (difference->is_directory || call_reveals(diff->call, difference->key))
        return ERR_OK;
    enum err_code code = privacy_check(
        &diff->privacy, change->kind == CHANGE_RENAMED ? change->from : difference->key,
        change->before_revision, &difference->before, ret, err);
    return code ? code
                : privacy_check(&diff->privacy, difference->key, change->after_revision,
                                &difference->after, ret, err);
}

/* The key of the root is empty, but an empty path means all keys, also those outside the root. */
static struct bytes path_of(const struct file_change *change)
{
    return change->difference.key.size ? change->difference.key : BYTES_LITERAL("/");
}

/* Adds to object the command lines that restore the paths first and second. An empty path gets
 * none. */
static enum err_code add_commands(struct diff *diff, json_t *object, struct bytes first,
                                  struct bytes second)
{
    json_t *commands = json_array();
    json_object_set_new(object, "commands", commands);
    enum err_code code =
        call_add_restore(diff->call, diff->before, diff->revision, first, commands);
    return code ? code
                : call_add_restore(diff->call, diff->before, diff->revision, second, commands);
}

/* Returns the size to which a long patch is cut. That is the end of a line, because a part of a
 * line would look like a change. Only a very long line is cut in the middle. */
static size_t cut_size(struct bytes patch)
{
    size_t size = PATCH_BYTES_MAX;
    while (size > PATCH_BYTES_MAX / 2 && patch.data[size - 1] != '\n')
        size--;
    return size;
}

/* Adds the first of count changes. */
static enum err_code add_file(struct diff *diff, const struct file_change *change, size_t count)
{
    struct buf patch = {0};
    bool is_shown;
    size_t shown_count = json_array_size(diff->files);
    size_t room = shown_count < FILES_MAX ? FILES_MAX - shown_count : 1;
    diff->writer.expected = change + 1;
    diff->writer.expected_count = (count < room ? count : room) - 1;
    enum err_code code = may_show(diff, change, &is_shown);
    if (!code && is_shown)
        code = patch_append(&diff->writer, change, 1, 0, &patch, &diff->call->err);
    bool is_cut = patch.size > PATCH_BYTES_MAX;
    if (is_cut)
        patch.size = cut_size(buf_bytes(&patch));
    json_t *file = web_change(diff->call, change);
    call_note_erased(diff->call, file, "earlierPin", change->difference.key,
                     &change->difference.before);
    json_object_set_new(file, "patch", is_shown ? web_text(buf_bytes(&patch)) : json_null());
    if (change->kind == CHANGE_DELETED && !change->difference.is_directory &&
        !kv_is_pin(change->before_revision))
        json_object_set_new(file, "before", json_integer(change->before_revision));
    json_object_set_new(file, "isCut", json_boolean(is_cut));
    /* Of a rename, the other command alone would only delete the file. */
    if (change->difference.before.is_erased)
        json_object_set_new(file, "commands", json_array());
    else if (!code)
        code = add_commands(diff, file, change->from, path_of(change));
    json_array_append_new(diff->files, file);
    buf_release(&patch);
    return code;
}

static enum err_code compare(struct diff *diff, struct history_scope scope, kv_rev from, kv_rev to)
{
    struct web_call *call = diff->call;
    struct bytes last = call_parameter(call, "after");
    struct comparison comparison = {scope, from, to, .is_known = true, .is_started = last.size > 0};
    struct change_list page = {0};
    size_t index = 0;
    buf_append(&comparison.last_key, last);
    enum err_code code = reader_compare_page(&call->client, &comparison, &page, &call->err);
    for (; !code && index < page.count; index++) {
        const struct history_difference *difference = &page.items[index].difference;
        /* A key that is both a file and a folder has two changes. The next page begins after the
         * key, so they must stay together. */
        if (is_full(diff) && !bytes_equal(last, difference->key))
            break;
        last = difference->key;
        if (difference->aspects & ~(unsigned)(HISTORY_MTIME | HISTORY_LINKS))
            code = add_file(diff, &page.items[index], page.count - index);
    }
    if (index < page.count || !comparison.is_done)
        json_object_set_new(call->response, "next", web_key(last, false));
    comparison_release(&comparison);
    change_list_release(&page);
    return code;
}

/* Shortens *common, a key or a folder with its '/', until it contains key. */
static void widen(struct bytes *common, struct bytes key)
{
    struct history_scope scope = revision_argument_scope(*common);
    while (!history_scope_contains(&scope, key)) {
        *common = kv_lookup_of(scope.key).directory;
        scope = revision_argument_scope(*common);
    }
}

/* Returns the smallest path that contains the changes of entry that were read. */
static struct bytes common_path(const struct log_entry *entry)
{
    struct bytes common = path_of(entry->changes);
    for (size_t i = 0; i < entry->change_count; i++) {
        widen(&common, entry->changes[i].difference.key);
        if (entry->changes[i].from.size)
            widen(&common, entry->changes[i].from);
    }
    return common;
}

/* Lets comparison continue after the folder common, if it is inside it. */
static void skip_folder(struct comparison *comparison, struct bytes common)
{
    struct buf end = {0};
    buf_append(&end, revision_argument_scope(common).key);
    buf_append_u8(&end, '/');
    bool is_inside = bytes_starts_with(buf_bytes(&comparison->last_key), buf_bytes(&end));
    buf_append_u8(&end, UINT8_MAX);
    if (is_inside && bytes_compare(buf_bytes(&comparison->last_key), buf_bytes(&end)) < 0)
        buf_assign(&comparison->last_key, buf_bytes(&end));
    buf_release(&end);
}

/* Adds the restore command for an entry of which only the first page of changes was read (is_cut).
 * It needs the path that contains all changes, so it reads on, but skips those inside the common
 * path so far. */
static enum err_code add_large_command(struct diff *diff, struct history_scope scope,
                                       const struct log_entry *entry)
{
    struct comparison rest = {scope, entry->revision - 1, entry->revision, .is_known = true,
                              .is_started = true};
    struct bytes common = common_path(entry);
    struct change_list page = {0};
    enum err_code code = ERR_OK;
    buf_append(&rest.last_key, entry->changes[entry->change_count - 1].difference.key);
    while (!code && common.size && !rest.is_done) {
        skip_folder(&rest, common);
        change_list_clear(&page);
        code = reader_compare_page(&diff->call->client, &rest, &page, &diff->call->err);
        for (size_t i = 0; i < page.count; i++)
            widen(&common, page.items[i].difference.key);
    }
    change_list_release(&page);
    comparison_release(&rest);
    return code ? code : add_commands(diff, diff->call->response, common, BYTES_EMPTY);
}

static enum err_code add_large_entry(struct diff *diff, struct history_scope scope,
                                     const struct log_entry *entry)
{
    enum err_code code = add_large_command(diff, scope, entry);
    return code ? code : compare(diff, scope, entry->revision - 1, entry->revision);
}

static enum err_code add_entry(struct diff *diff, const struct log_entry *entry)
{
    size_t index = (size_t)call_number(diff->call, "after", 0, INT32_MAX, 0);
    enum err_code code = ERR_OK;
    if (entry->change_count > 1)
        code = add_commands(diff, diff->call->response, common_path(entry), BYTES_EMPTY);
    for (; !code && index < entry->change_count && !is_full(diff); index++)
        code = add_file(diff, &entry->changes[index], entry->change_count - index);
    if (index < entry->change_count)
        json_object_set_new(diff->call->response, "next", json_sprintf("%zu", index));
    return code;
}

static enum err_code diff_revision(struct diff *diff, struct history_scope scope)
{
    struct web_call *call = diff->call;
    struct revision_argument at;
    struct history_state root;
    const struct log_entry *entry = NULL;
    char before[NUMBER_SIZE];
    enum err_code code = call_revision(call, "revision", "now", &scope, REVISION_NUMBER, &at);
    if (!code) /* Fail if the revision before is compacted. The log would just be empty. */
        code = reader_find_file(&call->client, BYTES_LITERAL("/"),
                                at.revision > 1 ? at.revision - 1 : 0, &root, &call->err);
    if (code || at.revision < 2)
        return code;
    struct change_log *log = change_log_new(&call->client, scope, at.revision - 1, at.revision);
    change_log_skim(log);
    code = change_log_next(log, &entry, &call->err);
    if (!code && entry) {
        /* An editor's save may have begun earlier. */
        diff->revision = entry->changes[0].before_revision;
        snprintf(before, sizeof(before), "%" PRId64, diff->revision);
        diff->before = before;
        json_object_set_new(call->response, "entry",
                            web_entry(call, entry, entry->revision, NAMED_CHANGES_MAX));
        code = entry->is_cut ? add_large_entry(diff, scope, entry) : add_entry(diff, entry);
        diff->before = NULL;
    }
    change_log_free(log);
    return code;
}

/* Returns the revision before the command first changed the key of change, or anything below it. */
static kv_rev revision_before(const struct log_entry *net, const struct file_change *change)
{
    struct history_scope scope = {HISTORY_TREE, change->difference.key};
    kv_rev before = change->before_revision;
    for (size_t i = 0; i < net->change_count; i++)
        if (net->changes[i].before_revision < before &&
            history_scope_contains(&scope, net->changes[i].difference.key))
            before = net->changes[i].before_revision;
    return before;
}

static enum err_code add_command_files(struct diff *diff, const struct log_entry *net)
{
    size_t index = (size_t)call_number(diff->call, "after", 0, INT32_MAX, 0);
    char before[NUMBER_SIZE];
    enum err_code code = ERR_OK;
    diff->before = before;
    for (; !code && index < net->change_count && !is_full(diff); index++) {
        diff->revision = revision_before(net, &net->changes[index]);
        snprintf(before, sizeof(before), "%" PRId64, diff->revision);
        code = add_file(diff, &net->changes[index], net->change_count - index);
    }
    diff->before = NULL;
    if (index < net->change_count)
        json_object_set_new(diff->call->response, "next", json_sprintf("%zu", index));
    return code;
}

static enum err_code diff_command(struct diff *diff, struct bytes path)
{
    struct web_call *call = diff->call;
    struct history_scope scope = revision_argument_scope(path);
    struct revision_argument at, now = {0};
    const struct command_entry *entry = NULL;
    enum err_code code = call_revision(call, "command", "now", &scope, REVISION_NUMBER, &at);
    if (!code)
        code = revision_argument_find(&call->client, "now", NULL, REVISION_BOUND, &now, &call->err);
    if (code || at.revision < 2)
        return code;
    struct command_query query = {.scopes = &scope,
                                  .scope_count = 1,
                                  .until = now.revision,
                                  .containing = at.revision,
                                  .is_local = true};
    struct command_log *log = command_log_new(&call->client, &query);
    code = command_log_next(log, &entry, &call->err);
    if (!code && entry) {
        json_object_set_new(call->response, "command", web_command_entry(call, entry, path, true));
        diff->until_ms = deadline_after_ms(WEB_SEARCH_MS);
        code = add_command_files(diff, &entry->net);
    }
    command_log_free(log);
    return code;
}

static enum err_code diff_range(struct diff *diff, struct bytes path)
{
    struct web_call *call = diff->call;
    struct history_scope scope = revision_argument_scope(path);
    struct revision_argument from, to = {0};
    enum err_code code = call_revision(call, "from", "now", &scope, REVISION_TO_READ, &from);
    if (!code)
        code = call_revision(call, "to", "now", &scope, REVISION_TO_READ, &to);
    if (code)
        return code;
    char before[NUMBER_SIZE];
    snprintf(before, sizeof(before), "%" PRId64, from.source);
    diff->before =
        from.revision == from.source ? before : (const char *)call_parameter(call, "from").data;
    diff->revision = from.revision;
    json_object_set_new(call->response, "from", json_integer(from.source));
    json_object_set_new(call->response, "to", json_integer(to.source));
    code = compare(diff, scope, from.revision, to.revision);
    if (!code)
        code = add_commands(diff, call->response, path, BYTES_EMPTY);
    diff->before = NULL;
    return code;
}

enum err_code web_diff(struct web_call *call)
{
    struct bytes path = call_path(call);
    struct diff diff = {.call = call,
                        .writer = {.client = &call->client, .location = &web_keys},
                        .privacy = {.client = &call->client},
                        .files = json_array(),
                        .until_ms = deadline_after_ms(WEB_SEARCH_MS)};
    json_object_set_new(call->response, "files", diff.files);
    call_read_rollouts(call);
    enum err_code code = call_parameter(call, "command").size ? diff_command(&diff, path)
                         : call_parameter(call, "revision").size
                             ? diff_revision(&diff, revision_argument_scope(path))
                             : diff_range(&diff, path);
    patch_writer_release(&diff.writer);
    return code;
}
