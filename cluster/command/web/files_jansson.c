/* The requests files and download. */
#include <inttypes.h>
#include <stdlib.h>

#include "cluster/command/history/describe.h"
#include "cluster/command/history/erased.h"
#include "cluster/command/web/call_jansson.h"
#include "cluster/command/web/privacy.h"
#include "cluster/command/web/request.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"

#define NAMES_MAX 100
#define CONTENT_BYTES_MAX MIB
#define DOWNLOAD_PATIENCE_MS 30000

static json_t *attributes_of(struct web_call *call, struct bytes key,
                             const struct history_state *state)
{
    const struct meta *meta = &state->meta;
    struct buf owner = {0};
    if (meta->has_owner)
        describe_owner(meta, &owner);
    json_t *object =
        json_pack("{so ss sI so so so sb}", "key", web_key(key, meta->type == META_DIRECTORY),
                  "type", describe_type(meta->type), "size", (json_int_t)state->size, "mode",
                  meta->has_mode ? json_sprintf("%04o", meta->mode) : json_string(""), "owner",
                  web_take_line(&owner), "time", web_time(meta->has_mtime ? meta->mtime : 0),
                  "isErased", state->is_erased);
    call_note_erased(call, object, "pin", key, state);
    return object;
}

static json_t *folder_key(struct history_scope scope)
{
    return web_key(scope.key, scope.kind != HISTORY_EVERYTHING);
}

static enum err_code add_folder(struct web_call *call, struct history_scope scope, kv_rev revision)
{
    struct bytes after = call_parameter(call, "after");
    struct history_result result;
    struct history_query query = {.kind = HISTORY_LIST,
                                  .scope = scope,
                                  .serializable = true,
                                  .revision = revision,
                                  .limit = NAMES_MAX,
                                  .after = after,
                                  .has_after = after.size > 0};
    enum err_code code = client_query_history(&call->client, &query, &result, &call->err);
    if (code)
        return code;
    json_t *names = json_array();
    for (size_t i = 0; i < result.count; i++)
        json_array_append_new(
            names, attributes_of(call, result.differences[i].key, &result.differences[i].after));
    json_object_set_new(call->response, "path", folder_key(scope));
    json_object_set_new(call->response, "names", names);
    if (result.more && result.count)
        json_object_set_new(
            call->response, "next",
            web_key(kv_lookup_of(result.differences[result.count - 1].key).name, false));
    return ERR_OK;
}

/* What the parameters "path" and "at" name. */
struct file_target {
    struct bytes path;
    struct revision_argument at;
    const struct history_state *file; /* NULL: there is none */
    struct change_list copy;          /* the memory of file */
};

/* A path that ends with '/' is a file only with the parameter "file". */
static enum err_code find_target(struct web_call *call, struct file_target *ret)
{
    struct history_difference found = {0};
    *ret = (struct file_target){.path = call_path(call)};
    struct history_scope scope = revision_argument_scope(ret->path);
    enum err_code code = call_revision(call, "at", "now", &scope, REVISION_TO_READ, &ret->at);
    if (!code && ret->path.size &&
        (ret->path.size == scope.key.size || call_parameter(call, "file").size))
        code =
            reader_find_file(&call->client, ret->path, ret->at.revision, &found.after, &call->err);
    if (found.after.exists)
        ret->file = &change_list_add(&ret->copy, &found, 0, 0)->difference.after;
    return code;
}

static enum err_code may_show(struct web_call *call, struct bytes key, kv_rev revision,
                              const struct history_state *state, bool *ret)
{
    struct privacy privacy = {.client = &call->client};
    *ret = true;
    return call_reveals(call, key) ? ERR_OK
                                   : privacy_check(&privacy, key, revision, state, ret, &call->err);
}

static bool can_download(const struct history_state *state)
{
    return state->meta.type == META_FILE && state->size <= VALUE_BY_NAME_MAX;
}

/* Adds the text that replaces the content of an erased version. */
static void add_erasure(struct web_call *call, const struct history_state *state)
{
    struct erasure_cache cache = {0};
    struct buf text = {0};
    if (state->is_erased)
        erasure_describe(erasure_find(&cache, &call->client, state), &text);
    else
        buf_append(&text, BYTES_LITERAL("erased"));
    json_object_set_new(call->response, "erasure", web_take_line(&text));
    erasure_cache_release(&cache);
}

