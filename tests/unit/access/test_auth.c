/* Users, roles and permissions as entries: each refusal in etcd's words, what a client may do with
 * which rights, and that a store decides the same after it was opened again. Intervals are compared
 * with a plain model. */
#include "tests/unit/mvcc/tree_fixture.h"

#include "mvcc/store/store_internal.h"
#include "proto/base/rand.h"
#include "tests/helpers/store.h"

#define HASH "$2b$04$abcdefghijklmnopqrstuu"
#define NOBODY ((struct auth_client){0})

/* Closes the store and opens it again. */
static void again(struct tree *tree)
{
    store_close(tree->store);
    tree_reopen(tree);
}

/* Returns the credential of user as if it had just logged in. It lives until the next call. */
static const struct auth_client *as(struct tree *tree, const char *user)
{
    static struct auth_client client;
    client = (struct auth_client){bytes_of_text(user), auth_current(tree->store->auth)->revision};
    return &client;
}

/* Applies request, and returns the text of its refusal, or "" for success. A NULL client is the
 * member itself, for which no permissions are checked. */
static const char *apply_as(struct tree *tree, const struct auth_client *client,
                            struct entry_request request)
{
    request.has_client = client != NULL;
    if (client)
        request.client = *client;
    return tree_apply(tree, &request, NULL) ? tree->err.text : "";
}

static const char *change_as(struct tree *tree, const struct auth_client *client,
                             struct auth_change change)
{
    return apply_as(tree, client, (struct entry_request){.kind = ENTRY_AUTH, .auth = change});
}

#define CHANGE(...) change_as(tree, NULL, (struct auth_change){__VA_ARGS__})
#define DO(...) assert_string_equal(CHANGE(__VA_ARGS__), "")
#define REFUSED(text, ...) assert_string_equal(CHANGE(__VA_ARGS__), text)

static const char *grant(struct tree *tree, const char *role, const char *key, struct bytes end,
                         unsigned rights)
{
    return CHANGE(.action = AUTH_ROLE_GRANT, .role = bytes_of_text(role),
                  .permission = {bytes_of_text(key), end, rights});
}

/* Enables authentication with two users: root, and u, whose role r has no permissions yet. */
static void enable(struct tree *tree)
{
    DO(.action = AUTH_USER_ADD, .user = B("root"), .hash = B(HASH));
    DO(.action = AUTH_USER_GRANT, .user = B("root"), .role = B("root"));
    DO(.action = AUTH_USER_ADD, .user = B("u"), .hash = B(HASH));
    DO(.action = AUTH_ROLE_ADD, .role = B("r"));
    DO(.action = AUTH_USER_GRANT, .user = B("u"), .role = B("r"));
    DO(.action = AUTH_ENABLE);
}

