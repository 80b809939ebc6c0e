/* The seek budget keeps gets from making LevelDB merge its tables (mvcc/backend/seek_budget.h). */
#include <time.h>

#include "mvcc/backend/seek_budget.h"
#include "mvcc/backend/values_internal.h"
#include "tests/unit/mvcc/home_fixture.h"

/* ---- the clock: this function replaces that of the C library ---- */

/* The clock advances only in a seek, by seek_ns, which a test sets. */
static int64_t clock_ns, seek_ns;

int clock_gettime(clockid_t clock, struct timespec *ret)
{
    (void)clock;
    *ret = (struct timespec){clock_ns / NS_PER_S, clock_ns % NS_PER_S};
    return 0;
}

/* ---- tables that count their reads ---- */

static const struct backend_ops *memory_ops;
static unsigned gets, seeks; /* results: reads of the tables by a get, and by an iterator */

static enum err_code count_get(struct backend *tables, const struct backend_snapshot *snapshot,
                               struct bytes key, struct buf *ret, struct err *err)
{
    gets++;
    return memory_ops->get(tables, snapshot, key, ret, err);
}

static struct backend_iterator *count_seek(struct backend *tables,
                                           const struct backend_snapshot *snapshot)
{
    seeks++;
    clock_ns += seek_ns;
    return memory_ops->iterator_new(tables, snapshot);
}

static bool never(struct backend *tables)
{
    (void)tables;
    return false;
}

struct rig {
    char *folder;
    struct backend_memory *memory;
    struct backend_ops ops;
    struct backend *backend; /* with value files */
};

static int set_up(void **state)
{
    struct rig *rig = *state = mem_xzalloc(sizeof *rig);
    rig->folder = test_folder_new();
    rig->memory = backend_memory_new(0);
    struct backend *tables = backend_memory_open(rig->memory);
    memory_ops = tables->ops;
    rig->ops = *memory_ops;
    rig->ops.get = count_get;
    rig->ops.iterator_new = count_seek;
    tables->ops = &rig->ops;
    assert_ok(
        values_open(&rig->backend, &(struct values_options){rig->folder, tables, never}, NULL));
    values_enable(rig->backend);
    gets = seeks = 0;
    seek_ns = 0;
    return 0;
}

static int tear_down(void **state)
{
    struct rig *rig = *state;
    backend_close(rig->backend);
    backend_memory_free(rig->memory);
    test_folder_remove(rig->folder);
    free(rig);
    return 0;
}

/* value NULL deletes. */
static void put(struct backend *backend, const char *key, const char *value)
{
    struct backend_op op = {bytes_of_text(key), bytes_of_text(value ? value : ""), !value};
    assert_ok(backend->ops->write(backend, &op, 1, NULL));
}

/* Writes a large value, which adds to the budget in proportion to size. */
static void put_large(struct backend *backend, size_t size)
{
    uint8_t *value = mem_xzalloc(size);
    struct backend_op op = {BYTES_LITERAL("vlarge"), bytes_of(value, size), false};
    assert_ok(backend->ops->write(backend, &op, 1, NULL));
    free(value);
}

/* A read appends its value, and nothing else. */
static void assert_read(struct backend *backend, const char *key, enum err_code code,
                        const char *value)
{
    struct buf found = {0};
    buf_append_u8(&found, '>');
    assert_int_equal(backend->ops->get(backend, NULL, bytes_of_text(key), &found, NULL), code);
    assert_bytes_equal(bytes_skip(buf_bytes(&found), 1), bytes_of_text(value));
    buf_release(&found);
}

static void assert_rows(struct backend *backend)
{
    assert_read(backend, "a", ERR_NOT_FOUND, "");
    assert_read(backend, "ab", ERR_OK, "new");
    assert_read(backend, "deleted", ERR_NOT_FOUND, "");
    assert_read(backend, "empty", ERR_OK, "");
    assert_read(backend, "vsmall", ERR_OK, "value");
    assert_read(backend, "z", ERR_NOT_FOUND, "");
}

