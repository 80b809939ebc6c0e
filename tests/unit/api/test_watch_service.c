/* cluster/api/watch.c and events.c: etcd's Watch service. */
#include "cluster/api/event_cache.h"
#include "cluster/api/watch_quota.h"
#include "tests/unit/api/api_fixture.h"

static struct rpc_call *open_stream(struct fixture *fixture)
{
    return client_call(fixture, "/etcdserverpb.Watch/Watch");
}

static void send_create(struct rpc_call *call, Kv__WatchCreateRequest *create)
{
    Kv__WatchRequest request = KV__WATCH_REQUEST__INIT;
    request.request_union_case = KV__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = create;
    client_send(call, &request.base);
}

static Kv__WatchCreateRequest on(const char *key, const char *end)
{
    Kv__WatchCreateRequest ret = KV__WATCH_CREATE_REQUEST__INIT;
    ret.key = binary_of(key);
    ret.range_end = binary_of(end);
    return ret;
}

static void send_cancel(struct rpc_call *call, int64_t id)
{
    Kv__WatchCancelRequest cancel = KV__WATCH_CANCEL_REQUEST__INIT;
    Kv__WatchRequest request = KV__WATCH_REQUEST__INIT;
    cancel.watch_id = id;
    request.request_union_case = KV__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST;
    request.cancel_request = &cancel;
    client_send(call, &request.base);
}

static void send_progress(struct rpc_call *call)
{
    Kv__WatchProgressRequest progress = KV__WATCH_PROGRESS_REQUEST__INIT;
    Kv__WatchRequest request = KV__WATCH_REQUEST__INIT;
    request.request_union_case = KV__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    request.progress_request = &progress;
    client_send(call, &request.base);
}

static Kv__WatchResponse *next(struct rpc_call *call)
{
    return client_next(call, &kv__watch_response__descriptor);
}

static void assert_created(struct rpc_call *call, int64_t id)
{
    Kv__WatchResponse *answer = next(call);
    assert_true(answer->created);
    assert_false(answer->canceled);
    assert_int_equal(answer->watch_id, id);
    message_free(answer);
}

static void assert_refused(struct rpc_call *call, const char *reason)
{
    Kv__WatchResponse *answer = next(call);
    assert_true(answer->created && answer->canceled);
    assert_int_equal(answer->watch_id, -1);
    assert_string_equal(answer->cancel_reason, reason);
    message_free(answer);
}

static void assert_nothing(const struct rpc_call *call)
{
    assert_int_equal(call->next, call->count);
}

/* Creates a watch, and expects it to get this id. */
static void create_now(struct fixture *fixture, struct rpc_call *call,
                       Kv__WatchCreateRequest *create, int64_t id)
{
    send_create(call, create);
    turn(fixture);
    assert_created(call, id);
}

static void test_events(void **state)
{
    struct fixture *fixture = *state;
    struct rpc_call *call = open_stream(fixture);
    kv_direct_other_put(&fixture->direct, "a", "0");
    Kv__WatchCreateRequest create = on("a", "c");
    create.prev_kv = true;
    create_now(fixture, call, &create, 0);
    kv_direct_other_put(&fixture->direct, "a", "1");
    kv_direct_other_delete(&fixture->direct, "a");
    kv_direct_other_put(&fixture->direct, "z", "1");
    turn(fixture);
    Kv__WatchResponse *answer = next(call);
    assert_int_equal(answer->watch_id, 0);
    assert_int_equal(answer->header->revision, 3);
    assert_int_equal(answer->n_events, 1);
    assert_int_equal(answer->events[0]->type, KV__EVENT__EVENT_TYPE__PUT);
    assert_binary(answer->events[0]->kv->value, "1");
    assert_int_equal(answer->events[0]->kv->mod_revision, 3);
    assert_int_equal(answer->events[0]->kv->mod_time, 0);
    assert_binary(answer->events[0]->prev_kv->value, "0");
    message_free(answer);
    answer = next(call);
    assert_int_equal(answer->events[0]->type, KV__EVENT__EVENT_TYPE__DELETE);
    assert_binary(answer->events[0]->kv->key, "a");
    assert_binary(answer->events[0]->prev_kv->value, "1");
    message_free(answer);
    assert_nothing(call);
    assert_true(fixture->flushes > 0);
    client_free(call);
}