static void test_refusals(void **state)
{
    struct tree *tree = tree_new();
    (void)state;
    REFUSED("root user does not exist", .action = AUTH_ENABLE);
    REFUSED("user name is empty", .action = AUTH_USER_ADD, .hash = B(HASH));
    DO(.action = AUTH_USER_ADD, .user = B("root"), .hash = B(HASH));
    REFUSED("root user does not have root role", .action = AUTH_ENABLE);
    REFUSED("user name already exists", .action = AUTH_USER_ADD, .user = B("root"));
    REFUSED("role name not found", .action = AUTH_USER_GRANT, .user = B("root"), .role = B("r"));
    REFUSED("user name not found", .action = AUTH_USER_GRANT, .user = B("u"), .role = B("r"));
    REFUSED("user name not found", .action = AUTH_USER_PASSWORD, .user = B("u"), .hash = B(HASH));
    REFUSED("user name not found", .action = AUTH_USER_DELETE, .user = B("u"));
    REFUSED("user name not found", .action = AUTH_USER_REVOKE, .user = B("u"), .role = B("r"));
    REFUSED("role is not granted to the user", .action = AUTH_USER_REVOKE, .user = B("root"),
            .role = B("root"));
    REFUSED("role name is empty", .action = AUTH_ROLE_ADD);
    DO(.action = AUTH_ROLE_ADD, .role = B("r"));
    REFUSED("role name already exists", .action = AUTH_ROLE_ADD, .role = B("r"));
    REFUSED("role name not found", .action = AUTH_ROLE_DELETE, .role = B("s"));
    REFUSED("role name not found", .action = AUTH_ROLE_REVOKE, .role = B("s"));
    REFUSED("permission is not granted to the role", .action = AUTH_ROLE_REVOKE, .role = B("r"),
            .permission = {.key = B("a")});
    assert_string_equal(grant(tree, "s", "a", BYTES_EMPTY, AUTH_READ), "role name not found");
    assert_string_equal(grant(tree, "r", "a", BYTES_EMPTY, 0), "permission not given");
    assert_string_equal(grant(tree, "r", "", BYTES_EMPTY, AUTH_READ), "invalid auth management");
    assert_string_equal(grant(tree, "r", "b", B("a"), AUTH_READ), "invalid auth management");
    REFUSED("authentication is not enabled", .action = AUTH_TOKEN, .user = B("root"));
    DO(.action = AUTH_DISABLE);
    DO(.action = AUTH_USER_GRANT, .user = B("root"), .role = B("root"));
    DO(.action = AUTH_USER_GRANT, .user = B("root"), .role = B("root")); /* twice is fine */
    DO(.action = AUTH_ROLE_ADD, .role = B("root"));
    DO(.action = AUTH_ENABLE);
    DO(.action = AUTH_ENABLE);
    REFUSED("invalid auth management", .action = AUTH_USER_DELETE, .user = B("root"));
    REFUSED("invalid auth management", .action = AUTH_USER_REVOKE, .user = B("root"),
            .role = B("root"));
    REFUSED("invalid auth management", .action = AUTH_ROLE_DELETE, .role = B("root"));
    char name[AUTH_NAME_SIZE_MAX + 2] = {0};
    memset(name, 'n', sizeof(name) - 1);
    REFUSED("user and role names have at most 255 bytes", .action = AUTH_USER_ADD,
            .user = bytes_of_text(name));
    REFUSED("user and role names have at most 255 bytes", .action = AUTH_ROLE_ADD,
            .role = bytes_of_text(name));
    tree_free(tree);
}

static void test_limits(void **state)
{
    struct tree *tree = tree_new();
    char name[16];
    (void)state;
    tree->unchecked = true;
    DO(.action = AUTH_ROLE_ADD, .role = B("r"));
    for (int i = 0; i < AUTH_PERMISSIONS_MAX; i++) {
        (void)snprintf(name, sizeof(name), "%d", i);
        assert_string_equal(grant(tree, "r", name, BYTES_EMPTY, AUTH_READ), "");
    }
    assert_string_equal(grant(tree, "r", "x", BYTES_EMPTY, AUTH_READ),
                        "too many permissions in a role");
    /* in the place of another */
    assert_string_equal(grant(tree, "r", "0", BYTES_EMPTY, AUTH_WRITE), "");
    DO(.action = AUTH_USER_ADD, .user = B("u"));
    for (int i = 0; i < AUTH_USER_ROLES_MAX; i++) {
        (void)snprintf(name, sizeof(name), "%d", i);
        DO(.action = AUTH_ROLE_ADD, .role = bytes_of_text(name));
        DO(.action = AUTH_USER_GRANT, .user = B("u"), .role = bytes_of_text(name));
    }
    REFUSED("too many roles", .action = AUTH_USER_GRANT, .user = B("u"), .role = B("r"));
    tree_free(tree);
}

/* ---- clients ---- */

static const char *op_as(struct tree *tree, const struct auth_client *client, struct kv_op op)
{
    return apply_as(tree, client,
                    (struct entry_request){.kind = ENTRY_TXN,
                                           .privileged = true,
                                           .txn = {.success = &op, .success_count = 1}});
}

static struct kv_op put_of(const char *key)
{
    return (struct kv_op){.kind = KV_OP_PUT, .put.key = bytes_of_text(key)};
}

static struct kv_op range_of(const char *key)
{
    return (struct kv_op){.kind = KV_OP_RANGE, .range.key = bytes_of_text(key)};
}

#define DENIED "permission denied"

