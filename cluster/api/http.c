/* What monitoring asks over HTTP/1.1: etcd's paths, names and forms.
 *
 * A probe fails at once for what the member knows, so nothing waits for a missing quorum. But a
 * member with a leader may be minutes behind, and a rolling restart must not go on then. So health
 * and readiness succeed only after a linearizable read, as in etcd. */
#include "cluster/api/http.h"

#include <stdlib.h>

#include "cluster/api/guard.h"
#include "cluster/api/reply.h"
#include "proto/base/mem.h"
#include "proto/quota_room.h"

#define TEXT "text/plain; charset=utf-8"

struct http_response {
    const char *type;
    struct buf body;
    /* If set, status 200 is sent only after a read barrier has passed, and this is the body if it
     * fails. NULL: no barrier is needed. */
    const char *read_failure;
};

/* ---- queries ---- */

/* Returns true if the query has name=value; value NULL: name with any value, or with none. */
static bool query_has(struct bytes query, const char *name, const char *value)
{
    while (query.size) {
        const uint8_t *end = memchr(query.data, '&', query.size);
        struct bytes pair = bytes_of(query.data, end ? (size_t)(end - query.data) : query.size);
        const uint8_t *equals = pair.size ? memchr(pair.data, '=', pair.size) : NULL;
        struct bytes left = equals ? bytes_of(pair.data, (size_t)(equals - pair.data)) : pair;
        if (bytes_equal(left, bytes_of_text(name)) &&
            (!value || bytes_equal(bytes_skip(pair, left.size + 1), bytes_of_text(value))))
            return true;
        query = bytes_skip(query, pair.size + 1);
    }
    return false;
}

/* ---- checks ---- */

/* A member that responds at all can read its own store. */
static bool reads(const struct kv_status *status)
{
    (void)status;
    return true;
}

/* Returns false if the store has failed or is damaged. An error while space is short does not
 * count. */
static bool is_sound(const struct kv_status *status)
{
    return (status->last_error[0] == '\0' || status->no_space) && !status->damage.is_damaged &&
           !kv_alarms_have(&status->alarms, KV_ALARM_CORRUPT);
}

static bool has_started(const struct kv_status *status)
{
    return !status->notices[KV_NOTICE_STARTING];
}

static bool has_leader(const struct kv_status *status)
{
    return status->has_quorum;
}

static bool is_voter(const struct kv_status *status)
{
    return !reply_is_learner(status);
}

static const struct check {
    const char *name;
    bool (*holds)(const struct kv_status *status);
    const char *failure;
    bool is_of_life; /* /livez has it, too */
    const char *read_failure;
} checks[] = {
    {"data_corruption", is_sound, "alarm activated: CORRUPT", false, NULL},
    {"serializable_read", reads, "", true, NULL},
    {"linearizable_read", has_leader, "etcdserver: no leader", false,
     "[-]linearizable_read failed: etcdserver: request timed out\n"},
    {"non_learner", is_voter, "not supported for learner", false, NULL},
};

/* Runs the check of that name, or all if it is empty. Returns the HTTP status. is_closed: the port
 * of the request admits no client. */
static int checks_answer(struct api *api, struct bytes name, struct bytes query, bool of_life,
                         bool is_closed, struct http_response *ret)
{
    struct kv_status status;
    bool is_found = name.size == 0;
    kv_status_get(api->kv, &status);
    bool has_passed = true;
    for (size_t i = 0; i < ARRAY_COUNT(checks); i++) {
        const struct check *check = &checks[i];
        bool is_named = bytes_equal(name, bytes_of_text(check->name));
        /* A request for liveness (of_life) runs only the checks of liveness. The parameter
         * "exclude" applies only if no check is named. */
        if ((of_life && !check->is_of_life) || (name.size && !is_named) ||
            (!name.size && query_has(query, "exclude", check->name)))
            continue;
        is_found = true;
        if (check->read_failure)
            ret->read_failure = check->read_failure;
        if (check->holds(&status)) {
            buf_append_format(&ret->body, "[+]%s ok\n", check->name);
        } else {
            buf_append_format(&ret->body, "[-]%s failed: %s\n", check->name, check->failure);
            has_passed = false;
        }
    }
    if (!of_life && !has_started(&status)) {
        buf_append_format(&ret->body, "[-]starting: %s\n", status.notices[KV_NOTICE_STARTING]);
        has_passed = false;
    }
    if (is_closed && !name.size) {
        buf_append(&ret->body, BYTES_LITERAL("[-]closed: " AUTH_CLOSED_TEXT "\n"));
        has_passed = false;
    }
    if (has_passed && !query_has(query, "verbose", NULL))
        buf_clear(&ret->body);
    if (has_passed)
        buf_append(&ret->body, BYTES_LITERAL("ok\n"));
    if (!is_found)
        return 404;
    return has_passed ? 200 : 503;
}

