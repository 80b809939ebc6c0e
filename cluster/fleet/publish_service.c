/* Serves the calls of publishers. A session is one call, and has one kv request in flight at a
 * time. A request of the publisher takes one of these ways, in which brackets mark optional steps:
 *
 *     read      [subject] -> main -> the credential again -> response
 *     staging   main -> response
 *     change    [receipts, of a retry] -> main -> [receipts, without a new revision] -> response
 *
 * *main* is the kv request that publish_guard.h has made of it. The *subject* is the file whose
 * chunks or locks it requests. *Staging* uploads chunks, or manages their lease. The *receipts*
 * list the last changes of the credential with their revisions (mvcc/history/publisher.h). Writes need no
 * second read of the credential, because apply checks it.
 */
#include "cluster/fleet/publish_service.h"

#include <stdlib.h>

#include "cluster/fleet/cluster_choice.h"
#include "cluster/fleet/publish_guard.h"
#include "cluster/fleet/reports.h"

#define RECORD_TIMEOUT_MS 3000
#define IDLE_MAX_MS 60000
#define CALLS_MAX 256 /* of one credential */

static_assert(PUBLISHER_HASH_SIZE == INVITATION_HASH_SIZE, "secrets are hashed alike");

enum session_state {
    SESSION_NEW,
    SESSION_IDLE,
    SESSION_BUSY,  /* one of its kv requests is in flight */
    SESSION_ENDED, /* it is freed when its call is gone and no request is in flight */
};

/* One request and its response. */
struct exchange {
    struct arena arena;
    struct publish_request request;
    struct publish_guard guard;
    struct kv_request record; /* reads the credential or its receipts */
    char key[PUBLISHER_KEY_SIZE];
    struct buf page; /* of reports */
    struct socket_response response;
};

struct publish_session {
    struct publish_service *service;
    struct rpc_call *call; /* NULL: it is gone */
    struct list link;
    enum session_state state;
    int64_t active_ms;
    uint8_t hash[PUBLISHER_HASH_SIZE];
    struct publisher publisher; /* zeros until it is authenticated */
    struct buf prefix;
    struct buf hosts; /* publish_guard_list_hosts, as of hosts_revision */
    kv_rev hosts_revision;
    struct exchange exchange;
    struct kv_request *in_flight;
    void (*next)(struct publish_session *session, enum err_code code);
};

struct publish_service {
    const struct host_service_options *options;
    const struct registry *registry;
    struct list sessions;
    size_t in_flight_count;
    bool is_stopping;
};

static int64_t now_ms(const struct publish_service *service)
{
    return clock_monotonic_ns(service->options->clock) / NS_PER_MS;
}

/* ---- sessions ---- */

static void exchange_clear(struct exchange *exchange)
{
    kv_request_release(&exchange->guard.subject);
    kv_request_release(&exchange->guard.main);
    kv_request_release(&exchange->record);
    arena_release(&exchange->arena);
    buf_release(&exchange->page);
    memset(exchange, 0, sizeof *exchange);
}

static void free_if_gone(struct publish_session *session)
{
    if (session->call || session->in_flight)
        return;
    list_remove(&session->link);
    exchange_clear(&session->exchange);
    buf_release(&session->prefix);
    buf_release(&session->hosts);
    free(session);
}

static void session_end(struct publish_session *session, enum grpc_status status, const char *why)
{
    if (session->state == SESSION_ENDED)
        return;
    session->state = SESSION_ENDED;
    if (session->in_flight)
        kv_cancel(session->service->options->kv, session->in_flight);
    if (session->call)
        rpc_hang_up(session->call, status, why);
}

static void session_refuse(struct publish_session *session, enum grpc_status status,
                           const char *why)
{
    const struct host_service_options *options = session->service->options;
    char *line = mem_xformat("publisher at %s: %s", rpc_peer(session->call), why);
    options->warn(options->context, line);
    free(line);
    session_end(session, status, why);
}

static void send_and_rest(struct publish_session *session, struct bytes message)
{
    rpc_send(session->call, message, NULL);
    exchange_clear(&session->exchange);
    session->state = SESSION_IDLE;
    session->active_ms = now_ms(session->service);
}