static void test_clients(void **state)
{
    struct tree *tree = tree_new();
    (void)state;
    /* Without authentication, everyone may use all keys but those of the system range. */
    assert_string_equal(op_as(tree, &NOBODY, put_of("a")), "");
    assert_string_equal(op_as(tree, &NOBODY, put_of(KV_CONFIG_PREFIX "history")), DENIED);
    assert_string_equal(op_as(tree, &NOBODY, range_of(KV_CONFIG_PREFIX "history")), DENIED);
    enable(tree);
    struct auth_client u = *as(tree, "u"), root = *as(tree, "root");
    assert_string_equal(grant(tree, "r", "w", BYTES_EMPTY, AUTH_WRITE), "");
    assert_string_equal(grant(tree, "r", "b", B("c"), AUTH_READ | AUTH_WRITE), "");
    assert_string_equal(op_as(tree, NULL, put_of("a")), ""); /* the host */
    assert_string_equal(op_as(tree, &NOBODY, put_of("w")), "user name is empty");
    assert_string_equal(op_as(tree, as(tree, "stranger"), put_of("w")), DENIED);
    assert_string_equal(op_as(tree, &u, put_of("a")), DENIED);
    assert_string_equal(op_as(tree, &u, put_of("w")), "");
    assert_string_equal(op_as(tree, &u, range_of("w")), DENIED);
    assert_string_equal(op_as(tree, &u, range_of("b1")), "");
    struct kv_op op = put_of("w");
    op.put.want_previous = true;
    assert_string_equal(op_as(tree, &u, op), DENIED);
    op = (struct kv_op){.kind = KV_OP_DELETE, .del = {.key = B("w"), .want_previous = true}};
    assert_string_equal(op_as(tree, &u, op), DENIED);
    op.del.want_previous = false;
    assert_string_equal(op_as(tree, &u, op), "");
    op = (struct kv_op){.kind = KV_OP_DELETE, .del = {.key = B("b"), .range_end = B("d")}};
    assert_string_equal(op_as(tree, &u, op), DENIED);
    assert_string_equal(op_as(tree, &root, put_of("a")), "");
    /* the system range is root's, whatever others were given */
    assert_string_equal(grant(tree, "r", ".", B("\0"), AUTH_READ | AUTH_WRITE), "");
    assert_string_equal(op_as(tree, &u, range_of(KV_CONFIG_PREFIX "history")), DENIED);
    struct kv_op setting = put_of(KV_CONFIG_PREFIX "history");
    setting.put.value = B("86400");
    assert_string_equal(op_as(tree, &u, setting), DENIED);
    assert_string_equal(op_as(tree, &root, setting), "");
    tree_free(tree);
}

/* Permissions are also needed for nested operations, and for the branch that is not taken
 * (CVE-2026-33343). */
static void test_txns(void **state)
{
    struct tree *tree = tree_new();
    (void)state;
    enable(tree);
    assert_string_equal(grant(tree, "r", "b", B("c"), AUTH_READ | AUTH_WRITE), "");
    struct auth_client u = *as(tree, "u");
    struct kv_op inner = range_of("secret"), fine = put_of("b");
    struct kv_compare compare = {.key = B("secret"), .target = KV_COMPARE_VERSION};
    struct kv_op nested = {.kind = KV_OP_TXN, .txn = {.failure = &inner, .failure_count = 1}};
    const struct kv_txn txns[] = {
        {.compares = &compare, .compare_count = 1, .success = &fine, .success_count = 1},
        {.success = &nested, .success_count = 1},
        {.success = &fine, .success_count = 1, .failure = &inner, .failure_count = 1},
    };
    for (size_t i = 0; i < ARRAY_COUNT(txns); i++)
        assert_string_equal(
            apply_as(tree, &u, (struct entry_request){.kind = ENTRY_TXN, .txn = txns[i]}), DENIED);
    struct kv_op move = {.kind = KV_OP_RENAME, .rename = {.from = B("b1"), .to = B("b2")}};
    assert_string_equal(op_as(tree, NULL, put_of("b1/x")), "");
    assert_string_equal(op_as(tree, &u, move), "");
    move.rename = (struct kv_rename){.from = B("b2"), .to = B("c2")};
    assert_string_equal(op_as(tree, &u, move), DENIED);
    move.rename = (struct kv_rename){.from = B("secret"), .to = B("b3")};
    assert_string_equal(op_as(tree, &u, move), DENIED);
    assert_string_equal(
        apply_as(tree, &u, (struct entry_request){.kind = ENTRY_COMPACT, .compact.revision = 2}),
        DENIED);
    assert_string_equal(apply_as(tree, &u, (struct entry_request){.kind = ENTRY_SESSION_CLOSE}),
                        "");
    tree_free(tree);
}