static int health_answer(struct api *api, struct bytes query, struct http_response *ret)
{
    struct kv_status status;
    const char *reason = "";
    bool is_liveness_probe = query_has(query, "serializable", "true");
    kv_status_get(api->kv, &status);
    bool lacks_space = status.no_space || (disk_room_is_used_up(&status) && !is_liveness_probe);
    if (lacks_space && !query_has(query, "exclude", "NOSPACE"))
        reason = "ALARM NOSPACE";
    else if ((status.damage.is_damaged || kv_alarms_have(&status.alarms, KV_ALARM_CORRUPT)) &&
             !query_has(query, "exclude", "CORRUPT"))
        reason = "ALARM CORRUPT";
    else if (!status.has_quorum && !is_liveness_probe)
        reason = "RAFT NO LEADER";
    else if (!has_started(&status) && !is_liveness_probe)
        reason = "STARTING";
    buf_append_format(&ret->body, "{\"health\":\"%s\",\"reason\":\"%s\"}",
                      reason[0] ? "false" : "true", reason);
    if (!is_liveness_probe)
        ret->read_failure = "{\"health\":\"false\",\"reason\":\"RANGE ERROR:request timed out\"}";
    return reason[0] ? 503 : 200;
}

/* ---- paths ---- */

/* Takes "/root" off path, and the '/' behind it. */
static bool path_take(struct bytes *path, const char *root)
{
    struct bytes rest = bytes_skip(*path, strlen(root));
    if (!bytes_starts_with(*path, bytes_of_text(root)) || (rest.size && rest.data[0] != '/'))
        return false;
    *path = bytes_skip(rest, 1);
    return true;
}

/* Returns the status; 404: there is nothing at that path. */
static int answer(struct api *api, const struct rpc_http *request, bool is_closed,
                  struct http_response *ret)
{
    struct bytes path = request->path;
    ret->type = "application/json";
    if (bytes_equal(path, BYTES_LITERAL("/health")))
        return health_answer(api, request->query, ret);
    if (bytes_equal(path, BYTES_LITERAL("/version"))) {
        buf_append(&ret->body, BYTES_LITERAL("{\"etcdserver\":\"" API_VERSION
                                             "\",\"etcdcluster\":\"" API_VERSION
                                             "\",\"storage\":\"" API_VERSION "\"}"));
        return 200;
    }
    ret->type = "text/plain; version=0.0.4; charset=utf-8";
    if (bytes_equal(path, BYTES_LITERAL("/metrics"))) {
        metrics_write(api, &ret->body);
        return 200;
    }
    ret->type = TEXT;
    if (path_take(&path, "/livez"))
        return checks_answer(api, path, request->query, true, false, ret);
    if (path_take(&path, "/readyz"))
        return checks_answer(api, path, request->query, false, is_closed, ret);
    return 404;
}

/* ---- responding ---- */

struct probe {
    struct api *api;
    struct rpc *rpc; /* NULL: the client is gone */
    uint64_t token;
    struct http_response response;
    struct kv_request read;
};

static void on_read(struct kv_request *read, enum err_code code)
{
    struct probe *probe = container_of(read, struct probe, read);
    struct http_response *response = &probe->response;
    if (probe->rpc) {
        rpc_http_answer(probe->rpc, probe->token, code ? 503 : 200, response->type,
                        code ? bytes_of_text(response->read_failure) : buf_bytes(&response->body));
        reply_flush(probe->api);
    }
    kv_request_release(read);
    buf_release(&response->body);
    free(probe);
}

static void on_gone(void *context)
{
    struct probe *probe = context;
    probe->rpc = NULL;
    kv_cancel(probe->api->kv, &probe->read);
}

/* Takes response. */
static void respond_after_read(struct api *api, struct rpc *rpc, uint64_t token,
                               struct http_response response)
{
    static const struct rpc_http_answerer answerer = {.gone = on_gone, .is_brief = true};
    struct probe *probe = mem_xalloc(sizeof *probe);
    *probe = (struct probe){.api = api,
                            .rpc = rpc,
                            .token = token,
                            .response = response,
                            .read = {.kind = KV_CURRENT,
                                     .timeout_ms = TIMEO_DEFAULT_MS,
                                     .is_timeout_fixed = true,
                                     .is_guest = true,
                                     .done = on_read}};
    rpc_http_keep(rpc, token, &answerer, probe);
    kv_submit(api->kv, &probe->read);
}

static void respond(struct api *api, struct rpc *rpc, uint64_t token,
                    const struct rpc_http *request, bool is_closed)
{
    struct http_response response = {0};
    int status = 405;
    if (bytes_equal(request->method, BYTES_LITERAL("GET")) ||
        bytes_equal(request->method, BYTES_LITERAL("HEAD")))
        status = answer(api, request, is_closed, &response);
    if (status == 200 && response.read_failure) {
        respond_after_read(api, rpc, token, response);
        return;
    }
    if (status == 404 || status == 405) {
        buf_assign(&response.body, status == 404 ? BYTES_LITERAL("404 page not found\n")
                                                 : BYTES_LITERAL("Method Not Allowed\n"));
        response.type = TEXT;
    }
    rpc_http_answer(rpc, token, status, response.type, buf_bytes(&response.body));
    buf_release(&response.body);
}

void api_http(void *context, struct rpc *rpc, uint64_t token, const struct rpc_http *request)
{
    respond(context, rpc, token, request, false);
}

void api_http_of_clients(struct api *api, struct rpc *rpc, uint64_t token,
                         const struct rpc_http *request)
{
    respond(api, rpc, token, request, !request->is_local && guard_is_closed(api));
}