static void respond(struct publish_session *session)
{
    struct socket_response *response = &session->exchange.response;
    struct kv_status status;
    struct buf message = {0};
    kv_status_get(session->service->options->kv, &status);
    response->kind = session->exchange.request.request.kind;
    response->code = response->err.code;
    response->cluster_id = status.cluster_id;
    response->revision = response->revision ? response->revision : status.revision;
    publish_response_encode(response, &message);
    if (message.size > SOCKET_RESPONSE_SIZE_MAX) {
        *response = (struct socket_response){.kind = response->kind, .code = ERR_TOO_BIG};
        err_set(&response->err, ERR_TOO_BIG, "a response of %zu bytes is too large", message.size);
        buf_clear(&message);
        publish_response_encode(response, &message);
    }
    send_and_rest(session, buf_bytes(&message));
    buf_release(&message);
}

/* ---- kv requests ---- */

static void end_as_unavailable(struct publish_session *session, const struct err *err)
{
    session_end(session, GRPC_UNAVAILABLE,
                host_service_failure_text(session->service->options->kv, err));
}

/* Continues the session after a success, or after an error that every member would give
 * (ERR_KIND_RESULT). Any other error ends the call, since another member may do better. */
static void on_done(struct publish_session *session, enum err_code code)
{
    struct publish_service *service = session->service;
    struct err *err = &session->in_flight->err;
    session->in_flight = NULL;
    service->in_flight_count--;
    if (code && !err->text[0])
        err_set(err, code, "%s", err_text(code));
    err->code = code;
    if (code && err_kind(code) != ERR_KIND_RESULT)
        end_as_unavailable(session, err);
    if (session->state != SESSION_ENDED)
        session->next(session, code);
    free_if_gone(session);
    service->options->wake(service->options->context);
}

static void on_subject_done(struct kv_request *request, enum err_code code)
{
    on_done(container_of(request, struct publish_session, exchange.guard.subject), code);
}

static void on_main_done(struct kv_request *request, enum err_code code)
{
    on_done(container_of(request, struct publish_session, exchange.guard.main), code);
}

static void on_record_done(struct kv_request *request, enum err_code code)
{
    on_done(container_of(request, struct publish_session, exchange.record), code);
}

static void submit(struct publish_session *session, struct kv_request *request,
                   void (*next)(struct publish_session *session, enum err_code code))
{
    CHECK(session->state == SESSION_BUSY && !session->in_flight);
    session->in_flight = request;
    session->next = next;
    session->service->in_flight_count++;
    request->privileged = !request->publisher.id;
    request->is_guest = true;
    kv_submit(session->service->options->kv, request);
}

static struct kv_request *prepare_record(struct publish_session *session, const char *prefix)
{
    struct exchange *exchange = &session->exchange;
    kv_request_release(&exchange->record);
    exchange->record = (struct kv_request){
        .kind = KV_RANGE,
        .range.key = publisher_key(prefix, publisher_id(session->hash), exchange->key),
        .timeout_ms = RECORD_TIMEOUT_MS,
        .done = on_record_done};
    return &exchange->record;
}

static void read_record(struct publish_session *session, const char *prefix,
                        void (*next)(struct publish_session *session, enum err_code code))
{
    submit(session, prepare_record(session, prefix), next);
}

/* Returns false after ending the session if the read has failed. */
static bool take_record(struct publish_session *session, enum err_code code, struct bytes *ret)
{
    const struct kv_request *record = &session->exchange.record;
    if (code)
        session_end(session, GRPC_UNAVAILABLE, record->err.text);
    *ret = !code && record->result.range.count ? record->result.range.items[0].value : BYTES_EMPTY;
    return !code;
}

/* ---- the credential ---- */

