/* cluster/api/http.c, metrics.c and auth.c. The test replaces the HTTP side of rpc.h, and sends
 * each request with the token 5. */
#include "tests/unit/api/api_fixture.h"

/* The last response. A status of 0 means that none has come since ask. */
static int last_status;
static char *last_type, *last_body;

void rpc_http_answer(struct rpc *rpc, uint64_t token, int status, const char *type,
                     struct bytes body)
{
    (void)rpc;
    assert_int_equal(token, 5);
    free(last_type);
    free(last_body);
    last_status = status;
    last_type = mem_xstrdup(type);
    last_body = bytes_to_text(body);
}

/* The handler that has deferred its response. Calling its gone plays a client that leaves. */
static const struct rpc_http_answerer *kept;
static void *kept_context;

void rpc_http_keep(struct rpc *rpc, uint64_t token, const struct rpc_http_answerer *answerer,
                   void *context)
{
    (void)rpc, (void)token;
    kept = answerer;
    kept_context = context;
}

static void ask(struct fixture *fixture, const char *path, const char *query)
{
    struct rpc_http request = {
        .method = BYTES_LITERAL("GET"), .path = bytes_of_text(path), .query = bytes_of_text(query)};
    last_status = 0;
    /* The connection is only passed on to the fakes above, so any pointer will do. */
    api_http(&fixture->api, (struct rpc *)fixture, 5, &request);
    if (!fixture->direct.hold_reads)
        turn(fixture);
}

static void assert_answer(struct fixture *fixture, const char *path, const char *query, int status,
                          const char *body)
{
    ask(fixture, path, query);
    assert_string_equal(last_body, body);
    assert_int_equal(last_status, status);
}

static void test_version(void **state)
{
    assert_answer(*state, "/version", "", 200,
                  "{\"etcdserver\":\"3.6.0\",\"etcdcluster\":\"3.6.0\",\"storage\":\"3.6.0\"}");
    assert_string_equal(last_type, "application/json");
    assert_answer(*state, "/versions", "", 404, "404 page not found\n");
    assert_answer(*state, "", "", 404, "404 page not found\n");
    struct rpc_http request = {.method = BYTES_LITERAL("POST"), .path = BYTES_LITERAL("/version")};
    api_http(&((struct fixture *)*state)->api, NULL, 5, &request);
    assert_int_equal(last_status, 405);
}

static void test_health(void **state)
{
    struct fixture *fixture = *state;
    assert_answer(fixture, "/health", "", 200, "{\"health\":\"true\",\"reason\":\"\"}");
    fixture->direct.status.has_quorum = false;
    assert_answer(fixture, "/health", "", 503,
                  "{\"health\":\"false\",\"reason\":\"RAFT NO LEADER\"}");
    assert_answer(fixture, "/health", "a=b&serializable=true", 200,
                  "{\"health\":\"true\",\"reason\":\"\"}");
    fixture->direct.status.has_quorum = fixture->direct.status.no_space = true;
    assert_answer(fixture, "/health", "", 503,
                  "{\"health\":\"false\",\"reason\":\"ALARM NOSPACE\"}");
    assert_answer(fixture, "/health", "exclude=NOSPACE", 200,
                  "{\"health\":\"true\",\"reason\":\"\"}");
}

static void test_probes(void **state)
{
    struct fixture *fixture = *state;
    assert_answer(fixture, "/livez", "", 200, "ok\n");
    assert_answer(fixture, "/livez", "verbose", 200, "[+]serializable_read ok\nok\n");
    fixture->direct.status.has_quorum = false;
    assert_answer(fixture, "/livez", "", 200, "ok\n");
    assert_answer(fixture, "/readyz", "exclude=data_corruption&exclude=non_learner", 503,
                  "[+]serializable_read ok\n[-]linearizable_read failed: etcdserver: no leader\n");
    assert_answer(fixture, "/readyz", "exclude=linearizable_read", 200, "ok\n");
    assert_answer(fixture, "/readyz/serializable_read", "", 200, "ok\n");
    assert_answer(fixture, "/readyz/linearizable_read", "", 503,
                  "[-]linearizable_read failed: etcdserver: no leader\n");
    assert_answer(fixture, "/readyz/other", "", 404, "404 page not found\n");
    assert_answer(fixture, "/livez/linearizable_read", "", 404, "404 page not found\n");
    assert_answer(fixture, "/readyzz", "", 404, "404 page not found\n");
    fixture->direct.status.notices[KV_NOTICE_STARTING] = "reads wait";
    assert_answer(fixture, "/livez", "", 200, "ok\n");
    assert_answer(fixture, "/readyz/non_learner", "", 503,
                  "[+]non_learner ok\n[-]starting: reads wait\n");
    assert_answer(fixture, "/health", "serializable=true", 200,
                  "{\"health\":\"true\",\"reason\":\"\"}");
    fixture->direct.status.has_quorum = true;
    assert_answer(fixture, "/health", "", 503, "{\"health\":\"false\",\"reason\":\"STARTING\"}");
}

