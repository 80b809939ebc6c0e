/* The leases of mounts: clients cannot use them, and their locks may overdraw the quota. */
#include "mvcc/store/store_internal.h"
#include "proto/base/limits.h"
#include "tests/unit/mvcc/store_fixture.h"

#define CLIENT 0 /* as the owner of a lease: an etcd client */
#define OWNER 77 /* a mount */
#define LEASE 5  /* the id of the only lease */
#define LOCK KV_LOCK_PREFIX "1/5"

static int setup(void **state)
{
    static struct member member;
    member_begin(&member);
    *state = &member;
    return 0;
}

static int teardown(void **state)
{
    struct member *member = *state;
    fixture_validate(member->store);
    member_end(member);
    return 0;
}

static enum err_code apply(struct store *store, struct entry_request request)
{
    struct store_result result;
    assert_ok(fixture_apply(store, &request, &result, NULL));
    arena_release(&result.arena);
    return result.code;
}

static enum err_code lease(struct store *store, enum entry_request_kind kind, uint64_t owner)
{
    return apply(store, (struct entry_request){.kind = kind,
                                               .lease = {.id = LEASE, .ttl_s = 10},
                                               .lease_owner = owner});
}

static struct kv_op leased_put(const char *key, size_t size)
{
    static const uint8_t zeros[64 * KIB];
    return (struct kv_op){
        .kind = KV_OP_PUT,
        .put = {.key = bytes_of_text(key), .value = bytes_of(zeros, size), .lease = LEASE}};
}

static size_t count_leases(struct store *store, uint64_t owner)
{
    struct arena arena = {0};
    struct kv_lease_result list;
    kv_rev revision;
    assert_ok(store_lease_list(store, owner, &arena, &list, &revision, NULL));
    arena_release(&arena);
    return list.id_count;
}

/* Checks that a client can neither list, read nor revoke the lease. */
static void assert_hidden(struct store *store)
{
    struct arena arena = {0};
    struct kv_lease_result found;
    int64_t remaining_s;
    kv_rev revision;
    assert_int_equal(count_leases(store, CLIENT), 0);
    assert_err(store_lease(store, LEASE, true, 0, &arena, &found, &remaining_s, &revision, NULL),
               NOT_FOUND);
    assert_err(lease(store, ENTRY_LEASE_REVOKE, CLIENT), NOT_FOUND);
    arena_release(&arena);
}

static struct store_history history_of(struct store *store)
{
    struct store_history history;
    store_history_get(store, &history);
    return history;
}

static void a_client_cannot_use_the_lease_of_a_mount(void **state)
{
    struct store *store = ((struct member *)*state)->store;
    assert_ok(lease(store, ENTRY_LEASE_GRANT, OWNER));
    assert_hidden(store);
    assert_err(lease(store, ENTRY_LEASE_RENEW, CLIENT), NOT_FOUND);
    assert_err(fixture_op(store, leased_put("/key", 1), NULL), NOT_FOUND);
    assert_int_equal(count_leases(store, OWNER), 1);
    assert_int_equal(count_leases(store, OWNER + 1), 0);
    assert_ok(fixture_op(store, leased_put(LOCK, 1), NULL));
    assert_ok(lease(store, ENTRY_LEASE_RENEW, OWNER));
    assert_ok(lease(store, ENTRY_LEASE_REVOKE, OWNER));
}

static void a_lease_from_before_the_upgrade_gets_its_owner(void **state)
{
    struct store *store = ((struct member *)*state)->store;
    store->level = LEVEL_FILES;
    assert_err(lease(store, ENTRY_LEASE_GRANT, OWNER), INVALID);
    assert_ok(lease(store, ENTRY_LEASE_GRANT, CLIENT));
    assert_int_equal(count_leases(store, CLIENT), 1);
    assert_ok(fixture_op(store, leased_put(KV_PIECE_PREFIX "0000000000000001", 1), NULL));
    store->level = LEVEL_KNOWN;
    assert_hidden(store);
    assert_ok(lease(store, ENTRY_LEASE_RENEW, OWNER));
    assert_int_equal(count_leases(store, OWNER), 1);
}

