/* Responds with JSON to the requests of the page of "concordfs web". api.h lists them. */
#include <stdlib.h>
#include <time.h>

#include "cluster/command/web/api.h"
#include "cluster/command/web/call_jansson.h"

#define MEMBER_PATIENCE_MS 4000

static const struct handler {
    const char *name;
    enum err_code (*run)(struct web_call *call);
} handlers[] = {
    {"api/status", web_status},     {"api/activity", web_activity},
    {"api/hosts", web_hosts},       {"api/log", web_log},
    {"api/commands", web_commands}, {"api/deleted", web_deleted},
    {"api/diff", web_diff},         {"api/files", web_files},
    {"api/download", web_download}, {0},
};

/* Makes the times that a user types those of the browser's zone. TZ can also name any file, so a
 * value that could be a path outside the zone database is ignored. */
static void use_zone(struct bytes zone)
{
    const char *name = (const char *)zone.data;
    if (zone.size && name[0] != '/' && !strpbrk(name, ".:") && setenv("TZ", name, 1) == 0)
        tzset();
}

static json_t *error_of(enum err_code code, const struct err *err)
{
    const char *text = code == ERR_FUTURE                    ? "this revision does not exist yet"
                       : err->cause == ERR_CAUSE_BELOW_FLOOR ? "this revision was compacted"
                                                             : err->text;
    const char *kind = code == ERR_NOT_FOUND                       ? "missing"
                       : code == ERR_COMPACTED                     ? "compacted"
                       : code == ERR_INVALID || code == ERR_FUTURE ? "invalid"
                                                                   : "failed";
    return json_pack("{s{ss so}}", "error", "kind", kind, "text",
                     web_line(bytes_of_text(text[0] ? text : err_text(code))));
}

static int append(const char *text, size_t size, void *to)
{
    buf_append(to, bytes_of(text, size));
    return 0;
}

bool web_api_call(const char *data, const struct web_request *request, struct web_response *ret)
{
    const struct handler *handler = handlers;
    while (handler->name && !bytes_equal(request->name, bytes_of_text(handler->name)))
        handler++;
    if (!handler->name)
        return false;
    struct web_call call = {
        .data = data, .query = request->query, .response = json_object(), .raw = ret};
    use_zone(call_parameter(&call, "zone"));
    enum err_code code = client_open(&call.client, data, &call.err);
    call.client.timeout_ms = MEMBER_PATIENCE_MS;
    if (!code)
        code = handler->run(&call);
    if (!code)
        code = call_name_pins(&call);
    ret->status = WEB_OK;
    ret->is_download = !code && handler->run == web_download;
    if (code) {
        json_t *error = error_of(code, &call.err);
        json_t *warning = json_object_get(call.response, "warning");
        if (warning)
            json_object_set(json_object_get(error, "error"), "text", warning);
        json_decref(call.response);
        call.response = error;
    }
    if (code && handler->run == web_download)
        ret->status = code == ERR_DENIED ? WEB_FORBIDDEN : WEB_NOT_FOUND;
    if (!ret->is_download)
        (void)json_dump_callback(call.response, append, &ret->body, JSON_COMPACT);
    json_decref(call.response);
    client_close(&call.client);
    call_forget_erased(&call);
    rollout_overview_release(&call.rollouts);
    arena_release(&call.arena);
    return true;
}