/* Revoking a lease deletes its keys. So using one needs write access to all of its keys. */
static void test_leases(void **state)
{
    struct tree *tree = tree_new();
    (void)state;
    enable(tree);
    assert_string_equal(grant(tree, "r", "b", B("c"), AUTH_READ | AUTH_WRITE), "");
    struct auth_client u = *as(tree, "u"), root = *as(tree, "root");
    struct entry_request lease = {.kind = ENTRY_LEASE_GRANT, .lease = {.id = 7, .ttl_s = 60}};
    assert_string_equal(apply_as(tree, &NOBODY, lease), "user name is empty");
    assert_string_equal(apply_as(tree, &u, lease), "");
    struct kv_op mine = put_of("b"), other = put_of("x");
    mine.put.lease = other.put.lease = 7;
    assert_string_equal(op_as(tree, &u, mine), "");
    assert_ok(store_lease_permit(tree->store, &u, NULL));
    assert_string_equal(op_as(tree, &root, other), "");
    assert_string_equal(op_as(tree, &u, mine), DENIED);
    assert_err(store_lease_permit(tree->store, &u, NULL), DENIED);
    assert_ok(store_lease_permit(tree->store, &root, NULL));
    lease.kind = ENTRY_LEASE_RENEW;
    assert_string_equal(apply_as(tree, &u, lease), DENIED);
    lease.kind = ENTRY_LEASE_REVOKE;
    assert_string_equal(apply_as(tree, &u, lease), DENIED);
    assert_string_equal(apply_as(tree, &root, lease), "");
    assert_string_equal(apply_as(tree, &u, lease), "requested lease not found");
    tree_free(tree);
}

/* Changes are root's. A credential ends with its password, its user, and when access is
 * disabled. */
static void test_credentials(void **state)
{
    struct tree *tree = tree_new();
    const char *old = "revision of auth store is old";
    (void)state;
    enable(tree);
    assert_string_equal(grant(tree, "r", "a", BYTES_EMPTY, AUTH_WRITE), "");
    struct auth_client u = *as(tree, "u"), root = *as(tree, "root");
    assert_string_equal(
        change_as(tree, &u, (struct auth_change){.action = AUTH_ROLE_ADD, .role = B("s")}), DENIED);
    assert_string_equal(change_as(tree, &NOBODY, (struct auth_change){.action = AUTH_DISABLE}),
                        "user name is empty");
    assert_string_equal(
        change_as(tree, &root, (struct auth_change){.action = AUTH_ROLE_ADD, .role = B("s")}), "");
    assert_string_equal(op_as(tree, &u, put_of("a")), "");
    uint8_t digest[AUTH_DIGEST_SIZE] = {1};
    struct auth_change token = {
        .action = AUTH_TOKEN, .user = B("u"), .digest = bytes_of(digest, sizeof(digest))};
    assert_string_equal(change_as(tree, &u, token), "");
    assert_string_equal(change_as(tree, &root, token),
                        "authentication failed, invalid user ID or password");
    DO(.action = AUTH_USER_PASSWORD, .user = B("u"), .hash = B(HASH));
    assert_string_equal(op_as(tree, &u, put_of("a")), old);
    assert_string_equal(change_as(tree, &u, token), old);
    u = *as(tree, "u");
    assert_string_equal(op_as(tree, &u, put_of("a")), "");
    DO(.action = AUTH_USER_DELETE, .user = B("u"));
    DO(.action = AUTH_USER_ADD, .user = B("u"));
    assert_string_equal(op_as(tree, &u, put_of("a")), old);
    assert_string_equal(change_as(tree, as(tree, "u"), token),
                        "authentication failed, invalid user ID or password");
    DO(.action = AUTH_DISABLE);
    DO(.action = AUTH_ENABLE);
    assert_string_equal(op_as(tree, &root, put_of("a")), old);
    tree_free(tree);
}

/* ---- the store ---- */

static uint64_t hash_of(struct tree *tree)
{
    uint64_t hash;
    assert_ok(store_hash(tree->store, &hash, NULL));
    return hash;
}