static void test_cancel_and_ids(void **state)
{
    struct fixture *fixture = *state;
    struct rpc_call *call = open_stream(fixture);
    Kv__WatchCreateRequest create = on("a", "");
    create.watch_id = 1;
    create_now(fixture, call, &create, 1);
    send_create(call, &create);
    assert_refused(call, "mvcc: duplicate watch ID provided on the WatchStream");
    create.watch_id = 0;
    create_now(fixture, call, &create, 0);
    create_now(fixture, call, &create, 2); /* 1 is the client's */
    send_cancel(call, 0);
    send_cancel(call, 77); /* unknown: no answer */
    kv_direct_other_put(&fixture->direct, "a", "1");
    turn(fixture);
    Kv__WatchResponse *answer = next(call);
    assert_true(answer->canceled);
    assert_int_equal(answer->watch_id, 0);
    message_free(answer);
    for (int64_t id = 1; id <= 2; id++) {
        answer = next(call);
        assert_int_equal(answer->watch_id, id);
        assert_int_equal(answer->n_events, 1);
        message_free(answer);
    }
    assert_nothing(call);
    client_free(call);
}

static void test_refusals(void **state)
{
    struct fixture *fixture = *state;
    struct rpc_call *call = open_stream(fixture);
    Kv__WatchCreateRequest create = on("b", "a");
    send_create(call, &create);
    turn(fixture);
    assert_refused(call, "mvcc: watcher range is empty");
    create = on("a", "");
    create.start_revision = -1;
    send_create(call, &create);
    assert_refused(call, "etcdserver: mvcc: required revision has been compacted");
    create = on(".concordfs/config/history", "");
    send_create(call, &create);
    turn(fixture);
    assert_refused(call, "rpc error: code = PermissionDenied desc = etcdserver: permission denied");
    client_send_bytes(call, BYTES_LITERAL("\x0a\x02\x0a\x7f"));
    assert_int_equal(call->status, GRPC_INTERNAL);
    client_free(call);
}

static void test_resume_and_compacted(void **state)
{
    struct fixture *fixture = *state;
    for (int i = 0; i < 5; i++)
        kv_direct_other_put(&fixture->direct, "a", "x");
    struct rpc_call *call = open_stream(fixture);
    Kv__WatchCreateRequest create = on("a", "");
    create.start_revision = 4;
    create_now(fixture, call, &create, 0);
    Kv__WatchResponse *answer = next(call);
    assert_int_equal(answer->n_events, 3);
    assert_int_equal(answer->events[0]->kv->mod_revision, 4);
    message_free(answer);
    kv_direct_compact(&fixture->direct, 5);
    create_now(fixture, call, &create, 1);
    answer = next(call);
    assert_true(answer->canceled);
    assert_int_equal(answer->watch_id, 1);
    assert_int_equal(answer->compact_revision, 5);
    message_free(answer);
    client_free(call);
}

/* After a client's compaction, the store still has the history, but hides it from clients. */
static void test_compacted_by_a_client(void **state)
{
    struct fixture *fixture = *state;
    for (int i = 0; i < 5; i++)
        kv_direct_other_put(&fixture->direct, "a", "x");
    Kv__CompactionRequest compact = KV__COMPACTION_REQUEST__INIT;
    compact.revision = 5;
    client_free(client_ask(fixture, "/etcdserverpb.KV/Compact", &compact.base));
    Kv__RangeRequest range = KV__RANGE_REQUEST__INIT;
    range.key = binary_of("a");
    range.revision = 4;
    struct rpc_call *call = client_ask(fixture, "/etcdserverpb.KV/Range", &range.base);
    assert_status(call, GRPC_OUT_OF_RANGE,
                  "etcdserver: mvcc: required revision has been compacted");
    client_free(call);
    call = open_stream(fixture);
    Kv__WatchCreateRequest create = on("a", "");
    create.start_revision = 4;
    create_now(fixture, call, &create, 0);
    Kv__WatchResponse *answer = next(call);
    assert_true(answer->canceled);
    assert_int_equal(answer->compact_revision, 5);
    message_free(answer);
    create.start_revision = 5;
    create.prev_kv = true;
    create_now(fixture, call, &create, 1);
    answer = next(call);
    assert_int_equal(answer->n_events, 2);
    assert_null(answer->events[0]->prev_kv);
    assert_non_null(answer->events[1]->prev_kv);
    message_free(answer);
    client_free(call);
}