static void test_member_that_is_behind(void **state)
{
    static const char *const paths[] = {"/health", "/readyz", "/readyz/linearizable_read"};
    struct fixture *fixture = *state;
    fixture->direct.hold_reads = true;
    assert_answer(fixture, "/livez", "", 200, "ok\n");
    assert_answer(fixture, "/readyz", "exclude=linearizable_read", 200, "ok\n");
    for (size_t i = 0; i < ARRAY_COUNT(paths); i++) {
        ask(fixture, paths[i], "");
        assert_int_equal(last_status, 0);
        kept->gone(kept_context);
        turn(fixture);
        assert_int_equal(last_status, 0);
    }
    ask(fixture, "/readyz", "");
    fixture->direct.hold_reads = false;
    turn(fixture);
    assert_int_equal(last_status, 200);
}

/* Each name has one HELP, one TYPE and a number. */
static void test_metrics(void **state)
{
    struct fixture *fixture = *state;
    static const struct rpc_method put_method = {.path = "/etcdserverpb.KV/Put", .is_unary = true};
    api_call_ended(&fixture->api, &put_method, GRPC_OK, api_call_begun(&fixture->api, &put_method));
    kv_direct_other_put(&fixture->direct, "a", "1");
    ask(fixture, "/metrics", "");
    assert_int_equal(last_status, 200);
    static const char *const wanted[] = {
        "\netcd_server_has_leader 1\n",
        "\netcd_server_is_leader 1\n",
        "\netcd_server_leader_changes_seen_total 1\n",
        "\netcd_debugging_mvcc_current_revision 2\n",
        "\netcd_server_quota_backend_bytes 2147483648\n",
        "\nprocess_resident_memory_bytes ",
        "\netcd_server_version{server_version=\"3.6.0\"} 1\n",
        ("\ngrpc_server_handled_total{grpc_code=\"OK\",grpc_method=\"Put\","
         "grpc_service=\"etcdserverpb.KV\","),
        "le=\"+Inf\"} 1\n",
    };
    for (size_t i = 0; i < ARRAY_COUNT(wanted); i++)
        assert_non_null(strstr(last_body, wanted[i]));
    enum { HELP, TYPE, NUMBERS } before = NUMBERS;
    for (char *line = strtok(last_body, "\n"); line; line = strtok(NULL, "\n")) {
        bool is_help = !strncmp(line, "# HELP ", 7), is_type = !strncmp(line, "# TYPE ", 7);
        assert_int_equal(is_type, before == HELP);
        assert_true(!is_help || before == NUMBERS);
        assert_true(is_help || is_type || (line[0] != '#' && strrchr(line, ' ')[1] >= '0'));
        before = is_help ? HELP : is_type ? TYPE : NUMBERS;
    }
    assert_int_equal(before, NUMBERS);
    fixture->direct.has_no_leader = true;
    Kv__PutRequest put = KV__PUT_REQUEST__INIT;
    put.key = binary_of("a");
    client_free(client_ask(fixture, "/etcdserverpb.KV/Put", &put.base));
    ask(fixture, "/metrics", "");
    assert_non_null(strstr(last_body, "\netcd_server_proposals_failed_total 1\n"));
}

static int release(void **state)
{
    (void)state;
    free(last_type);
    free(last_body);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        API_TEST(test_version), API_TEST(test_health),
        API_TEST(test_probes),  API_TEST(test_member_that_is_behind),
        API_TEST(test_metrics),
    };
    return cmocka_run_group_tests(tests, NULL, release);
}