/* Returns false after ending the session if the credential that was read is not valid. */
static bool take_credential(struct publish_session *session, enum err_code code,
                            struct publisher *ret)
{
    struct bytes stored;
    struct err err;
    if (!take_record(session, code, &stored))
        return false;
    if (publisher_decode(stored, ret) && memcmp(ret->hash, session->hash, sizeof ret->hash) != 0)
        stored = BYTES_EMPTY;
    code = publisher_load(stored, clock_wall_ns(session->service->options->clock), ret, &err);
    if (code)
        session_refuse(session, GRPC_PERMISSION_DENIED, err.text);
    return !code;
}

static size_t count_calls(const struct publish_session *session)
{
    size_t count = 0;
    LIST_FOR_EACH(link, &session->service->sessions) {
        const struct publish_session *other = container_of(link, struct publish_session, link);
        count += memcmp(other->publisher.hash, session->hash, sizeof session->hash) == 0;
    }
    return count;
}

static void on_authenticated(struct publish_session *session, enum err_code code)
{
    struct publisher publisher;
    if (!take_credential(session, code, &publisher))
        return;
    if (count_calls(session) >= CALLS_MAX) {
        session_refuse(session, GRPC_RESOURCE_EXHAUSTED, "the credential has too many connections");
        return;
    }
    buf_assign(&session->prefix, publisher.prefix);
    session->publisher = publisher;
    session->publisher.prefix = buf_bytes(&session->prefix);
    rpc_authenticate(session->call);
    send_and_rest(session, BYTES_EMPTY);
}

/* The rank of this cluster is too high for the publisher, unless its credential was made after the
 * restore (cluster_choice.h). */
static void on_issuer_read(struct publish_session *session, enum err_code code)
{
    const struct exchange *exchange = &session->exchange;
    if (!code && cluster_is_issuer(&exchange->record, exchange->request.rank_max))
        read_record(session, PUBLISHER_PREFIX, on_authenticated);
    else
        session_end(session, CLUSTER_CHOICE_DECLINED, CLUSTER_CHOICE_DECLINED_TEXT);
}

/* ---- reads ---- */

static void on_confirmed(struct publish_session *session, enum err_code code)
{
    if (take_credential(session, code, &(struct publisher){0}))
        respond(session);
}

/* Reads the credential again, and sends the response only if it is still valid. */
static void confirm(struct publish_session *session)
{
    read_record(session, PUBLISHER_PREFIX, on_confirmed);
}

static void filter_reports(struct publish_session *session)
{
    struct exchange *exchange = &session->exchange;
    struct buf shown = {0};
    if (!exchange->guard.main.result.range.is_unchanged)
        publish_guard_list_hosts(&exchange->guard, &session->hosts);
    session->hosts_revision = exchange->guard.main.revision;
    publish_guard_filter_reports(&exchange->guard, buf_bytes(&session->hosts),
                                 buf_bytes(&exchange->page), &shown);
    buf_release(&exchange->page);
    exchange->page = shown;
    exchange->response.status = buf_bytes(&shown);
}

static void take_result(struct publish_session *session, enum err_code code)
{
    struct exchange *exchange = &session->exchange;
    if (code)
        exchange->response.err = exchange->guard.main.err;
    else if (exchange->guard.access == GUARD_REPORTS)
        filter_reports(session);
    else
        publish_guard_filter(&exchange->guard, &exchange->response);
}

static void on_read(struct publish_session *session, enum err_code code)
{
    take_result(session, code);
    confirm(session);
}

/* A file that is gone has no locks. */
static void on_subject_read(struct publish_session *session, enum err_code code)
{
    struct publish_guard *guard = &session->exchange.guard;
    struct err *err = &session->exchange.response.err;
    struct kv_status status;
    kv_status_get(session->service->options->kv, &status);
    if (code && code != ERR_NOT_FOUND)
        *err = guard->subject.err;
    if (!code && publish_guard_take_subject(guard, status.origin_id, err) == ERR_OK)
        submit(session, &guard->main, on_read);
    else
        confirm(session);
}

/* The records are read after the reports, so they have every host that has reported. */
static void read_reports(struct publish_session *session)
{
    struct exchange *exchange = &session->exchange;
    char *rest;
    uint64_t epoch = strtoull(exchange->request.request.member.target, &rest, 16);
    reports_poll(session->service->options->reports, epoch, strtoull(rest, NULL, 16),
                 &exchange->page);
    exchange->guard.main.range.known_revision = session->hosts_revision;
    submit(session, &exchange->guard.main, on_read);
}