static void test_filters(void **state)
{
    struct fixture *fixture = *state;
    struct rpc_call *call = open_stream(fixture);
    Kv__WatchCreateRequest create = on("a", "");
    Kv__WatchCreateRequest__FilterType filters[] = {KV__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT};
    create.filters = filters;
    create.n_filters = 1;
    create_now(fixture, call, &create, 0);
    /* A second watch of "a", with the filter NODELETE in the unpacked encoding. */
    client_send_bytes(call, BYTES_LITERAL("\x0a\x05\x0a\x01"
                                          "a\x28\x01"));
    turn(fixture);
    assert_created(call, 1);
    kv_direct_other_put(&fixture->direct, "a", "1");
    kv_direct_other_delete(&fixture->direct, "a");
    turn(fixture);
    Kv__WatchResponse *answer = next(call);
    assert_int_equal(answer->watch_id, 1);
    assert_int_equal(answer->events[0]->type, KV__EVENT__EVENT_TYPE__PUT);
    message_free(answer);
    answer = next(call);
    assert_int_equal(answer->watch_id, 0);
    assert_int_equal(answer->events[0]->type, KV__EVENT__EVENT_TYPE__DELETE);
    message_free(answer);
    assert_nothing(call);
    client_free(call);
}

/* However many watch a key: its event is written once. */
static void test_events_are_shared(void **state)
{
    enum { STREAMS = 20 };
    struct fixture *fixture = *state;
    struct rpc_call *calls[STREAMS];
    Kv__WatchCreateRequest create = on("a", "b");
    for (size_t i = 0; i < STREAMS; i++) {
        calls[i] = open_stream(fixture);
        create_now(fixture, calls[i], &create, 0);
    }
    kv_direct_other_put(&fixture->direct, "a", "1");
    kv_direct_other_put(&fixture->direct, "a", "2"); /* in the same memory, perhaps */
    turn(fixture);
    for (size_t i = 0; i < STREAMS; i++) {
        for (int k = 1; k <= 2; k++) {
            Kv__WatchResponse *answer = next(calls[i]);
            assert_binary(answer->events[0]->kv->value, k == 1 ? "1" : "2");
            message_free(answer);
        }
        assert_nothing(calls[i]);
        client_free(calls[i]);
    }
}

static struct kv_event event_of(const char *key, kv_rev revision, const char *value)
{
    return (struct kv_event){.item = {.key = bytes_of_text(key),
                                      .value = bytes_of_text(value),
                                      .mod_revision = revision,
                                      .create_revision = 1,
                                      .version = 1}};
}

/* The same memory with other contents is another event; the same contents in other memory are the
 * same. */
static void test_cache(void **state)
{
    (void)state;
    struct event_cache cache = {0};
    struct kv_event event = event_of("a", 5, "x"), same = event;
    const struct kv_event *events[] = {&event}, *others[] = {&same};
    struct blob *first = event_cache_encode(&cache, events, 1);
    struct blob *again = event_cache_encode(&cache, others, 1);
    assert_ptr_equal(first, again);
    assert_int_equal(cache.shared, 1);
    blob_unref(again);
    static const char *const keys[] = {"a", "b", "a"};
    const kv_rev revisions[] = {6, 5, 5};
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
        event = event_of(keys[i], revisions[i], "x");
        event.has_previous = i == 2;
        event.previous = event.item;
        struct blob *other = event_cache_encode(&cache, events, 1);
        assert_ptr_not_equal(first, other);
        blob_unref(other);
    }
    blob_unref(first);
    event_cache_release(&cache);
}