static void test_again(void **state)
{
    struct tree *tree = tree_new(), *other = tree_new();
    (void)state;
    enable(tree);
    enable(other);
    assert_int_equal(hash_of(tree), hash_of(other));
    assert_string_equal(grant(tree, "r", "a", BYTES_EMPTY, AUTH_WRITE), "");
    assert_string_equal(grant(other, "r", "b", BYTES_EMPTY, AUTH_WRITE), "");
    assert_int_not_equal(hash_of(tree), hash_of(other));
    assert_int_not_equal(store_position(tree->store).hash, store_position(other->store).hash);
    tree_free(other);
    uint64_t hash = hash_of(tree), revision = auth_current(tree->store->auth)->revision;
    again(tree);
    assert_int_equal(hash_of(tree), hash);
    assert_int_equal(auth_current(tree->store->auth)->revision, revision);
    assert_true(store_is_guarded(tree->store));
    assert_string_equal(op_as(tree, as(tree, "u"), put_of("a")), "");
    assert_string_equal(op_as(tree, as(tree, "u"), put_of("b")), DENIED);
    DO(.action = AUTH_ROLE_DELETE, .role = B("r"));
    again(tree);
    assert_string_equal(op_as(tree, as(tree, "u"), put_of("a")), DENIED);
    tree_free(tree);
}

/* A store that was installed brings its users (etcd #14571). */
static void test_installed(void **state)
{
    struct tree *tree = tree_new(), *other = tree_new();
    (void)state;
    enable(other);
    assert_string_equal(grant(other, "r", "a", BYTES_EMPTY, AUTH_WRITE), "");
    uint64_t revision = auth_current(other->store->auth)->revision;
    store_detach(other->store);
    store_detach(tree->store);
    struct store_options options = {.backend = backend_memory_open(other->memory),
                                    .cluster_id = TREE_CLUSTER,
                                    .member_id = 1,
                                    .generation = 1,
                                    .level = LEVEL_KNOWN};
    assert_ok(store_attach(tree->store, &options, NULL));
    assert_true(store_is_guarded(tree->store));
    assert_int_equal(auth_current(tree->store->auth)->revision, revision);
    const struct auth_client *u = as(tree, "u");
    assert_int_equal(
        auth_check(auth_current(tree->store->auth), u, AUTH_WRITE, B("a"), BYTES_EMPTY), AUTH_FINE);
    assert_int_equal(
        auth_check(auth_current(tree->store->auth), u, AUTH_WRITE, B("b"), BYTES_EMPTY),
        AUTH_REFUSED_DENIED);
    tree_free(tree);
    tree_free(other);
}

/* Readers see changes with their batch. A repeated request gets its words again. */
static void test_batches(void **state)
{
    struct tree *tree = tree_new();
    (void)state;
    tree->group = 3; /* three entries form one batch */
    DO(.action = AUTH_USER_ADD, .user = B("u"));
    struct auth_table *before = store_auth_get(tree->store);
    assert_null(auth_user_find(before, B("u")));
    REFUSED("user name already exists", .action = AUTH_USER_ADD, .user = B("u"));
    DO(.action = AUTH_USER_ADD, .user = B("v"));
    struct auth_table *after = store_auth_get(tree->store);
    assert_null(auth_user_find(before, B("u")));
    assert_non_null(auth_user_find(after, B("v")));
    auth_table_unref(before);
    auth_table_unref(after);
    tree->group = 0;
    struct entry_request open = {.kind = ENTRY_SESSION_OPEN};
    tree->number = 1;
    assert_ok(tree_apply(tree, &open, NULL));
    tree->session = tree->index;
    tree->lowest_open = 1;
    REFUSED("user name already exists", .action = AUTH_USER_ADD, .user = B("u"));
    REFUSED("user name already exists", .action = AUTH_USER_ADD, .user = B("u"));
    assert_true(tree->repeated);
    tree_free(tree);
}

static void test_level(void **state)
{
    struct tree *tree = tree_new();
    (void)state;
    tree->store->level = LEVEL_ACCESS - 1;
    (void)CHANGE(.action = AUTH_USER_ADD, .user = B("u"));
    assert_int_equal(tree->err.code, ERR_INVALID);
    (void)op_as(tree, &NOBODY, put_of("a"));
    assert_int_equal(tree->err.code, ERR_INVALID);
    assert_null(tree_value(tree, "a"));
    tree_free(tree);
}

/* ---- random permissions on intervals of KEYS, compared with a model ---- */

