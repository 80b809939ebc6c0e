/* What monitoring asks over HTTP/1.1: etcd's paths, names and forms.
 *
 * A probe is answered from what the member knows: it has a leader for as long as a majority
 * answers, so whoever has one can read what is current. Nothing waits for a quorum that is not
 * there. */
#include "cluster/api/http.h"

#include "cluster/api/reply.h"

#define TEXT "text/plain; charset=utf-8"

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

static bool reads(const struct kv_status *status)
{
    (void)status;
    return true;
}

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
} checks[] = {
    {"data_corruption", is_sound, "alarm activated: CORRUPT", false},
    {"serializable_read", reads, "", true},
    {"linearizable_read", has_leader, "etcdserver: no leader", false},
    {"non_learner", is_voter, "not supported for learner", false},
};

/* Runs the check of that name, or all if it is empty. Returns false if there is none. */
static bool checks_answer(struct api *api, struct bytes name, struct bytes query, bool of_life,
                          int *ret_status, struct buf *ret)
{
    struct kv_status status;
    bool is_found = name.size == 0;
    kv_status_get(api->kv, &status);
    *ret_status = 200;
    for (size_t i = 0; i < ARRAY_COUNT(checks); i++) {
        const struct check *check = &checks[i];
        bool is_named = bytes_equal(name, bytes_of_text(check->name));
        if ((of_life && !check->is_of_life) || (name.size && !is_named) ||
            (!name.size && query_has(query, "exclude", check->name)))
            continue;
        is_found = true;
        if (check->holds(&status)) {
            buf_append_format(ret, "[+]%s ok\n", check->name);
        } else {
            buf_append_format(ret, "[-]%s failed: %s\n", check->name, check->failure);
            *ret_status = 503;
        }
    }
    if (!of_life && !has_started(&status)) {
        buf_append_format(ret, "[-]starting: %s\n", status.notices[KV_NOTICE_STARTING]);
        *ret_status = 503;
    }
    if (*ret_status == 200 && !query_has(query, "verbose", NULL))
        buf_clear(ret);
    if (*ret_status == 200)
        buf_append(ret, BYTES_LITERAL("ok\n"));
    return is_found;
}

static int health_answer(struct api *api, struct bytes query, struct buf *ret)
{
    struct kv_status status;
    const char *reason = "";
    bool is_liveness_probe = query_has(query, "serializable", "true");
    kv_status_get(api->kv, &status);
    if (status.no_space && !query_has(query, "exclude", "NOSPACE"))
        reason = "ALARM NOSPACE";
    else if ((status.damage.is_damaged || kv_alarms_have(&status.alarms, KV_ALARM_CORRUPT)) &&
             !query_has(query, "exclude", "CORRUPT"))
        reason = "ALARM CORRUPT";
    else if (!status.has_quorum && !is_liveness_probe)
        reason = "RAFT NO LEADER";
    else if (!has_started(&status) && !is_liveness_probe)
        reason = "STARTING";
    buf_append_format(ret, "{\"health\":\"%s\",\"reason\":\"%s\"}", reason[0] ? "false" : "true",
                      reason);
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
static int answer(struct api *api, const struct rpc_http *request, const char **ret_type,
                  struct buf *ret)
{
    struct bytes path = request->path;
    int status = 200;
    *ret_type = "application/json";
    if (bytes_equal(path, BYTES_LITERAL("/health")))
        return health_answer(api, request->query, ret);
    if (bytes_equal(path, BYTES_LITERAL("/version"))) {
        buf_append(ret, BYTES_LITERAL("{\"etcdserver\":\"" API_VERSION
                                      "\",\"etcdcluster\":\"" API_VERSION
                                      "\",\"storage\":\"" API_VERSION "\"}"));
        return 200;
    }
    *ret_type = "text/plain; version=0.0.4; charset=utf-8";
    if (bytes_equal(path, BYTES_LITERAL("/metrics"))) {
        metrics_write(api, ret);
        return 200;
    }
    *ret_type = TEXT;
    if (path_take(&path, "/livez") && checks_answer(api, path, request->query, true, &status, ret))
        return status;
    path = request->path;
    if (path_take(&path, "/readyz") &&
        checks_answer(api, path, request->query, false, &status, ret))
        return status;
    return 404;
}

void api_http(void *context, struct rpc *rpc, uint64_t token, const struct rpc_http *request)
{
    struct buf body = {0};
    const char *type = TEXT;
    int status = 405;
    if (bytes_equal(request->method, BYTES_LITERAL("GET")) ||
        bytes_equal(request->method, BYTES_LITERAL("HEAD")))
        status = answer(context, request, &type, &body);
    if (status == 404 || status == 405) {
        buf_assign(&body, status == 404 ? BYTES_LITERAL("404 page not found\n")
                                        : BYTES_LITERAL("Method Not Allowed\n"));
        type = TEXT;
    }
    rpc_http_answer(rpc, token, status, type, buf_bytes(&body));
    buf_release(&body);
}
