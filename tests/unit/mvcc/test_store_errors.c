/* Errors of a store at the newest feature level: a failing backend call in each kind of entry,
 * requests that are refused, damaged rows, and replays that do not fit. */
#include "tests/unit/mvcc/store_fixture.h"

#include "mvcc/store/store_internal.h"
#include "proto/meta.h"
#include "proto/piece_edit.h"
#include "tests/helpers/store.h"

#define LEASE 5
#define SESSION 2 /* the index of the entry that opens it */
#define PIECE B(KV_PIECE_PREFIX "0000000000000001")

#define PUT(...) ((struct kv_op){.kind = KV_OP_PUT, .put = {__VA_ARGS__}})
#define DELETE(...) ((struct kv_op){.kind = KV_OP_DELETE, .del = {__VA_ARGS__}})
#define RENAME(...) ((struct kv_op){.kind = KV_OP_RENAME, .rename = {__VA_ARGS__}})
#define REQUEST(name, ...)                                                                         \
    ((struct entry_request){.kind = ENTRY_##name, .privileged = true, __VA_ARGS__})
#define TXN(...)                                                                                   \
    REQUEST(TXN, .txn = {.success = (struct kv_op[]){__VA_ARGS__},                                 \
                         .success_count =                                                          \
                             sizeof((struct kv_op[]){__VA_ARGS__}) / sizeof(struct kv_op)})
#define HISTORY(...) REQUEST(HISTORY, .change = {.scope = {HISTORY_TREE, B("/d")}, __VA_ARGS__})

static const uint8_t zeros[KEY_SIZE_MAX];
static const uint8_t membership[] = {LEVEL_FIELD << 3, LEVEL_KNOWN};

struct rig {
    struct backend_memory *memory;
    struct fault_backend fault;
    struct store *store;
    struct store_result result; /* of the last entry */
    struct arena arena;
    struct err err;
};

static struct store_options open_backend(struct rig *rig)
{
    struct store_options options = fixture_options;
    fault_init(&rig->fault, backend_memory_open(rig->memory), 0);
    options.backend = &rig->fault.backend;
    options.level = LEVEL_KNOWN;
    return options;
}

static enum err_code reopen(struct rig *rig)
{
    store_close(rig->store);
    rig->store = NULL;
    struct store_options options = open_backend(rig);
    return store_open(&rig->store, &options, &rig->err);
}

static struct rig *rig_new(struct backend_memory *memory)
{
    struct rig *rig = mem_xzalloc(sizeof *rig);
    rig->memory = memory;
    assert_ok(reopen(rig));
    return rig;
}

static struct rig *rig_copy(struct rig *rig)
{
    assert_ok(store_checkpoint(rig->store, NULL));
    return rig_new(backend_memory_clone(rig->memory));
}

static void rig_free(struct rig *rig)
{
    store_close(rig->store);
    backend_memory_free(rig->memory);
    arena_release(&rig->result.arena);
    arena_release(&rig->arena);
    free(rig);
}

static uint64_t hash_of(struct rig *rig)
{
    uint64_t hash;
    assert_ok(store_hash(rig->store, &hash, NULL));
    return hash;
}

/* Returns the error that stops the member. That of the request is in rig->result. */
static enum err_code apply(struct rig *rig, struct entry_request request)
{
    arena_release(&rig->result.arena);
    return fixture_apply(rig->store, &request, &rig->result, &rig->err);
}

static void succeed(struct rig *rig, struct entry_request request)
{
    assert_ok(apply(rig, request));
    if (rig->result.code)
        fail_msg("%s", rig->result.err.text);
}

static void assert_says(const struct err *err, const char *text)
{
    if (!strstr(err->text, text))
        fail_msg("\"%s\" lacks \"%s\"", err->text, text);
}

static void refuse(struct rig *rig, struct entry_request request, enum err_code code,
                   const char *text)
{
    kv_rev revision = store_revision(rig->store);
    assert_ok(apply(rig, request));
    assert_says(&rig->result.err, text);
    assert_int_equal(rig->result.code, code);
    assert_int_equal(store_revision(rig->store), revision);
}

static enum err_code raise_level(struct rig *rig)
{
    struct entry entry = {.term = 1, .index = store_applied(rig->store) + 1};
    store_begin(rig->store);
    enum err_code code = store_apply_configuration(
        rig->store, &entry, bytes_of(membership, sizeof membership), &rig->err);
    assert_int_equal(store_commit(rig->store, NULL), code);
    return code;
}

static struct entry_request in_session(struct entry_request request, uint64_t number)
{
    request.session = SESSION;
    request.number = request.lowest_open = number;
    return request;
}

/* Returns a put that replaces the version base of /d/large by one new chunk. */
static struct kv_op edit(struct rig *rig, kv_rev base, uint64_t id)
{
    struct buf list = {0}, patch = {0}, pieces = {0}, value = {0};
    piece_list_append(&list, &(uint64_t){0}, &(struct piece_extent){.id = id, .size = 4});
    piece_patch_make(BYTES_EMPTY, buf_bytes(&list), &patch);
    piece_edit_append_piece(&pieces, id, B("data"));
    piece_edit_encode(&(struct piece_edit){.base = base,
                                           .list_hash = piece_list_hash(buf_bytes(&list)),
                                           .patch = buf_bytes(&patch),
                                           .pieces = buf_bytes(&pieces)},
                      &value);
    struct bytes copy = arena_copy(&rig->arena, buf_bytes(&value));
    buf_release(&list);
    buf_release(&patch);
    buf_release(&pieces);
    buf_release(&value);
    return PUT(.key = B("/d/large"), .value = copy, .is_list = true);
}

static int setup(void **state)
{
    struct rig *rig = *state = rig_new(backend_memory_new(0));
    assert_ok(raise_level(rig));
    succeed(rig, REQUEST(SESSION_OPEN, .number = 9));
    succeed(rig, REQUEST(LEASE_GRANT, .lease = {.id = LEASE, .ttl_s = 60}));
    succeed(rig, TXN(PUT(.key = B("/d/a"), .value = bytes_of(zeros, VALUE_INLINE_MAX + 1))));
    succeed(rig, TXN(PUT(.key = B("/leased"), .value = B("1"), .lease = LEASE)));
    succeed(rig, TXN(edit(rig, 0, 10)));
    return 0;
}

static int teardown(void **state)
{
    rig_free(*state);
    return 0;
}

/* ---- backend calls that fail ---- */

/* Applies request with each backend call failing in turn, and then without a failure. A failure
 * must stop the store and leave nothing behind, or else make no difference. */
static void sweep(struct rig *rig, struct entry_request request)
{
    struct rig *start = rig_copy(rig);
    uint64_t before = hash_of(rig);
    succeed(rig, request);
    fixture_validate(rig->store);
    uint64_t after = hash_of(rig);
    bool has_failed = true;
    for (uint64_t call = 1; has_failed; call++) {
        struct rig *copy = rig_copy(start);
        copy->fault.fail_at = copy->fault.calls + call;
        enum err_code code = apply(copy, request);
        has_failed = copy->fault.failed;
        copy->fault.fail_at = 0;
        if (code) {
            assert_err(code, IO);
            assert_ok(reopen(copy));
            assert_int_equal(hash_of(copy), before);
            succeed(copy, request);
        }
        assert_ok(copy->result.code);
        assert_int_equal(hash_of(copy), after);
        rig_free(copy);
    }
    rig_free(start);
}

static void links_change_entirely_or_not_at_all(void **state)
{
    struct rig *rig = *state;
    struct buf record = {0};
    sweep(rig, TXN(RENAME(.from = B("/d/a"), .to = B("/d/b"), .is_link = true)));
    sweep(rig, TXN(PUT(.key = B("/d/a"), .value = B("2"), .to_all_links = true)));
    sweep(rig, TXN(RENAME(.from = B("/d/b"), .to = B("/d/large"), .replace = true)));
    meta_encode(&(struct meta){.has_mode = true, .mode = 0600}, &record);
    sweep(rig, TXN(PUT(.key = B(KV_META_PREFIX "/d/a"), .value = buf_bytes(&record))));
    sweep(rig, TXN(DELETE(.key = B("/d/a"))));
    buf_release(&record);
}

static void chunks_and_leases_change_entirely_or_not_at_all(void **state)
{
    struct rig *rig = *state;
    sweep(rig, TXN(edit(rig, store_revision(rig->store), 11)));
    sweep(rig, TXN(PUT(.key = B("/leased"), .ignore_value = true, .ignore_lease = true)));
    sweep(rig, REQUEST(LEASE_REVOKE, .lease.id = LEASE));
    sweep(rig, REQUEST(LEASE_GRANT, .lease = {.id = LEASE, .ttl_s = 60}));
    sweep(rig, TXN(PUT(.key = PIECE, .value = B("data"), .lease = LEASE)));
}

static void history_changes_entirely_or_not_at_all(void **state)
{
    struct rig *rig = *state;
    kv_rev old = store_revision(rig->store);
    sweep(rig, HISTORY(.action = HISTORY_PIN, .name = B("pin")));
    sweep(rig, TXN(DELETE(.key = B("/d/"), .range_end = B("/d0"))));
    sweep(rig, HISTORY(.action = HISTORY_UNPIN, .name = B("pin")));
    sweep(rig, HISTORY(.action = HISTORY_RESTORE, .revision = old));
    sweep(rig, REQUEST(COMPACT, .compact = {.revision = old, .scrub = true}));
}

static void a_failed_read_decides_no_comparison(void **state)
{
    struct kv_compare compare = {
        .key = B("/leased"), .target = KV_COMPARE_VALUE, .result = KV_EQUAL, .value = B("1")};
    struct kv_op nested = {.kind = KV_OP_TXN, .txn = TXN(DELETE(.key = B("/d/a"))).txn};
    nested.txn.compares = &compare;
    nested.txn.compare_count = 1;
    struct rig *rig = *state;
    for (int repeated = 0; repeated < 2; repeated++) {
        sweep(rig, in_session(TXN(nested), 1));
        assert_int_equal(rig->result.repeated, repeated);
        assert_true(rig->result.result.txn.results[0].txn.succeeded);
    }
}

static void a_repeated_exchange_is_only_reported(void **state)
{
    struct rig *rig = *state;
    kv_rev before = store_revision(rig->store);
    struct kv_op exchange = RENAME(.from = B("/d/a"), .to = B("/d/large"), .exchange = true);
    for (int i = 0; i < 2; i++) {
        sweep(rig, in_session(TXN(exchange), 1));
        assert_int_equal(rig->result.result.txn.results[0].rename.moved, 2);
        assert_int_equal(store_revision(rig->store), before + 1);
    }
}

static void a_failed_change_of_level_stops_the_store(void **state)
{
    (void)state;
    struct rig *rig = rig_new(backend_memory_new(0));
    batch_drop_cache(rig->store->batch);
    rig->fault.fail_at = rig->fault.calls + 1;
    assert_err(raise_level(rig), IO);
    assert_err(raise_level(rig), IO);
    assert_err(store_scrub_complete(rig->store, &(struct scrub_completion){0}, NULL), IO);
    assert_ok(reopen(rig));
    refuse(rig, TXN(edit(rig, 0, 1)), ERR_INVALID, "needs a higher feature level");
    assert_ok(raise_level(rig));
    succeed(rig, TXN(edit(rig, 0, 1)));
    rig_free(rig);
}

static void a_failed_read_finds_no_revision(void **state)
{
    struct rig *rig = *state;
    kv_rev revision;
    rig->fault.fail_at = rig->fault.calls + 1;
    assert_err(store_revision_at(rig->store, INT64_MAX, INT64_MAX, 100, &revision, NULL), IO);
    assert_ok(store_revision_at(rig->store, INT64_MAX, INT64_MAX, 100, &revision, NULL));
    assert_int_equal(revision, store_revision(rig->store));
}

static void unknown_history_may_have_saves(void **state)
{
    struct rig *rig = *state;
    kv_rev newest = store_revision(rig->store);
    assert_false(store_has_saves_after(rig->store, newest, INT64_MAX));
    rig->fault.fail_at = rig->fault.calls + 1;
    assert_true(store_has_saves_after(rig->store, newest, INT64_MAX));
    assert_ok(fixture_compact(rig->store, newest));
    assert_true(store_has_saves_after(rig->store, newest - 1, INT64_MAX));
}

static void a_scrub_that_is_not_stored_is_not_complete(void **state)
{
    struct rig *rig = *state;
    rig->fault.fail_at = rig->fault.calls + 1;
    assert_err(store_scrub_complete(rig->store, &(struct scrub_completion){.index = 1}, NULL), IO);
    assert_int_equal(store_scrub_get(rig->store).completed.index, 0);
}

static void validation_takes_no_failed_read_for_damage(void **state)
{
    enum err_code code = ERR_IO;
    for (uint64_t call = 1; code; call++) {
        struct rig *copy = rig_copy(*state);
        copy->fault.fail_at = copy->fault.calls + call;
        code = store_validate(copy->store, NULL);
        assert_int_equal(code, copy->fault.failed ? ERR_IO : ERR_OK);
        rig_free(copy);
    }
}

/* ---- requests that are refused ---- */

static void invalid_writes_change_nothing(void **state)
{
    struct rig *rig = *state;
    struct kv_op piece = PUT(.key = PIECE, .value = B("data"), .lease = LEASE);
    refuse(rig, TXN(edit(rig, 0, UINT64_C(1) << 63)), ERR_INVALID, "reserved id");
    refuse(rig, TXN(edit(rig, 0, 11), piece), ERR_INVALID, "cannot put pieces");
    struct kv_op second = edit(rig, 0, 12);
    second.put.key = B("/other");
    refuse(rig, TXN(edit(rig, 0, 11), second), ERR_INVALID, "not the only value");
    refuse(rig, TXN(PUT(.key = PIECE, .value = B("data"))), ERR_INVALID, "only mounts write");
    refuse(rig, TXN(RENAME(.from = B("/d/a"))), ERR_INVALID, "key is not provided");
    refuse(rig,
           TXN(RENAME(.from = B("/d/a"), .to = B("/leased"), .replace = true, .exchange = true)),
           ERR_INVALID, "both replace and exchange");
    succeed(rig, TXN(piece));
    refuse(rig, TXN(PUT(.key = PIECE, .ignore_value = true)), ERR_INVALID, "system key");
    refuse(rig, TXN(RENAME(.from = B("/d/a"), .to = PIECE, .is_link = true)), ERR_INVALID,
           "cannot be linked");
    refuse(rig, TXN(RENAME(.from = B("/d"), .to = bytes_of(zeros, KEY_SIZE_MAX))), ERR_TOO_BIG,
           "a key would be longer");
    fixture_validate(rig->store);
}

static void a_repeated_request_gets_the_same_refusal(void **state)
{
    struct rig *rig = *state;
    const struct {
        struct entry_request request;
        enum err_code code;
        const char *text;
    } cases[] = {
        {REQUEST(COMPACT, .compact.revision = 2), ERR_COMPACTED, "has been compacted"},
        {REQUEST(COMPACT, .compact.revision = 99), ERR_FUTURE, "future revision"},
        {REQUEST(LEASE_GRANT, .lease = {.id = 1, .ttl_s = LEASE_TTL_MAX_S + 1}), ERR_TOO_BIG,
         "too large lease TTL"},
    };
    assert_ok(fixture_compact(rig->store, 3));
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        for (int repeated = 0; repeated < 2; repeated++) {
            refuse(rig, in_session(cases[i].request, i + 1), cases[i].code, cases[i].text);
            assert_int_equal(rig->result.repeated, repeated);
        }
}

static void the_limit_of_alarms_survives_a_restart(void **state)
{
    struct rig *rig = *state;
    for (uint64_t id = 1; id <= KV_ALARMS_MAX; id++)
        succeed(rig, REQUEST(CLIENT_ALARM, .alarm = {id, KV_ALARM_NO_SPACE, true}));
    assert_ok(reopen(rig));
    succeed(rig, REQUEST(CLIENT_ALARM, .alarm = {1, KV_ALARM_NO_SPACE, true}));
    refuse(rig, REQUEST(CLIENT_ALARM, .alarm = {1, KV_ALARM_CORRUPT, true}), ERR_TOO_BIG,
           "alarm disarm");
}

/* ---- damaged rows ---- */

static void write_row(struct rig *rig, struct backend_op row)
{
    assert_ok(fault_write(&rig->fault.backend, &row, 1, NULL));
}

/* Returns a copy of rig that has lost all rows of a column. */
static struct rig *without_column(struct rig *rig, uint8_t column)
{
    struct rig *copy = rig_copy(rig);
    struct bytes prefix = bytes_of(&column, 1);
    struct backend_iterator *rows = fault_iterator_new(&rig->fault.backend, NULL);
    for (fault_seek(rows, prefix); fault_valid(rows) && bytes_starts_with(fault_key(rows), prefix);
         fault_next(rows))
        write_row(copy, (struct backend_op){.key = fault_key(rows), .is_delete = true});
    fault_iterator_free(rows);
    return copy;
}

#define REVISION_3 "\0\0\0\0\0\0\0\3"

static void a_row_of_the_wrong_size_prevents_opening(void **state)
{
    const struct bytes keys[] = {
        B(META_CLIENT_ALARMS), B(META_DEFAULT_QUOTA), B(META_CLIENTS),
        B(META_LAST_BACKUP),   B(META_ORIGIN),        B(META_SCRUB),
        B(META_SCRUBBED),      B(META_IDENTITY),      B(META_FREED REVISION_3)};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        struct rig *copy = rig_copy(*state);
        write_row(copy, (struct backend_op){.key = keys[i], .value = B("\1\0\0\0\0")});
        assert_err(reopen(copy), CORRUPT);
        rig_free(copy);
    }
}

static enum err_code compact_step(struct rig *rig)
{
    return store_compact_step(rig->store, &(bool){false}, &(kv_rev){0}, &(uint64_t){0}, &rig->err);
}

static void a_damaged_mark_stops_a_compaction(void **state)
{
    const struct bytes keys[] = {B(META_WALK REVISION_3), B(META_CLAIMED REVISION_3)};
    struct rig *rig = *state;
    assert_ok(fixture_compact(rig->store, 3));
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        struct rig *copy = rig_copy(rig);
        write_row(copy, (struct backend_op){.key = keys[i], .value = B("bad")});
        assert_err(compact_step(copy), CORRUPT);
        assert_says(&copy->err, "compaction mark");
        rig_free(copy);
    }
}

