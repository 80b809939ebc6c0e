/* What a member does for mounts: it protects their leases, keeps their locks working when space is
 * short, returns their large values to transactions, and compacts with their consent. */
#include "cluster/member/node_internal.h"
#include "proto/pieces.h"
#include "tests/unit/cluster/node_fixture.h"

#define OWNER 77
#define LEASE 5
#define LOCK KV_LOCK_PREFIX "1/5"
#define VALUE_SIZE (16UL * KIB) /* the segments of the log are small here */
#define LARGE_SIZE (2UL * MIB)

static const uint8_t zeros[LARGE_SIZE];

/* Leaves the response in call. */
static enum err_code run(struct fixture *fixture, struct call *call)
{
    call->request.done = on_done;
    call->request.privileged = true;
    kv_submit(node_kv(fixture->node), &call->request);
    settle(fixture);
    assert_true(call->ended);
    return call->code;
}

static enum err_code ask(struct fixture *fixture, struct kv_request request)
{
    struct call call = {.request = request};
    run(fixture, &call);
    kv_request_release(&call.request);
    return call.code;
}

static enum err_code lease(struct fixture *fixture, enum kv_kind kind, uint64_t owner)
{
    return ask(fixture, (struct kv_request){.kind = kind,
                                            .lease = {.id = LEASE, .ttl_s = 60, .owner = owner}});
}

static struct kv_request txn_of(const struct kv_op *ops, size_t count)
{
    return (struct kv_request){
        .kind = KV_TXN, .is_guest = true, .txn = {.success = ops, .success_count = count}};
}

static enum err_code put(struct fixture *fixture, const char *key, size_t size, int64_t id)
{
    struct kv_op op = {
        .kind = KV_OP_PUT,
        .put = {.key = bytes_of_text(key), .value = bytes_of(zeros, size), .lease = id}};
    return ask(fixture, txn_of(&op, 1));
}

static void take_lock(struct fixture *fixture)
{
    assert_ok(lease(fixture, KV_LEASE_GRANT, OWNER));
    assert_ok(put(fixture, LOCK, 1, LEASE));
}

/* Checks that the lease does not exist for a client without its owner number, and revokes it. */
static void check_protection(struct fixture *fixture)
{
    assert_err(lease(fixture, KV_LEASE_TIME_TO_LIVE, 0), NOT_FOUND);
    assert_err(lease(fixture, KV_LEASE_KEEP_ALIVE, 0), NOT_FOUND);
    assert_err(lease(fixture, KV_LEASE_REVOKE, 0), NOT_FOUND);
    assert_err(put(fixture, "/key", 1, LEASE), NOT_FOUND);
    assert_ok(lease(fixture, KV_LEASE_KEEP_ALIVE, OWNER));
    assert_ok(lease(fixture, KV_LEASE_REVOKE, OWNER));
}

static void leases_are_protected_also_after_a_restart(void **state)
{
    take_lock(*state);
    check_protection(*state);
    take_lock(*state);
    stop_clean(*state);
    start(*state);
    check_protection(*state);
}

/* Stores 78 values of 16 KiB, and lowers the quota below that. Locks then write twice as much as
 * they may overdraw, which works only if their history is compacted. */
static void locks_go_on_working_with_a_full_quota(void **state)
{
    struct fixture *fixture = *state;
    for (char key[] = "/a"; key[1] <= 'z'; key[1]++)
        for (key[0] = '0'; key[0] < '3'; key[0]++)
            assert_ok(put(fixture, key, VALUE_SIZE, 0));
    struct kv_op quota = {
        .kind = KV_OP_PUT,
        .put = {.key = BYTES_LITERAL(KV_CONFIG_PREFIX "quota"), .value = BYTES_LITERAL("1048576")}};
    assert_ok(ask(fixture, txn_of(&quota, 1)));
    assert_ok(lease(fixture, KV_LEASE_GRANT, OWNER));
    for (size_t bytes = 0; bytes < 2UL * QUOTA_OVERDRAFT_MAX; bytes += VALUE_SIZE)
        assert_ok(put(fixture, LOCK, VALUE_SIZE, LEASE));
    assert_err(put(fixture, "/c", 1, 0), NO_SPACE);
}

/* Makes key a value of so many zeros. */
static void put_large(struct fixture *fixture, const char *key, uint64_t size)
{
    struct buf list = {0};
    piece_list_append(&list, &(uint64_t){0}, &(struct piece_extent){.size = size});
    struct kv_op op = {
        .kind = KV_OP_PUT,
        .put = {.key = bytes_of_text(key), .value = buf_bytes(&list), .is_list = true}};
    assert_ok(ask(fixture, txn_of(&op, 1)));
    buf_release(&list);
}