static void read_status(struct publish_session *session)
{
    struct kv_status status;
    kv_status_get(session->service->options->kv, &status);
    publish_guard_status(&session->exchange.guard, &status, &session->exchange.response);
    confirm(session);
}

/* ---- writes ---- */

/* EXISTS counts as a success for a retry. The ids of leases and chunks are random, so what exists
 * comes from the earlier attempt. Apply checks whose it is. */
static void on_staged(struct publish_session *session, enum err_code code)
{
    if (code != ERR_EXISTS || !session->exchange.request.is_retry)
        take_result(session, code);
    respond(session);
}

/* Returns true if the change has a receipt, which then is the response. */
static bool take_receipt(struct exchange *exchange, struct bytes receipts)
{
    kv_rev revision = receipts_find(receipts, exchange->request.token);
    if (revision)
        exchange->response = (struct socket_response){
            .revision = revision, .result = {.kind = KV_OP_TXN, .txn.succeeded = true}};
    return revision != 0;
}

static void on_receipts_read_after(struct publish_session *session, enum err_code code)
{
    struct bytes receipts;
    if (!take_record(session, code, &receipts))
        return;
    (void)take_receipt(&session->exchange, receipts);
    respond(session);
}

/* A change without a new revision may be a repeat that apply has ignored. The receipts then have
 * the revision of the first attempt. */
static void on_changed(struct publish_session *session, enum err_code code)
{
    take_result(session, code);
    if (code || session->exchange.response.result.txn.succeeded)
        respond(session);
    else
        read_record(session, PUBLISHER_RECEIPTS_PREFIX, on_receipts_read_after);
}

/* A retry is submitted only if no earlier attempt has succeeded. Only the last
 * PUBLISHER_RECEIPTS_MAX receipts are kept, so after many other changes that is unknown. */
static void on_receipts_read_before(struct publish_session *session, enum err_code code)
{
    struct exchange *exchange = &session->exchange;
    struct bytes receipts;
    if (!take_record(session, code, &receipts))
        return;
    if (take_receipt(exchange, receipts)) {
        confirm(session);
    } else if (!receipts_are_complete(receipts, exchange->guard.main.change->unchanged_since)) {
        err_set(&exchange->response.err, ERR_SESSION_LOST,
                "the credential has made too many other changes meanwhile");
        confirm(session);
    } else {
        submit(session, &exchange->guard.main, on_changed);
    }
}

/* ---- the call ---- */

static void serve(struct publish_session *session)
{
    struct exchange *exchange = &session->exchange;
    struct publish_guard *guard = &exchange->guard;
    *guard = (struct publish_guard){.publisher = &session->publisher, .arena = &exchange->arena};
    enum err_code code = publish_guard_admit(guard, &exchange->request, &exchange->response.err);
    guard->subject.done = on_subject_done;
    guard->main.done = on_main_done;
    if (code)
        confirm(session);
    else if (guard->access == GUARD_PIECE || guard->access == GUARD_LOCKS)
        submit(session, &guard->subject, on_subject_read);
    else if (guard->access == GUARD_STATUS)
        read_status(session);
    else if (guard->access == GUARD_REPORTS)
        read_reports(session);
    else if (guard->access == GUARD_STAGING)
        submit(session, &guard->main, on_staged);
    else if (guard->access != GUARD_CHANGE)
        submit(session, &guard->main, on_read);
    else if (exchange->request.is_retry)
        read_record(session, PUBLISHER_RECEIPTS_PREFIX, on_receipts_read_before);
    else
        submit(session, &guard->main, on_changed);
}

/* A survey needs no quorum and no valid credential: a cluster that would refuse the publisher must
 * still keep it from the one that was replaced. */