static const char *const KEYS[] = {"a", "aa", "ab", "b", "ba", "bb", "c"};
#define KEY_COUNT ARRAY_COUNT(KEYS)

struct model {
    struct auth_permission permissions[16];
    size_t count;
};

static bool lies_in(struct bytes at, struct bytes key, struct bytes end)
{
    if (!end.size)
        return bytes_equal(at, key);
    return bytes_compare(key, at) <= 0 && (bytes_equal(end, B("\0")) || bytes_compare(at, end) < 0);
}

static bool model_may_one(const struct model *model, unsigned right, struct bytes at)
{
    for (size_t i = 0; i < model->count; i++)
        if (model->permissions[i].rights & right &&
            lies_in(at, model->permissions[i].key, model->permissions[i].range_end))
            return true;
    return false;
}

/* Rights change only at one of KEYS or directly after it, so checking those points covers a
 * range. */
static bool model_may(const struct model *model, unsigned right, struct bytes key, struct bytes end)
{
    if (!model_may_one(model, right, key))
        return false;
    for (size_t i = 0; i < 2 * KEY_COUNT; i++) { /* KEYS[i / 2], and the next key that can be */
        struct bytes edge = bytes_of(KEYS[i / 2], strlen(KEYS[i / 2]) + i % 2);
        if (end.size && lies_in(edge, key, end) && !model_may_one(model, right, edge))
            return false;
    }
    return true;
}

static struct bytes draw_end(struct rand *rand, size_t key)
{
    uint64_t which = rand_below(rand, 4);
    if (which == 0)
        return BYTES_EMPTY;
    return which == 1 || key + 1 == KEY_COUNT
               ? B("\0")
               : bytes_of_text(KEYS[key + 1 + rand_below(rand, KEY_COUNT - key - 1)]);
}

static void compare_all(struct tree *tree, const struct model *model, uint64_t seed)
{
    const struct auth_table *table = auth_current(tree->store->auth);
    const struct auth_client *client = as(tree, "u");
    for (size_t i = 0; i < KEY_COUNT; i++)
        for (size_t k = i; k < KEY_COUNT + 1; k++)
            for (unsigned right = AUTH_READ; right <= AUTH_WRITE; right++) {
                struct bytes key = bytes_of_text(KEYS[i]);
                struct bytes end = k == i           ? BYTES_EMPTY
                                   : k == KEY_COUNT ? B("\0")
                                                    : bytes_of_text(KEYS[k]);
                bool may = auth_check(table, client, right, key, end) == AUTH_FINE;
                if (may != model_may(model, right, key, end))
                    fail_msg("seed %llu: right %u, from %s to %zu", (unsigned long long)seed, right,
                             KEYS[i], k);
            }
}

static void test_intervals(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct tree *tree = tree_new();
        struct model model = {0};
        struct rand rand;
        rand_init(&rand, seed);
        enable(tree);
        DO(.action = AUTH_ROLE_ADD, .role = B("s"));
        DO(.action = AUTH_USER_GRANT, .user = B("u"), .role = B("s"));
        for (size_t count = rand_below(&rand, 6); model.count < count;) {
            size_t key = rand_below(&rand, KEY_COUNT);
            struct auth_permission one = {bytes_of_text(KEYS[key]), draw_end(&rand, key),
                                          1 + (unsigned)rand_below(&rand, 3)};
            const char *role = model.count % 2 ? "r" : "s";
            /* it takes the place of an equal one */
            for (size_t i = model.count % 2; i < model.count; i += 2)
                if (bytes_equal(model.permissions[i].key, one.key) &&
                    bytes_equal(model.permissions[i].range_end, one.range_end))
                    model.permissions[i].rights = 0;
            model.permissions[model.count++] = one;
            assert_string_equal(grant(tree, role, KEYS[key], one.range_end, one.rights), "");
        }
        compare_all(tree, &model, seed);
        tree_free(tree);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_refusals),  cmocka_unit_test(test_limits),
        cmocka_unit_test(test_clients),   cmocka_unit_test(test_txns),
        cmocka_unit_test(test_leases),    cmocka_unit_test(test_credentials),
        cmocka_unit_test(test_again),     cmocka_unit_test(test_installed),
        cmocka_unit_test(test_batches),   cmocka_unit_test(test_level),
        cmocka_unit_test(test_intervals),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