static void a_lost_version_stops_a_compaction(void **state)
{
    struct rig *rig = *state;
    succeed(rig, TXN(DELETE(.key = B("/d/a"))));
    assert_ok(fixture_compact(rig->store, store_revision(rig->store)));
    struct rig *copy = without_column(rig, COLUMN_KEY);
    assert_err(compact_step(copy), CORRUPT);
    assert_says(&copy->err, "lacks the version");
    rig_free(copy);
}

static void validation_finds_lost_rows(void **state)
{
    const uint8_t columns[] = {COLUMN_HEAD, COLUMN_KEY, COLUMN_LEASE, COLUMN_REVISION,
                               COLUMN_VALUE};
    for (size_t i = 0; i < sizeof columns; i++) {
        struct rig *copy = without_column(*state, columns[i]);
        assert_err(store_validate(copy->store, NULL), CORRUPT);
        rig_free(copy);
    }
}

static void a_lost_reference_count_stops_a_deletion(void **state)
{
    struct rig *copy = without_column(*state, COLUMN_PIECE);
    uint64_t before = hash_of(copy);
    assert_err(apply(copy, TXN(DELETE(.key = B("/d/large")))), CORRUPT);
    assert_says(&copy->err, "no count of piece");
    assert_ok(reopen(copy));
    assert_int_equal(hash_of(copy), before);
    rig_free(copy);
}