static void the_previous_level_keeps_its_rules(void **state)
{
    struct store *store = ((struct member *)*state)->store;
    store->level = LEVEL_FILES;
    assert_ok(lease(store, ENTRY_LEASE_GRANT, CLIENT));
    assert_ok(fixture_op(store, leased_put(LOCK, 1), NULL));
    assert_ok(apply(store, (struct entry_request){.kind = ENTRY_ALARM, .alarm_raised = true}));
    assert_err(fixture_op(store, leased_put(LOCK, 1), NULL), NO_SPACE);
    assert_ok(lease(store, ENTRY_LEASE_REVOKE, CLIENT));
}

/* Takes and releases a large lock until that is refused, and checks the bound. */
static void use_up_the_overdraft(struct store *store)
{
    uint64_t before = history_of(store).used;
    assert_err(lease(store, ENTRY_LEASE_GRANT, CLIENT), NO_SPACE);
    assert_ok(lease(store, ENTRY_LEASE_GRANT, OWNER));
    for (int i = 0; i < 100 && !fixture_op(store, leased_put(LOCK, 60UL * KIB), NULL); i++)
        fixture_delete(store, B(LOCK));
    assert_in_range(history_of(store).used - before, QUOTA_OVERDRAFT_MAX - 64 * KIB,
                    QUOTA_OVERDRAFT_MAX);
    assert_int_equal(history_of(store).overdraft, history_of(store).used - before);
}

/* Sets a quota of 1 MiB, after storing at least excess bytes more than its ceiling. */
static void fill_quota(struct store *store, size_t excess)
{
    static const uint8_t zeros[256 * KIB];
    uint64_t ceiling = quota_ceiling(MIB, store->level);
    for (char key[] = "/a"; history_of(store).used < ceiling + excess; key[1]++)
        fixture_put(store, bytes_of_text(key), bytes_of(zeros, sizeof zeros));
    fixture_put(store, B(KV_CONFIG_PREFIX "quota"), B("1048576"));
}

static void the_overdraft_is_bounded_until_a_compaction(void **state)
{
    struct member *member = *state;
    fill_quota(member->store, 5UL * MIB);
    use_up_the_overdraft(member->store);
    member_reopen(member);
    struct store *store = member->store;
    store->level = LEVEL_KNOWN;
    assert_err(fixture_op(store, leased_put(LOCK, 60UL * KIB), NULL), NO_SPACE);
    kv_rev revision = store_revision(store);
    assert_ok(fixture_compact(store, revision));
    assert_ok(
        apply(store, (struct entry_request){.kind = ENTRY_COMPACTED,
                                            .compact.revision = revision,
                                            .compacted_bytes = fixture_walk(store, revision)}));
    assert_ok(fixture_op(store, leased_put(LOCK, 60UL * KIB), NULL));
}

static void locks_leave_the_reserve_for_deleting(void **state)
{
    struct store *store = ((struct member *)*state)->store;
    fill_quota(store, 0);
    use_up_the_overdraft(store);
    fixture_put(store, B(KV_META_PREFIX "/a"), B("a small record"));
}

static void so_they_do_where_the_ceiling_is_the_quota(void **state)
{
    ((struct member *)*state)->store->level = LEVEL_HISTORY_SPACE - 1;
    locks_leave_the_reserve_for_deleting(state);
}

static void only_locks_pass_the_alarm(void **state)
{
    struct store *store = ((struct member *)*state)->store;
    struct store_result result;
    assert_ok(apply(store, (struct entry_request){.kind = ENTRY_ALARM, .alarm_raised = true}));
    use_up_the_overdraft(store);
    const struct kv_op ops[] = {leased_put(LOCK, 1), {.kind = KV_OP_PUT, .put.key = B("/key")}};
    assert_err(fixture_txn(store, &(struct kv_txn){.success = ops, .success_count = 2}, &result),
               NO_SPACE);
    arena_release(&result.arena);
    assert_ok(apply(store, (struct entry_request){.kind = ENTRY_ALARM}));
    assert_ok(fixture_op(store, leased_put(LOCK, 60UL * KIB), NULL));
    assert_int_equal(history_of(store).overdraft, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_client_cannot_use_the_lease_of_a_mount),
        TEST(a_lease_from_before_the_upgrade_gets_its_owner),
        TEST(the_previous_level_keeps_its_rules),
        TEST(the_overdraft_is_bounded_until_a_compaction),
        TEST(locks_leave_the_reserve_for_deleting),
        TEST(so_they_do_where_the_ceiling_is_the_quota),
        TEST(only_locks_pass_the_alarm),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