static enum err_code add_file(struct web_call *call, struct bytes key, kv_rev revision,
                              const struct history_state *state)
{
    struct buf content = {0};
    bool is_shown, is_large = state->size > CONTENT_BYTES_MAX;
    enum err_code code = may_show(call, key, revision, state, &is_shown);
    if (!code && is_shown && !is_large && !state->is_erased)
        code = reader_content(&call->client, key, revision, &content, &call->err);
    bool is_erased = state->is_erased || erased_is_cause(code, &call->err);
    if (is_erased)
        add_erasure(call, state);
    bool is_binary = content.size && memchr(content.data, 0, content.size);
    const char *withheld = !is_shown ? "private" : is_large ? "large" : is_binary ? "binary" : NULL;
    json_object_set_new(call->response, "path", web_key(key, false));
    json_object_set_new(call->response, "file", attributes_of(call, key, state));
    json_object_set_new(call->response, withheld ? "withheld" : "content",
                        withheld ? json_string(withheld) : web_text(buf_bytes(&content)));
    json_object_set_new(call->response, "canDownload",
                        json_boolean(is_shown && !is_erased && can_download(state)));
    buf_release(&content);
    return erased_is_cause(code, &call->err) ? ERR_OK : code;
}

/* Adds the pins of the folders at and below scope. */
static enum err_code add_pins(struct web_call *call, struct history_scope scope)
{
    struct history_query query = {.kind = HISTORY_PINS, .scope = scope, .serializable = true};
    struct history_result result;
    enum err_code code = client_query_history(&call->client, &query, &result, &call->err);
    json_t *pins = json_array();
    for (size_t i = 0; !code && i < result.count; i++) {
        const struct history_pin *pin = &result.pins[i];
        json_array_append_new(pins,
                              json_pack("{so so so}", "name", web_key(pin->name, false), "path",
                                        folder_key(pin->scope), "time", web_time(pin->time)));
    }
    json_object_set_new(call->response, "pins", pins);
    return code;
}

/* Adds the folder of the pin that the parameter "at" means for scope. */
static enum err_code add_pinned(struct web_call *call, struct history_scope scope)
{
    struct history_query query = {.kind = HISTORY_PINS,
                                  .scope = call_pin_scope(call, scope),
                                  .serializable = true,
                                  .name = call_parameter(call, "at")};
    struct history_result result;
    enum err_code code = client_query_history(&call->client, &query, &result, &call->err);
    if (!code && !result.count)
        return err_set(&call->err, ERR_NOT_FOUND, "the pin has just been deleted");
    if (!code)
        json_object_set_new(call->response, "pinned", folder_key(result.pins[0].scope));
    return code;
}

/* Adds the file, or if file is NULL the folder, with the command that restores it. at->revision
 * differs from at->source only for a pin. */
static enum err_code add_state(struct web_call *call, struct bytes path,
                               const struct revision_argument *at, const struct history_state *file)
{
    struct history_scope scope = revision_argument_scope(path);
    char *when = at->revision == at->source ? mem_xformat("%" PRId64, at->source)
                                            : bytes_to_text(call_parameter(call, "at"));
    json_object_set_new(call->response, "revision", json_integer(at->source));
    json_t *commands = json_array();
    json_object_set_new(call->response, "commands", commands);
    enum err_code code =
        file ? add_file(call, path, at->revision, file) : add_folder(call, scope, at->revision);
    if (!code && !file)
        code = add_pins(call, scope);
    if (!code && at->revision != at->source)
        code = add_pinned(call, scope);
    if (!code && call_parameter(call, "at").size && (path.size == scope.key.size || !file) &&
        !json_object_get(call->response, "erasure"))
        code = call_add_restore(call, when, at->revision, path, commands);
    free(when);
    return code;
}

enum err_code web_files(struct web_call *call)
{
    struct file_target target;
    enum err_code code = find_target(call, &target);
    if (!code)
        code = add_state(call, target.path, &target.at, target.file);
    change_list_release(&target.copy);
    return code;
}

static enum err_code read_download(struct web_call *call, const struct file_target *target)
{
    bool is_shown;
    if (!target->file || !can_download(target->file))
        return err_set(&call->err, ERR_NOT_FOUND, "there is no file to download");
    enum err_code code = may_show(call, target->path, target->at.revision, target->file, &is_shown);
    if (code || !is_shown)
        return code ? code : err_set(&call->err, ERR_DENIED, "this file is not world-readable");
    web_encode(kv_lookup_of(target->path).name, &call->raw->file_name);
    call->client.timeout_ms = DOWNLOAD_PATIENCE_MS;
    return reader_content(&call->client, target->path, target->at.revision, &call->raw->body,
                          &call->err);
}

enum err_code web_download(struct web_call *call)
{
    struct file_target target;
    enum err_code code = find_target(call, &target);
    if (!code)
        code = read_download(call, &target);
    change_list_release(&target.copy);
    return code;
}