static bool is_whole(const struct kv_item *item)
{
    return bytes_equal(item->value, bytes_of(zeros, LARGE_SIZE));
}

static void a_txn_returns_large_values_that_it_names(void **state)
{
    struct fixture *fixture = *state;
    put_large(fixture, "/a", LARGE_SIZE);
    put_large(fixture, "/b", LARGE_SIZE);
    const struct kv_op get = {.kind = KV_OP_RANGE, .range.key = BYTES_LITERAL("/a")};
    const struct kv_op ops[] = {
        {.kind = KV_OP_TXN, .txn = {.success = &get, .success_count = 1}},
        {.kind = KV_OP_RANGE, .range = {.key = get.range.key, .range_end = BYTES_LITERAL("/z")}},
        {.kind = KV_OP_PUT, .put = {.key = get.range.key, .want_previous = true}},
        {.kind = KV_OP_DELETE, .del = {.key = BYTES_LITERAL("/b"), .want_previous = true}},
    };
    struct call call = {.request = txn_of(ops, ARRAY_COUNT(ops))};
    assert_ok(run(fixture, &call));
    const struct kv_op_result *results = call.request.result.txn.results;
    assert_true(is_whole(results[0].txn.results[0].range.items));
    assert_true(bytes_starts_with(results[1].range.items[0].value, BYTES_LITERAL("concordfs: ")));
    assert_true(is_whole(&results[2].put.previous));
    assert_true(is_whole(results[3].del.previous));
    kv_request_release(&call.request);
}

static void a_value_above_the_limit_is_an_error(void **state)
{
    struct fixture *fixture = *state;
    put_large(fixture, "/a", VALUE_BY_NAME_MAX + 1);
    const struct kv_op ops[] = {{.kind = KV_OP_RANGE, .range.key = BYTES_LITERAL("/a")},
                                {.kind = KV_OP_PUT, .put.key = BYTES_LITERAL("/b")}};
    assert_err(ask(fixture, txn_of(ops, 1)), TOO_BIG);
    /* This txn has also written, so it must not look refused. SESSION_LOST says that the request
     * may have taken effect. */
    assert_err(ask(fixture, txn_of(ops, 2)), SESSION_LOST);
    assert_value(fixture, "/b", "");
}

static bool consents;

static bool may_compact(struct kv_observer *observer, kv_rev revision)
{
    (void)observer;
    (void)revision;
    return consents;
}

static void a_compaction_waits_for_the_observer(void **state)
{
    struct fixture *fixture = *state;
    struct store *store = node_store(fixture->node);
    struct kv_observer observer = {.may_compact = may_compact};
    put_now(fixture, "/a", "1");
    put_now(fixture, "/a", "2");
    kv_observe(node_kv(fixture->node), &observer);
    assert_ok(ask(fixture, (struct kv_request){.kind = KV_COMPACT, .compact.revision = 3}));
    sleep_through(fixture, NS_PER_S);
    assert_true(store_compact_pending(store));
    consents = true;
    sleep_through(fixture, NS_PER_S);
    assert_false(store_compact_pending(store));
    kv_observe(node_kv(fixture->node), NULL);
}

static bool look_up(struct fixture *fixture, struct call *call, const char *name)
{
    *call = (struct call){
        .request = {.kind = KV_LOOKUP,
                    .done = on_done,
                    .lookup = {.directory = BYTES_LITERAL("/"), .name = bytes_of_text(name)}}};
    return kv_read_at_once(node_kv(fixture->node), &call->request);
}

static void a_read_ends_at_once_unless_it_would_overtake(void **state)
{
    struct fixture *fixture = *state;
    struct call found, missing, late, earlier = {.request = {.kind = KV_CURRENT, .done = on_done}};
    put_now(fixture, "/a", "1");
    assert_true(look_up(fixture, &found, "a"));
    assert_ok(found.request.err.code);
    assert_true(look_up(fixture, &missing, "b"));
    assert_err(missing.request.err.code, NOT_FOUND);

    kv_submit(node_kv(fixture->node), &earlier.request);
    assert_false(look_up(fixture, &late, "a"));
    settle(fixture);
    assert_true(earlier.ended && late.ended);
    assert_false(found.ended || missing.ended); /* a read that ends at once gets no callback */
    kv_request_release(&found.request);
    kv_request_release(&missing.request);
    kv_request_release(&earlier.request);
    kv_request_release(&late.request);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        MEMBER(leases_are_protected_also_after_a_restart),
        MEMBER(locks_go_on_working_with_a_full_quota),
        MEMBER(a_txn_returns_large_values_that_it_names),
        MEMBER(a_value_above_the_limit_is_an_error),
        MEMBER(a_compaction_waits_for_the_observer),
        MEMBER(a_read_ends_at_once_unless_it_would_overtake),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