static void take_hello(struct publish_session *session, const struct publish_request *hello)
{
    const struct registry *registry = session->service->registry;
    key_hash(bytes_of(hello->secret, sizeof hello->secret), session->hash);
    if (hello->is_survey) {
        struct kv_status status;
        struct buf message = {0};
        kv_status_get(session->service->options->kv, &status);
        struct publish_survey survey = {registry_adopted(registry), status.cluster_id};
        publish_survey_encode(&survey, &message);
        rpc_send(session->call, buf_bytes(&message), NULL);
        buf_release(&message);
        session->state = SESSION_ENDED;
        rpc_finish(session->call, GRPC_OK, NULL);
    } else if (registry_adopted(registry) < hello->adopted_min) {
        session_end(session, CLUSTER_CHOICE_REPLACED, CLUSTER_CHOICE_REPLACED_TEXT);
    } else if (registry_exceeds_rank(registry, hello->rank_max)) {
        prepare_record(session, PUBLISHER_PREFIX)->range.serializable = true;
        submit(session, &session->exchange.record, on_issuer_read);
    } else {
        read_record(session, PUBLISHER_PREFIX, on_authenticated);
    }
}

static void on_message(struct rpc_call *call, struct bytes message)
{
    struct publish_session *session = *rpc_user(call);
    struct exchange *exchange = &session->exchange;
    struct publish_request *request = &exchange->request;
    if (session->state == SESSION_ENDED)
        return;
    /* A publisher that sends before it has read the last response would pile responses up. */
    if (session->state == SESSION_BUSY || rpc_unsent(call) ||
        !publish_request_decode(arena_copy(&exchange->arena, message), &exchange->arena, request) ||
        request->is_hello != (session->state == SESSION_NEW)) {
        session_refuse(session, GRPC_INVALID_ARGUMENT, "malformed request");
        return;
    }
    session->state = SESSION_BUSY;
    if (request->is_hello)
        take_hello(session, request);
    else
        serve(session);
}

static void on_half_closed(struct rpc_call *call)
{
    session_end(*rpc_user(call), GRPC_OK, NULL);
}

static void on_call_ended(struct rpc_call *call)
{
    struct publish_session *session = *rpc_user(call);
    session->call = NULL;
    session_end(session, GRPC_OK, NULL);
    free_if_gone(session);
}

struct rpc_method publish_service_method(void (*begin)(struct rpc_call *call))
{
    return (struct rpc_method){.path = PUBLISH_CALL_PATH,
                               .begin = begin,
                               .message = on_message,
                               .half_closed = on_half_closed,
                               .ended = on_call_ended};
}

void publish_service_begin(struct publish_service *service, struct rpc_call *call)
{
    struct publish_session *session = *rpc_user(call) = mem_xzalloc(sizeof *session);
    session->service = service;
    session->call = call;
    session->active_ms = now_ms(service);
    list_push_back(&service->sessions, &session->link);
    if (service->is_stopping)
        session_end(session, GRPC_UNAVAILABLE, err_text(ERR_CLOSING));
}

/* ---- life ---- */

struct publish_service *publish_service_new(const struct host_service_options *options,
                                            const struct registry *registry)
{
    struct publish_service *service = mem_xzalloc(sizeof *service);
    service->options = options;
    service->registry = registry;
    list_init(&service->sessions);
    return service;
}

void publish_service_tick(struct publish_service *service)
{
    LIST_FOR_EACH(link, &service->sessions) {
        struct publish_session *session = container_of(link, struct publish_session, link);
        if (session->state != SESSION_BUSY && now_ms(service) - session->active_ms > IDLE_MAX_MS)
            session_end(session, GRPC_DEADLINE_EXCEEDED, "no request has arrived");
    }
}

void publish_service_stop(struct publish_service *service)
{
    service->is_stopping = true;
    LIST_FOR_EACH(link, &service->sessions)
        session_end(container_of(link, struct publish_session, link), GRPC_UNAVAILABLE,
                    err_text(ERR_CLOSING));
}

bool publish_service_is_idle(const struct publish_service *service)
{
    return service->in_flight_count == 0;
}

void publish_service_free(struct publish_service *service)
{
    CHECK(list_is_empty(&service->sessions));
    free(service);
}
