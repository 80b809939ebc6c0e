#include <stdlib.h>

#include "cluster/client/client.h"
#include "cluster/command/arguments/mount_path.h"
#include "cluster/command/arguments/revision_argument.h"
#include "cluster/command/cmd.h"
#include "cluster/command/history/reader.h"
#include "cluster/command/output/terminal.h"
#include "cluster/command/web/call_jansson.h"
#include "cluster/command/web/request.h"
#include "proto/base/limits.h"

/* ---- typed paths ---- */

/* Finds the key that a user means by a path on the page.
 *
 * The text is a key if the history knows one of that name. Otherwise it may be a path as a shell on
 * the member's host has it: absolute, below "~", or relative to the root of the member's mount.
 */

/* Returns true if key exists or may have existed. After an error it returns true as well, and
 * leaves it to the request for that key to report the error. */
static bool is_known(struct client *client, struct bytes key)
{
    struct err ignored;
    bool has_existed = false;
    return reader_has_existed(client, revision_argument_scope(key), true, &has_existed, &ignored) ||
           has_existed;
}

/* Appends the key; a final '/' stays. If the history knows the text in neither way, it appends the
 * text and returns false. Needs no quorum. */
static bool typed_path_find_key(struct client *client, struct bytes text, struct buf *ret)
{
    struct buf plain = {0}, key = {0};
    if (text.size == 0 || is_known(client, text)) {
        buf_append(ret, text);
        return true;
    }
    /* The text is no key as it is. It may have been copied with its \xHH escapes, or be a path. */
    terminal_unescape(text, &plain);
    buf_assign(&key, buf_bytes(&plain));
    bool is_found =
        (plain.size < text.size && is_known(client, buf_bytes(&key))) ||
        (mount_path_find_key(client, buf_bytes(&plain), &key) && is_known(client, buf_bytes(&key)));
    buf_append(ret, is_found ? buf_bytes(&key) : text);
    buf_release(&plain);
    buf_release(&key);
    return is_found;
}

/* ---- calls ---- */

struct bytes call_parameter(struct web_call *call, const char *name)
{
    struct bytes query = call->query, found = BYTES_EMPTY;
    struct buf value = {0};
    if (web_next_parameter(&query, name, &value)) {
        buf_append_u8(&value, 0);
        found = arena_copy(&call->arena, buf_bytes(&value));
        found.size--;
    }
    buf_release(&value);
    return found;
}

struct bytes call_path(struct web_call *call)
{
    struct buf key = {0};
    if (!typed_path_find_key(&call->client, call_parameter(call, "path"), &key))
        json_object_set_new(call->response, "isUnknown", json_true());
    struct bytes path = arena_copy(&call->arena, buf_bytes(&key));
    buf_release(&key);
    return path;
}

int64_t call_number(struct web_call *call, const char *name, int64_t minimum, int64_t maximum,
                    int64_t fallback)
{
    const char *text = (const char *)call_parameter(call, name).data;
    long long number;
    return text && cmd_parse_number(text, minimum, maximum, &number) == ERR_OK ? number : fallback;
}

struct history_scope call_pin_scope(struct web_call *call, struct history_scope scope)
{
    struct bytes pinned = call_parameter(call, "pinned");
    struct history_scope outer = revision_argument_scope(pinned);
    return pinned.data && history_scope_contains(&outer, scope.key) ? outer : scope;
}

enum err_code call_revision(struct web_call *call, const char *name, const char *fallback,
                            const struct history_scope *scope, enum revision_use use,
                            struct revision_argument *ret)
{
    struct bytes given = call_parameter(call, name);
    const char *text = given.size ? (const char *)given.data : fallback;
    struct history_scope where = call_pin_scope(call, *scope);
    struct err warning;
    enum err_code code = revision_argument_find(&call->client, text, &where, use, ret, &call->err);
    if (!code && revision_argument_resembles_time(text, &warning))
        json_object_set_new(call->response, "warning", web_line(bytes_of_text(warning.text)));
    if (!code && use == REVISION_TO_READ && ret->revision == 0)
        return err_set(&call->err, ERR_INVALID, "revisions begin with 1");
    return code;
}

bool call_reveals(const struct web_call *call, struct bytes key)
{
    struct bytes query = call->query;
    struct buf value = {0};
    bool is_found = false;
    while (!is_found && web_next_parameter(&query, "reveal", &value))
        is_found = bytes_equal(buf_bytes(&value), key);
    buf_release(&value);
    return is_found;
}

static json_t *take_string(struct buf *text)
{
    json_t *string = json_stringn(text->size ? (const char *)text->data : "", text->size);
    buf_release(text);
    return string;
}

static json_t *escaped(struct bytes text, enum terminal_kind kind)
{
    struct buf shown = {0};
    terminal_escape(text, kind, &shown);
    return take_string(&shown);
}

json_t *web_line(struct bytes text)
{
    return escaped(text, TERMINAL_NAME);
}

json_t *web_text(struct bytes text)
{
    return escaped(text, TERMINAL_TEXT);
}