/* A client that does not read: nothing is kept for it, others go on, and it misses nothing. */
static void test_slow_client(void **state)
{
    struct fixture *fixture = *state;
    struct rpc_call *slow = open_stream(fixture), *quick = open_stream(fixture);
    Kv__WatchCreateRequest create = on("a", "z");
    create_now(fixture, slow, &create, 0);
    create_now(fixture, slow, &create, 1);
    create_now(fixture, quick, &create, 0);
    client_take(slow);
    char *value = mem_xzalloc(100 * KIB + 1);
    memset(value, 'x', 100 * KIB);
    enum { PUTS = 40 };
    for (int i = 0; i < PUTS; i++) {
        kv_direct_other_put(&fixture->direct, "b", value);
        turn(fixture);
        client_take(quick);
    }
    free(value);
    assert_true(slow->unsent < 8 * 100 * KIB);
    assert_int_equal(quick->count, PUTS + 1);
    while (slow->unsent) {
        client_take(slow);
        turn(fixture);
    }
    kv_rev last[2] = {0, 0};
    size_t told[2] = {0, 0};
    while (slow->next < slow->count) {
        Kv__WatchResponse *answer = next(slow);
        for (size_t i = 0; i < answer->n_events; i++) {
            assert_true(answer->events[i]->kv->mod_revision > last[answer->watch_id]);
            last[answer->watch_id] = answer->events[i]->kv->mod_revision;
            told[answer->watch_id]++;
        }
        message_free(answer);
    }
    assert_int_equal(told[0], PUTS);
    assert_int_equal(told[1], PUTS);
    client_free(slow);
    client_free(quick);
}

/* The events of one large txn are split only for watch 1, which asks for fragments. The responses
 * of the two watches may come in either order. */
static void test_fragments(void **state)
{
    struct fixture *fixture = *state;
    struct rpc_call *call = open_stream(fixture);
    Kv__WatchCreateRequest create = on("a", "z");
    create_now(fixture, call, &create, 0);
    create.fragment = true;
    create_now(fixture, call, &create, 1);
    char *value = mem_xzalloc(MIB);
    memset(value, 'x', MIB - 1);
    struct kv_op ops[3];
    static const char *const keys[] = {"a", "b", "c"};
    for (size_t i = 0; i < 3; i++)
        ops[i] =
            (struct kv_op){.kind = KV_OP_PUT,
                           .put = {.key = bytes_of_text(keys[i]), .value = bytes_of_text(value)}};
    kv_direct_other_txn(&fixture->direct, &(struct kv_txn){.success = ops, .success_count = 3});
    free(value);
    do {
        turn(fixture);
        client_take(call);
        turn(fixture);
    } while (call->unsent);
    Kv__WatchResponse *answer = next(call);
    size_t pieces = 0;
    while (answer->watch_id == 1) {
        pieces++;
        assert_int_equal(answer->n_events, 1);
        assert_int_equal(answer->fragment, pieces < 3);
        message_free(answer);
        answer = call->next < call->count ? next(call) : NULL;
        if (!answer)
            break;
    }
    if (answer) {
        assert_int_equal(answer->n_events, 3);
        assert_false(answer->fragment);
        message_free(answer);
        for (; pieces < 3 && call->next < call->count; pieces++) {
            answer = next(call);
            assert_int_equal(answer->watch_id, 1);
            assert_int_equal(answer->fragment, pieces < 2);
            message_free(answer);
        }
    }
    assert_int_equal(pieces, 3);
    client_free(call);
}