static void a_lease_deletes_no_key_that_is_not_its_own(void **state)
{
    struct rig *rig = *state;
    write_row(rig, (struct backend_op){.key = B("l\0\0\0\0\0\0\0\5/d/a")});
    assert_err(apply(rig, REQUEST(LEASE_REVOKE, .lease.id = LEASE)), CORRUPT);
    assert_says(&rig->err, "'/d/a' is not attached to lease 5");
}

/* ---- replays ---- */

static void a_replay_must_reach_the_published_state(void **state)
{
    struct rig *rig = *state, *old = rig_copy(rig);
    succeed(rig, TXN(DELETE(.key = B("/d/a"))));
    struct entry empty = {.term = 1, .index = store_applied(rig->store)};
    store_detach(rig->store);
    store_detach(old->store);
    for (size_t count = 0; count < 2; count++) {
        struct store_options options = open_backend(old);
        struct store_replay replay = {&empty, &BYTES_EMPTY, count};
        assert_err(store_reattach(rig->store, &options, &replay, &(bool){0}, &rig->err), CORRUPT);
        assert_says(&rig->err, count ? "a different state" : "cannot replay the log");
        assert_null(store_backend(rig->store));
    }
    rig_free(old);
}

static void a_failed_reattachment_can_be_repeated(void **state)
{
    struct rig *rig = *state;
    uint64_t before = hash_of(rig);
    store_detach(rig->store);
    for (uint64_t call = 1; !store_backend(rig->store); call++) {
        struct store_options options = open_backend(rig);
        rig->fault.fail_at = call;
        enum err_code code =
            store_reattach(rig->store, &options, &(struct store_replay){0}, &(bool){0}, NULL);
        assert_int_equal(code, rig->fault.failed ? ERR_IO : ERR_OK);
    }
    rig->fault.fail_at = 0;
    assert_int_equal(hash_of(rig), before);
    succeed(rig, TXN(DELETE(.key = B("/d/a"))));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(links_change_entirely_or_not_at_all),
        TEST(chunks_and_leases_change_entirely_or_not_at_all),
        TEST(history_changes_entirely_or_not_at_all),
        TEST(a_failed_read_decides_no_comparison),
        TEST(a_repeated_exchange_is_only_reported),
        TEST(a_failed_change_of_level_stops_the_store),
        TEST(a_failed_read_finds_no_revision),
        TEST(unknown_history_may_have_saves),
        TEST(a_scrub_that_is_not_stored_is_not_complete),
        TEST(validation_takes_no_failed_read_for_damage),
        TEST(invalid_writes_change_nothing),
        TEST(a_repeated_request_gets_the_same_refusal),
        TEST(the_limit_of_alarms_survives_a_restart),
        TEST(a_row_of_the_wrong_size_prevents_opening),
        TEST(a_damaged_mark_stops_a_compaction),
        TEST(a_lost_version_stops_a_compaction),
        TEST(validation_finds_lost_rows),
        TEST(a_lost_reference_count_stops_a_deletion),
        TEST(a_lease_deletes_no_key_that_is_not_its_own),
        TEST(a_replay_must_reach_the_published_state),
        TEST(a_failed_reattachment_can_be_repeated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