/* Reads until the budget is used up, and returns how many of the reads were seeks. */
static unsigned count_seeks_until_get(struct backend *backend)
{
    for (gets = seeks = 0; !gets; assert_true(seeks < 1000))
        assert_read(backend, "a", ERR_NOT_FOUND, "");
    return seeks;
}

static void seeks_follow_large_values_and_read_the_same(void **state)
{
    struct backend *backend = ((struct rig *)*state)->backend;
    put(backend, "ab", "old");
    put(backend, "ab", "new");
    put(backend, "deleted", "old");
    put(backend, "deleted", NULL);
    put(backend, "empty", "");
    put(backend, "vsmall", "value");
    assert_rows(backend);
    assert_int_equal(seeks, 0);
    put_large(backend, VALUES_SIZE_MIN);
    gets = 0;
    assert_rows(backend);
    assert_int_equal(gets, 0);
}

static void a_snapshot_keeps_its_rows(void **state)
{
    struct backend *backend = ((struct rig *)*state)->backend;
    struct buf found = {0};
    put(backend, "a", "old");
    struct backend_snapshot *snapshot = backend->ops->snapshot_new(backend, false);
    put(backend, "a", "new");
    put_large(backend, VALUES_SIZE_MIN);
    assert_ok(backend->ops->get(backend, snapshot, BYTES_LITERAL("a"), &found, NULL));
    assert_bytes_equal(buf_bytes(&found), BYTES_LITERAL("old"));
    backend->ops->snapshot_free(backend, snapshot);
    buf_release(&found);
}

static void seeks_take_no_more_time_than_values_allow(void **state)
{
    struct backend *backend = ((struct rig *)*state)->backend;
    size_t size_for_ms = NS_PER_MS / SEEK_BUDGET_NS_PER_BYTE;
    seek_ns = NS_PER_MS;
    put_large(backend, 3 * size_for_ms);
    assert_int_equal(count_seeks_until_get(backend), 3);
    put_large(backend, 30 * size_for_ms);
    assert_int_equal(count_seeks_until_get(backend), SEEK_BUDGET_MAX_NS / NS_PER_MS);

    seek_ns = 5 * NS_PER_MS; /* over many deleted rows */
    put_large(backend, size_for_ms);
    assert_int_equal(count_seeks_until_get(backend), 1);
    /* That seek has left a debt of 4 ms, which this value only pays off. */
    put_large(backend, 4 * size_for_ms);
    assert_int_equal(count_seeks_until_get(backend), 0);
    put_large(backend, size_for_ms);
    assert_int_equal(count_seeks_until_get(backend), 1);
}

static void a_stopped_process_leaves_a_limited_debt(void **state)
{
    struct backend *backend = ((struct rig *)*state)->backend;
    seek_ns = 3600 * NS_PER_S;
    put_large(backend, VALUES_SIZE_MIN);
    assert_int_equal(count_seeks_until_get(backend), 1);
    seek_budget_add(&values_of(backend)->seek_budget,
                    SEEK_BUDGET_DEBT_MAX_NS / SEEK_BUDGET_NS_PER_BYTE + 1);
    assert_int_equal(count_seeks_until_get(backend), 1);
}

static void damage_fails_only_its_own_row(void **state)
{
    struct rig *rig = *state;
    put(rig->backend, "b", "value");
    backend_memory_damage(rig->memory, BYTES_LITERAL("b"), false);
    put_large(rig->backend, VALUES_SIZE_MIN);
    assert_read(rig->backend, "a", ERR_NOT_FOUND, "");
    assert_read(rig->backend, "b", ERR_CORRUPT, "");
    assert_int_equal(seeks, 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(seeks_follow_large_values_and_read_the_same),
        TEST(a_snapshot_keeps_its_rows),
        TEST(seeks_take_no_more_time_than_values_allow),
        TEST(a_stopped_process_leaves_a_limited_debt),
        TEST(damage_fails_only_its_own_row),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