/* One answer for all watches, at a revision that none of them is behind. */
static void test_progress_of_all(void **state)
{
    struct fixture *fixture = *state;
    struct rpc_call *call = open_stream(fixture);
    send_progress(call); /* no watch: no answer */
    turn(fixture);
    assert_nothing(call);
    Kv__WatchCreateRequest create = on("a", "");
    create_now(fixture, call, &create, 0);
    create = on("b", "");
    create_now(fixture, call, &create, 1);
    kv_direct_other_put(&fixture->direct, "c", "1");
    send_progress(call);
    send_progress(call);
    create = on("c", ""); /* created meanwhile, with something to be told first */
    create.start_revision = 1;
    send_create(call, &create);
    turn(fixture);
    assert_created(call, 2);
    bool was_told = false;
    size_t answers = 0;
    while (call->next < call->count) {
        Kv__WatchResponse *answer = next(call);
        if (answer->n_events) {
            was_told = true;
            assert_int_equal(answers, 0);
        } else {
            answers++;
            assert_int_equal(answer->watch_id, -1);
            assert_int_equal(answer->header->revision, 2);
        }
        message_free(answer);
    }
    assert_true(was_told);
    assert_int_equal(answers, 2);
    send_progress(call);
    send_cancel(call, 0); /* one leaves while it is asked */
    turn(fixture);
    message_free(next(call));
    Kv__WatchResponse *answer = next(call);
    assert_int_equal(answer->watch_id, -1);
    message_free(answer);
    client_free(call);
}

#define TEN_MINUTES_MS (10 * 60 * 1000)

static void test_progress_unasked(void **state)
{
    struct fixture *fixture = *state;
    struct rpc_call *call = open_stream(fixture);
    Kv__WatchCreateRequest create = on("a", "");
    create_now(fixture, call, &create, 0);
    create.progress_notify = true;
    create_now(fixture, call, &create, 1);
    api_tick(&fixture->api, 1000);
    turn(fixture);
    assert_nothing(call);
    api_tick(&fixture->api, 1001 + TEN_MINUTES_MS);
    turn(fixture);
    Kv__WatchResponse *answer = next(call);
    assert_int_equal(answer->watch_id, 1);
    assert_int_equal(answer->n_events, 0);
    assert_int_equal(answer->header->revision, 1);
    message_free(answer);
    assert_nothing(call);
    client_free(call);
    api_tick(&fixture->api, 5000); /* nobody is there */
}

static void assert_progress(struct rpc_call *call, int64_t id, kv_rev revision)
{
    Kv__WatchResponse *answer = next(call);
    assert_int_equal(answer->watch_id, id);
    assert_int_equal(answer->header->revision, revision);
    assert_false(answer->n_events || answer->created || answer->canceled);
    message_free(answer);
}

/* Neither kind of progress lies before the start of a watch. The interval is the api's. */
static void test_progress_before_start(void **state)
{
    struct fixture *fixture = *state;
    struct rpc_call *call = open_stream(fixture);
    Kv__WatchCreateRequest create = on("a", "");
    fixture->api.progress_ms = 5000;
    create_now(fixture, call, &create, 0);
    create.start_revision = 3;
    create.progress_notify = true;
    create_now(fixture, call, &create, 1);
    send_progress(call);
    api_tick(&fixture->api, 1000);
    api_tick(&fixture->api, 6500);
    turn(fixture);
    assert_nothing(call);
    kv_direct_other_put(&fixture->direct, "b", "1");
    send_progress(call);
    api_tick(&fixture->api, 10999);
    turn(fixture);
    assert_progress(call, -1, 2);
    assert_nothing(call);
    api_tick(&fixture->api, 11000);
    turn(fixture);
    assert_progress(call, 1, 2);
    client_free(call);
}

static void test_responses_in_order(void **state)
{
    struct fixture *fixture = *state;
    struct rpc_call *call = open_stream(fixture);
    Kv__WatchCreateRequest good = on("a", ""), empty = on("b", "a");
    good.watch_id = 7;
    send_create(call, &good);
    send_create(call, &empty);
    send_cancel(call, 7);
    send_create(call, &good);
    turn(fixture);
    assert_created(call, 7);
    assert_refused(call, "mvcc: watcher range is empty");
    Kv__WatchResponse *answer = next(call);
    assert_true(answer->canceled && !answer->created && answer->watch_id == 7);
    message_free(answer);
    assert_created(call, 7);
    assert_nothing(call);
    assert_int_equal(fixture->api.quota_watches, 1);
    client_free(call);
}