json_t *web_take_line(struct buf *text)
{
    json_t *string = web_line(buf_bytes(text));
    buf_release(text);
    return string;
}

json_t *web_key(struct bytes key, bool is_directory)
{
    struct buf encoded = {0};
    web_encode(key, &encoded);
    if (is_directory)
        buf_append_u8(&encoded, '/');
    return take_string(&encoded);
}

json_t *web_time(kv_time time)
{
    return time ? json_integer(time / NS_PER_MS) : json_null();
}

/* Sets *is_found if scope is a folder at revision (0: the newest). It never clears it. */
static enum err_code find_folder(struct web_call *call, struct history_scope scope, kv_rev revision,
                                 bool *is_found)
{
    struct history_result result;
    struct history_query query = {.kind = HISTORY_LIST,
                                  .scope = scope,
                                  .serializable = true,
                                  .revision = revision,
                                  .limit = 1};
    enum err_code code = client_query_history(&call->client, &query, &result, &call->err);
    *is_found |= code == ERR_OK;
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

enum err_code call_add_restore(struct web_call *call, const char *when, kv_rev revision,
                               struct bytes path, json_t *commands)
{
    struct history_scope scope = revision_argument_scope(path);
    bool did_exist = false, is_folder = false;
    if (path.size == 0 || memchr(path.data, 0, path.size))
        return ERR_OK;
    struct revision_argument found;
    enum err_code code = revision_argument_is_number(when, &found.revision)
                             ? ERR_OK
                             : revision_argument_find(&call->client, when, &scope, REVISION_TO_READ,
                                                      &found, &call->err);
    if (!code && found.revision != revision) /* a folder further down has a pin of the same name */
        return ERR_OK;
    if (!code)
        code = reader_exists(&call->client, scope, revision, &did_exist, &call->err);
    /* The command gets --dry-run if path was a folder then, or is one now. */
    if (!code)
        code = find_folder(call, scope, revision, &is_folder);
    if (!code)
        code = find_folder(call, scope, 0, &is_folder);
    struct buf command = {0};
    char *word = bytes_to_text(path);
    buf_append_format(&command, "concordfs restore%s --data", is_folder ? " --dry-run" : "");
    terminal_shell_word(call->data, &command);
    /* Restoring a path that did not exist deletes it, which needs --force. "--" keeps a path that
     * begins with '-' from being read as an option. */
    buf_append_format(&command, "%s%s", did_exist ? "" : " --force", word[0] == '-' ? " --" : "");
    terminal_shell_word(when, &command);
    terminal_shell_word(word, &command);
    free(word);
    json_array_append_new(commands, json_pack("{so so sb sb}", "text", take_string(&command),
                                              "path", web_key(path, false), "isDryRun", is_folder,
                                              "deletes", !did_exist));
    return code;
}

/* ---- erased versions that pins still show ---- */

struct erased_version {
    json_t *object;
    const char *name;
    struct bytes key;
    uint64_t file_id;
    kv_rev origin;
};

void call_note_erased(struct web_call *call, json_t *object, const char *name, struct bytes key,
                      const struct history_state *state)
{
    if (!state->is_erased)
        return;
    struct erased_version version = {json_incref(object), name, arena_copy(&call->arena, key),
                                     state->meta.file_id, state->meta.origin};
    buf_append(&call->erased, bytes_of(&version, sizeof version));
}

static enum err_code name_pin(struct web_call *call, const struct history_pin *pin,
                              const struct erased_version *version)
{
    struct history_state pinned;
    if (pin->source < version->origin || !history_scope_contains(&pin->scope, version->key) ||
        json_object_get(version->object, version->name))
        return ERR_OK;
    enum err_code code =
        reader_find_file(&call->client, version->key, pin->revision, &pinned, &call->err);
    if (!code && pinned.exists && pinned.meta.file_id == version->file_id &&
        pinned.meta.origin == version->origin)
        json_object_set_new(version->object, version->name, web_line(pin->name));
    return code == ERR_COMPACTED ? ERR_OK : code; /* the pin has just been released */
}

enum err_code call_name_pins(struct web_call *call)
{
    const struct erased_version *versions = (const void *)call->erased.data;
    size_t count = call->erased.size / sizeof *versions;
    struct history_query query = {
        .kind = HISTORY_PINS, .scope.kind = HISTORY_EVERYTHING, .serializable = true};
    struct history_result result;
    enum err_code code =
        count ? client_query_history(&call->client, &query, &result, &call->err) : ERR_OK;
    if (code || !count)
        return code;
    const struct history_pin *pins = history_pins_copy(result.pins, result.count, &call->arena);
    for (size_t pin = 0; pin < result.count; pin++)
        for (size_t i = 0; i < count && !code; i++)
            code = name_pin(call, &pins[pin], &versions[i]);
    return code;
}

void call_forget_erased(struct web_call *call)
{
    const struct erased_version *versions = (const void *)call->erased.data;
    for (size_t i = 0; i < call->erased.size / sizeof *versions; i++)
        json_decref(versions[i].object);
    buf_release(&call->erased);
}