/* Field 9 stands before and after the create request, and inside it. */
static void test_unknown_fields(void **state)
{
    struct fixture *fixture = *state;
    struct rpc_call *call = open_stream(fixture);
    client_send_bytes(call, BYTES_LITERAL("\x48\1\x0a\5\x48\1\x0a\1k\x4a\1x"));
    turn(fixture);
    assert_created(call, 0);
    client_free(call);
}

static void test_quota(void **state)
{
    struct fixture *fixture = *state;
    struct rpc_call *call = open_stream(fixture), *trusted = open_stream(fixture);
    Kv__WatchCreateRequest create = on("a", "b");
    trusted->is_trusted = true;
    /* A watch counts the 2 bytes of its key and end, so only one fits. */
    fixture->api.quota_bytes = WATCH_QUOTA_BYTES - 3;
    create_now(fixture, call, &create, 0);
    send_create(call, &create);
    assert_refused(call, "etcdserver: too many watches on this member");
    fixture->api.quota_bytes = 2; /* now only the number of watches is at its limit */
    fixture->api.quota_watches = WATCH_QUOTA_WATCHES;
    send_create(call, &create);
    assert_refused(call, "etcdserver: too many watches on this member");
    create_now(fixture, trusted, &create, 0);
    client_free(call);
    client_free(trusted);
    assert_int_equal(fixture->api.quota_watches, WATCH_QUOTA_WATCHES - 1);
    assert_int_equal(fixture->api.quota_bytes, 0);
}

static void test_requests_without_reading(void **state)
{
    struct fixture *fixture = *state;
    struct rpc_call *call = open_stream(fixture);
    call->unsent = RPC_UNSENT_LOW + 1;
    for (int i = 0; i < 4096; i++) /* UNREAD_REQUESTS_MAX */
        send_cancel(call, 1);
    assert_false(call->is_finished);
    send_cancel(call, 1);
    assert_status(call, GRPC_RESOURCE_EXHAUSTED, "etcdserver: too many requests");
    client_free(call);
}

static void test_leader_is_lost(void **state)
{
    struct fixture *fixture = *state;
    struct rpc_call *call = client_call_with(fixture, "/etcdserverpb.Watch/Watch", "true");
    struct rpc_call *other = open_stream(fixture);
    assert_false(call->is_finished);
    fixture->direct.status.has_quorum = false;
    /* Only streams with the "hasleader" metadata end, and not for a loss as brief as this one. */
    fixture->direct.status.quorum_lost_ns = 100 * NS_PER_MS;
    struct rpc_call *moved = client_call_with(fixture, "/etcdserverpb.Watch/Watch", "true");
    assert_false(moved->is_finished);
    client_free(moved);
    api_tick(&fixture->api, 1000);
    assert_false(call->is_finished);
    fixture->direct.status.quorum_lost_ns = 10 * NS_PER_S;
    api_tick(&fixture->api, 11000);
    assert_status(call, GRPC_UNAVAILABLE, "etcdserver: no leader");
    assert_false(other->is_finished);
    client_free(call);
    client_free(other);
    call = client_call_with(fixture, "/etcdserverpb.Watch/Watch", "true");
    assert_status(call, GRPC_UNAVAILABLE, "etcdserver: no leader");
    client_free(call);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        API_TEST(test_events),
        API_TEST(test_cancel_and_ids),
        API_TEST(test_refusals),
        API_TEST(test_resume_and_compacted),
        API_TEST(test_compacted_by_a_client),
        API_TEST(test_filters),
        API_TEST(test_events_are_shared),
        cmocka_unit_test(test_cache),
        API_TEST(test_slow_client),
        API_TEST(test_fragments),
        API_TEST(test_progress_of_all),
        API_TEST(test_progress_unasked),
        API_TEST(test_progress_before_start),
        API_TEST(test_responses_in_order),
        API_TEST(test_unknown_fields),
        API_TEST(test_quota),
        API_TEST(test_requests_without_reading),
        API_TEST(test_leader_is_lost),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
